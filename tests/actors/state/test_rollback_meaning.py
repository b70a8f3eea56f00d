"""A rollback undoes what its user means, or asks."""

import pytest
from msgspec.structs import replace
from released_stack import ReleasedStack

from raftyard.actors.state.releases.wording import describe_rollback, list_doubts, list_remarks
from raftyard.actors.state.values import commands as c
from raftyard.actors.state.values.records import Refused

UNDONE = {"image": "bad", "update": {"failure_action": "rollback"}}


@pytest.fixture
def shop():
    return ReleasedStack()


def scaled(image, replicas):
    return {"image": image, "replicas": replicas}


def site(image, **guard):
    return {"image": image, "domains": [{"name": "a.test"} | guard]}


def count(shop):
    return shop.state.service("web").spec.replicas


def doubts(shop, service="", **target):
    return " ".join(list_doubts(shop.choose(service, **target)))


def deploy_all(shop, *specs):
    for spec in specs:
        shop.deploy(web=spec)


def deploy_for_undo(shop, **services):
    """Deploy, and return the log index of the deployment."""
    index = shop.index + 1
    shop.deploy(**services)
    return index


# -- numbers of replicas


@pytest.mark.parametrize(("before", "after"), [(3, 1), (1, 3), (2, 0), (0, 2)])
def test_a_file_that_only_changes_the_replicas_is_a_release(shop, before, after):
    deploy_all(shop, scaled("1", before), scaled("2", before), scaled("2", after))
    assert [*shop.outcomes()] == [1, 2, 3]
    assert (doubts(shop), shop.roll_back(), count(shop)) == ("", {"web": "2"}, before)
    assert (doubts(shop), shop.roll_back(), count(shop)) == ("", {"web": "2"}, after)


def test_the_list_and_the_plan_name_the_numbers(shop):
    deploy_all(shop, scaled("1", 3), scaled("2", 1))
    assert shop.state.describe_changes("shop") == {"web": "image 2, 1 replica"}
    assert describe_rollback(shop.choose()) == {"web": "image 1, 3 replicas"}


def test_under_rules_18_it_is_none():
    shop = ReleasedStack().replay(18, "a second deployment only changes the number of replicas")
    assert ([*shop.outcomes()], count(shop)) == ([1], 1)


def test_a_file_without_a_number_makes_no_release_after_down(shop):
    shop.deploy(web=scaled("1", 3))
    shop.do(c.RemoveStack(name="shop"))
    shop.deploy(web="1")
    assert [*shop.outcomes()] == [1]


def test_an_old_pause_at_zero_replicas_does_not_return(shop):
    deploy_all(shop, scaled("1", 0), scaled("1", 2), scaled("2", 2))
    assert (shop.roll_back(to_release=1), count(shop)) == ({"web": "1"}, 2)


@pytest.mark.parametrize("service", ["", "web"])
def test_older_code_needs_a_confirmation_if_the_number_stays(shop, service):
    deploy_all(shop, scaled("1", 3), scaled("2", 3), scaled("2", 1))
    if not service:
        shop.do(c.PutService(name="web", spec=replace(shop.state.service("web").spec, replicas=2), scales=True))
    assert "release 3 cannot be undone: this rollback keeps the number of replicas of web" in doubts(shop, service)


# -- guards


@pytest.mark.parametrize("service", ["", "web"])
@pytest.mark.parametrize("earlier", [{}, {"allow": "10.0.0.1"}])
def test_a_release_that_only_sets_a_guard_is_not_skipped_silently(shop, service, earlier):
    deploy_all(shop, site("1", **earlier), site("2", **earlier), site("2", allow="10.0.0.2"))
    assert doubts(shop, service) == (
        "This would undo release 2, which worked, because release 3 cannot be undone: this rollback keeps the "
        "passwords and allowed addresses of web; deploy the file that you want instead."
    )
    assert doubts(shop, service, to_release=1) == ""


@pytest.mark.parametrize("service", ["", "web"])
def test_the_guard_is_named_if_there_is_nothing_else_to_undo(shop, service):
    deploy_all(shop, site("1"), site("1", allow="10.0.0.2"))
    with pytest.raises(Refused, match="release 2 cannot be undone: this rollback keeps the passwords"):
        shop.choose(service)


@pytest.mark.parametrize("service", ["", "web"])
def test_code_that_came_with_a_guard_is_undone_with_a_remark(shop, service):
    deploy_all(shop, site("1"), site("2", allow="10.0.0.2"))
    [remark] = list_remarks(shop.choose(service))
    assert (doubts(shop, service), remark.startswith("web keeps the passwords")) == ("", True)


def test_an_older_guard_is_no_reason_to_ask(shop):
    deploy_all(shop, site("1"), site("1", allow="10.0.0.2"), site("2", allow="10.0.0.2"))
    assert (doubts(shop), [*list_remarks(shop.choose())]) == ("", [])


# -- what the user has rolled back


@pytest.fixture
def twice(shop):
    shop.deploy(web="1", worker="1")
    shop.deploy(web="2", worker="2")
    return shop


def test_the_rollback_of_the_rest_asks_before_a_rejected_version_returns(twice):
    twice.roll_back("web")
    assert doubts(twice) == (
        "This would bring back what was rolled back in release 3: web. To keep that version, select release 1."
    )
    assert (doubts(twice, to_release=1), twice.roll_back(to_release=1)) == ("", {"web": "1", "worker": "1"})


@pytest.mark.parametrize(
    ("first", "second", "asks"),
    [
        ({}, {}, False),
        ({"service": "web"}, {"service": "web"}, False),
        ({"to_release": 1}, {"to_release": 2}, False),
        ({}, {"service": "web"}, True),
        ({"to_release": 1}, {}, True),
        ({"service": "web", "to_version": 1}, {"service": "web"}, True),
    ],
)
def test_only_the_same_command_undoes_a_rollback_without_a_question(twice, first, second, asks):
    twice.roll_back(**first)
    assert bool(doubts(twice, **second)) == asks
    assert twice.roll_back(**second)["web"] == "2"


def test_several_services_can_be_rolled_back_twice(twice):
    for _ in range(2):
        for service in ("web", "worker"):
            assert doubts(twice, service) == ""
            twice.roll_back(service)


def test_a_rejection_lasts_until_the_user_deploys_that_version_again(twice):
    twice.roll_back()
    twice.deploy(web="3", worker="3")
    assert (doubts(twice), "release 3: web, worker." in doubts(twice, to_release=2)) == ("", True)
    twice.deploy(web="2", worker="2")
    twice.deploy(web="4", worker="4")
    assert doubts(twice, to_release=2) == ""


def test_a_service_that_a_rollback_has_removed_counts_as_rejected(shop):
    shop.deploy(web="1")
    shop.deploy(web="1", worker="1")
    shop.roll_back(to_release=1)
    assert doubts(shop).endswith("release 3: worker.")


# -- services that are down or stopped


@pytest.mark.parametrize("later_releases", [1, 2])
def test_a_service_that_is_down_is_repaired_before_anything_is_undone(shop, later_releases):
    shop.deploy(web="0", db="1")
    for number in range(later_releases + 1):
        shop.deploy(web=str(number), db="bad")
    assert [*list_remarks(shop.choose())] == [
        "db has been down since release 2, so it returns to its last version that worked."
    ]
    assert (doubts(shop), shop.roll_back()) == ("", {"web": str(later_releases), "db": "1"})
    assert [*shop.outcomes().values()][-1] == "worked"


def test_a_selected_release_repairs_it_too(shop):
    for web, db in (("1", "1"), ("1", "bad"), ("2", "bad"), ("3", "bad")):
        shop.deploy(web=web, db=db)
    assert shop.roll_back(to_release=3) == {"web": "2", "db": "1"}


def test_a_failed_update_whose_old_replicas_serve_needs_no_repair(shop):
    held = {"update": {"order": "start-first"}}
    for web, api in (("1", "1"), ("1", "bad"), ("2", "bad"), ("3", "bad")):
        shop.deploy(web=web, api=held | {"image": api})
    assert shop.roll_back()["web"] == "2"


@pytest.mark.parametrize("service", ["", "worker"])
@pytest.mark.parametrize("worker", ["1", "2"])
def test_a_stopped_service_stays_stopped_and_the_rollback_ends(shop, service, worker):
    shop.deploy(web="0", worker="0")
    shop.deploy(web="1", worker="1")
    shop.deploy(web="2", worker=worker)
    shop.do(c.StopService(name="worker"))
    assert [*list_remarks(shop.choose(service))] == ["worker stays stopped."]
    expected = shop.roll_back(service)["worker"]
    assert (shop.state.service("worker").is_stopped, shop.tasks("worker"), shop.outcomes()[4]) == (True, {}, "worked")
    shop.do(c.StartService(name="worker"))
    shop.finish()
    assert (len(shop.tasks("worker")), shop.images()["worker"], shop.outcomes()[4]) == (1, expected, "worked")


# -- the release of one deployment


def test_a_deployment_undoes_all_of_its_release_and_nothing_before(shop):
    shop.deploy(web="1", worker="1", old="1")
    shop.deploy(web=UNDONE, worker="2", old="1")
    index = deploy_for_undo(shop, web=UNDONE | {"image": "bad:2"}, worker=scaled("3", 2), new="1")
    assert shop.roll_back(undo=index) == {"web": "1", "worker": "2", "old": "1"}
    assert shop.state.service("worker").spec.replicas == 1


@pytest.mark.parametrize("service", ["", "worker"])
def test_a_further_rollback_asks_as_after_an_automatic_one(twice, service):
    twice.roll_back(undo=deploy_for_undo(twice, web="bad", worker="3"))
    assert doubts(twice, service)


@pytest.mark.parametrize(
    ("web", "meanwhile", "reason"),
    [
        ("2", lambda _: None, "has made no release"),
        (UNDONE, lambda _: None, "nothing is left of release 3"),
        ("bad", lambda shop: shop.deploy(web="4", worker="2"), "release 4 is newer"),
        ("bad", lambda shop: shop.do(c.RemoveStack(name="shop")), "have been removed"),
    ],
)
def test_it_undoes_nothing_else(twice, web, meanwhile, reason):
    index = deploy_for_undo(twice, web=web, worker="2")
    meanwhile(twice)
    with pytest.raises(Refused, match=reason):
        twice.choose(undo=index)


def test_a_service_that_was_removed_before_it_does_not_return(twice):
    twice.do(c.RemoveService(name="worker"))
    assert twice.roll_back(undo=deploy_for_undo(twice, web="bad")) == {"web": "2"}
