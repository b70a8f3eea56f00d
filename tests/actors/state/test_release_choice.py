"""What counts as a release, what has become of it, and which one a rollback chooses."""

import msgspec
import pytest
from msgspec.structs import replace
from released_stack import ReleasedStack

from raftyard.actors.problems.dangers.comparison import list_dangers
from raftyard.actors.problems.dangers.consent import list_risks
from raftyard.actors.problems.dangers.proposals import propose_rollback
from raftyard.actors.state.recovery import rewrite_specs
from raftyard.actors.state.services.removals import KEPT_MS
from raftyard.actors.state.values import commands as c
from raftyard.actors.state.values.records import Refused

UNDONE = {"image": "bad", "update": {"failure_action": "rollback"}}
DATA = {"volumes": [{"source": "data", "target": "/data"}]}


@pytest.fixture
def shop():
    shop = ReleasedStack()
    shop.deploy(web="1")
    return shop


def edit(shop, **fields):
    assert shop.do(c.PutService(name="web", spec=replace(shop.state.service("web").spec, **fields))).ok


def pin(shop, image):
    service = shop.state.service("web")
    shop.do(
        c.Observe(node="n0", pins=(c.Pin(service="web", number=service.number, version=service.template, image=image),))
    )


def guarded(image, allow="", name="a.test"):
    return {"image": image, "domains": [{"name": name} | ({"allow": allow} if allow else {})]}


def guards(shop):
    return {route.name: route.allow for route in shop.state.service("web").spec.domains}


def expire(shop):
    shop.pass_time(KEPT_MS / 1_000 + 1)


NO_RELEASES = {
    "restart": lambda shop: shop.do(c.RestartService(name="web")),
    "forced update": lambda shop: edit(shop, force_update=7),
    "scaling": lambda shop: [edit(shop, replicas=1 + count % 2) for count in range(13)],
    "stop": lambda shop: shop.do(c.StopService(name="web")),
    "the same file": lambda shop: shop.begin(web="2"),
    "down and up": lambda shop: (shop.do(c.RemoveStack(name="shop")), shop.begin(web="2")),
}


@pytest.mark.parametrize("service", ["", "web"])
@pytest.mark.parametrize("action", NO_RELEASES)
def test_what_changes_no_spec_or_image_is_no_release_and_does_not_move_the_target(shop, action, service):
    shop.deploy(web="2")
    NO_RELEASES[action](shop)
    replicas = shop.state.service("web").spec.replicas
    assert shop.outcomes() == {1: "worked", 2: "worked"}
    assert shop.do(shop.choose(service).command).ok
    assert (shop.images(), shop.state.service("web").spec.replicas) == ({"web": "1"}, replicas)


def test_a_service_without_a_stack_has_the_same_in_its_versions():
    loop = ReleasedStack()
    for image in ("1", "bad", "3"):
        loop.put(image=image)
        loop.finish()
    loop.do(c.RestartService(name="web"))
    assert loop.choose("web").command.release == 1
    assert [loop.roll_back("web")["web"] for _ in range(2)] == ["1", "3"]


@pytest.mark.parametrize("service", ["", "web"])
@pytest.mark.parametrize("again", ["", "web"])
def test_a_rollback_is_continued_until_it_has_succeeded_and_then_undone(shop, service, again):
    shop.deploy(web="2")
    shop.do(shop.choose(service).command)
    assert shop.choose(again).command.continues
    assert (shop.roll_back(again), len(shop.outcomes())) == ({"web": "1"}, 3)
    assert shop.roll_back(again) == {"web": "2"}


def test_after_down_a_rollback_restores_what_was_removed_even_if_it_is_repeated(shop):
    shop.deploy(web="2")
    shop.do(c.RemoveStack(name="shop"))
    shop.do(shop.choose().command)
    assert shop.roll_back() == {"web": "2"}


def test_services_that_follow_one_by_one_after_down_make_no_release(shop):
    shop.deploy(web="1", worker="1")
    shop.do(c.RemoveStack(name="shop"))
    shop.deploy(web="2", keeps=("worker",))
    shop.deploy(web="2", worker="1")
    assert (shop.state.describe_changes("shop"), shop.roll_back()) == ({"web": "image 2"}, {"web": "1", "worker": "1"})


def test_what_a_restore_of_the_cluster_adapts_is_not_rolled_back(shop):
    shop.deploy(web="2")
    rewrite_specs(shop.state, lambda spec: replace(spec, labels={"host": "new"}))
    assert (shop.roll_back(), shop.state.service("web").spec.labels) == ({"web": "1"}, {"host": "new"})


def test_another_image_under_the_same_name_after_down_is_a_release(shop):
    pin(shop, "sha256:a")
    shop.do(c.RemoveStack(name="shop"))
    shop.deploy(web="1")
    pin(shop, "sha256:b")
    assert shop.state.describe_changes("shop") == {"web": "image b"}
    shop.roll_back()
    assert shop.state.template_to_start("web").image == "sha256:a"


@pytest.mark.parametrize("failure", ["bad", UNDONE])
def test_an_outcome_only_concerns_the_changed_services_and_their_failures_never_return(shop, failure):
    shop.deploy(web=failure)
    shop.deploy(worker="1", keeps=("web",))
    shop.deploy(web="4", worker="2")
    assert shop.outcomes() == {1: "worked", 2: "failed", 3: "worked", 4: "worked"}
    assert shop.roll_back() == {"web": "1", "worker": "1"}


def test_nobody_is_advised_to_undo_what_has_been_undone_automatically(shop):
    shop.deploy(web="2")
    shop.deploy(web=UNDONE)
    assert (shop.state.list_undoable("shop", 0), shop.choose().command.release) == ([], 1)
    assert shop.state.release_of("web", shop.state.service("web").template) == 2


@pytest.mark.parametrize("service", ["", "web"])
@pytest.mark.parametrize("crashes", [0, 1, 3])
def test_only_a_release_without_crashes_is_protected_after_an_automatic_rollback(shop, service, crashes):
    shop.deploy(web="2")
    for _ in range(crashes):
        shop.crash("web", 12)
    shop.deploy(web=UNDONE)
    assert (shop.choose(service).command.release, shop.choose(service).follows_fallback) == (1, not crashes)
    assert bool(shop.state.list_undoable("shop", 0)) == bool(crashes)
    shop.do(c.RemoveStack(name="shop"))
    assert not shop.choose(service).follows_fallback


@pytest.mark.parametrize("silence", [lambda shop: edit(shop, replicas=0), NO_RELEASES["stop"]], ids=["scale", "stop"])
def test_a_failed_release_does_not_work_by_losing_its_replicas(shop, silence):
    shop.deploy(web="bad")
    for _ in range(2):
        silence(shop)
        shop.finish()
        shop.deploy(web="bad")
    shop.deploy(web={"image": "3", "replicas": 1})
    assert (shop.outcomes()[2], shop.roll_back()) == ("failed", {"web": "1"})


def test_an_update_that_completes_while_its_service_is_stopped_has_yet_to_work(shop):
    shop.begin(web="bad")
    shop.do(c.StopService(name="web"))
    shop.finish()
    shop.deploy(web="bad")
    shop.deploy(web="3")
    assert shop.roll_back() == {"web": "1"}


def test_a_file_that_asks_for_what_a_failed_release_has_left_is_a_release(shop):
    shop.deploy(web=UNDONE, worker="2")
    for _ in range(2):
        shop.deploy(web="1", worker="2")
    assert shop.outcomes() == {1: "worked", 2: "failed", 3: "worked"}


@pytest.mark.parametrize(
    ("lives_s", "outcome"),
    [((6, 12, 12), "crashing"), ((90, 90, 90), "crashing"), ((6, 12), "worked"), ((60, 1, 1, 1, 1), "worked")],
)
def test_only_a_version_that_has_kept_crashing_since_its_start_did_not_work(shop, lives_s, outcome):
    shop.deploy(web="2")
    for life_s in lives_s:
        shop.crash("web", life_s)
    shop.deploy(web="3")
    assert (shop.outcomes()[2], shop.choose().command.release) == (outcome, 2 if outcome == "worked" else 1)


def test_an_idle_log_learns_that_the_crashes_are_over(shop):
    for _ in range(3):
        shop.crash("web", 2)
    now_ms = shop.state.clock_ms()
    assert [shop.state.waits_for_time(now_ms + later_ms) for later_ms in (5_000, 11_000)] == [False, True]
    shop.pass_time(11)
    assert (shop.outcomes(), shop.state.waits_for_time(now_ms + 60_000)) == ({1: "worked"}, False)


def test_there_is_a_way_out_of_a_rollback_to_a_failed_release(shop):
    shop.deploy(web="bad")
    shop.deploy(web="3")
    assert (shop.roll_back(to_release=2), shop.roll_back()) == ({"web": "bad"}, {"web": "3"})


def test_failures_displace_neither_the_release_that_worked_nor_a_guard():
    shop = ReleasedStack()
    shop.deploy(web=guarded("1"))
    shop.begin(web=guarded("2", "10.0.0.0/8"))
    for number in range(3, 15):
        shop.begin(web=str(number))
    assert [*shop.outcomes()] == [1, *range(6, 15)]
    assert (shop.roll_back(), guards(shop)) == ({"web": "1"}, {"a.test": ("10.0.0.0/8",)})
    assert shop.state.document_of("shop")[0] == ""


@pytest.mark.slow
def test_a_service_that_rarely_changes_keeps_its_way_back(shop):
    for number in range(13):
        shop.deploy(web="2", worker=str(number))
    assert shop.roll_back("web") == {"web": "1", "worker": "12"}


@pytest.mark.parametrize("is_tokens", [False, True])
def test_a_guard_that_a_token_passes_keeps_its_owner(is_tokens):
    shop = ReleasedStack()
    shop.deploy(web=guarded("1"))
    shop.deploy(web=guarded("2", "10.0.0.0/8"), by_token=is_tokens)
    shop.deploy(web="3")
    assert shop.do(c.Authored(author="ci", stacks=("shop",), command=shop.choose(to_release=1).command)).ok
    assert guards(shop) == {"a.test": ("10.0.0.0/8",)}
    assert shop.begin(web=guarded("4"), by_token=True).ok == is_tokens


def test_a_guarded_domain_that_has_come_and_gone_does_not_return():
    shop = ReleasedStack()
    for spec in (guarded("1"), guarded("2", "10.0.0.0/8", "b.test"), guarded("3")):
        shop.deploy(web=spec)
    assert (shop.roll_back(to_release=1), guards(shop)) == ({"web": "1"}, {"a.test": ()})


@pytest.mark.parametrize(("stacks", "service"), [(("blog",), ""), (("shop",), "web")])
def test_the_log_checks_the_token_of_a_rollback(shop, stacks, service):
    shop.deploy(web="2")
    assert shop.do(c.Authored(author="ci", stacks=stacks, command=shop.choose(service).command)).code == "no-right"


@pytest.mark.parametrize("meanwhile", ["up", "up and down", "expiry"])
def test_a_choice_is_refused_once_its_state_has_changed(shop, meanwhile):
    shop.do(c.RemoveStack(name="shop"))
    shop.finish()
    chosen = shop.choose().command
    if meanwhile == "expiry":
        expire(shop)
    else:
        shop.begin(web=guarded("1", "10.0.0.0/8"))
    if meanwhile == "up and down":
        shop.do(c.RemoveStack(name="shop"))
    assert shop.do(chosen).code == "stale-choice"


def test_an_expired_service_leaves_no_secret_and_does_not_return():
    shop = ReleasedStack()
    shop.deploy(db={"image": "db", "env": {"PASSWORD": "hunter2"}}, web={"image": "1", "depends_on": {"db": "started"}})
    shop.deploy(database="db", web="2")
    assert b"hunter2" in shop.state.snapshot()
    expire(shop)
    assert b"hunter2" not in shop.state.snapshot()
    assert shop.choose().expired == ("db",)
    assert (shop.roll_back(), shop.outcomes()[3]) == ({"web": "1", "database": "db"}, "worked")
    shop.do(c.RemoveStack(name="shop"))
    shop.finish()
    expire(shop)
    with pytest.raises(Refused, match="there is no stack shop"):
        shop.choose()


@pytest.mark.parametrize(
    ("old", "new", "risk"),
    [
        ({"env": {"PASSWORD": "hunter2"}}, {"env": {"PASSWORD": "hunter3"}}, "no longer be valid: PASSWORD."),
        ({"env": {"URL": "pg://a:hunter2@db"}}, {"env": {"URL": "pg://a:hunter3@db"}}, "no longer be valid: URL."),
        ({"env": {"URL": "pg://a:hunter2@db"}}, {"env": {"URL": "pg://a:hunter2@other"}}, ""),
        ({"secrets": [{"target": "/key", "content": "hunter2"}]}, {}, "no longer be valid: /key."),
        (DATA, DATA | {"image": "2"}, "its earlier image."),
        ({}, DATA, "its earlier volumes."),
        (DATA, DATA | {"env": {"LEVEL": "2"}}, ""),
        ({}, {"image": "2"}, ""),
    ],
)
def test_credentials_and_services_with_data_are_risks(old, new, risk):
    shop = ReleasedStack()
    for spec in (old, new):
        shop.begin(web={"image": "1"} | spec)
    told = " ".join(list_risks(list_dangers(shop.state, propose_rollback(shop.choose(to_release=1), is_numbered=True))))
    assert told.endswith(risk) and bool(told) == bool(risk)
    assert "hunter" not in f"{told} {shop.state.describe_changes('shop')}"


@pytest.mark.slow
def test_releases_do_not_grow_and_store_unchanged_specs_once():
    shop, sizes = ReleasedStack(), {}
    idle = {"replicas": 0}
    for number in range(1, 1_001):
        shop.begin(web=idle | {"image": f"shop:{number}"}, db=idle | {"image": "postgres:17"})
        pin(shop, f"sha256:{number:064x}")
        shop.pass_time(6)
        if number in (100, 1_000):
            sizes[number] = len(msgspec.msgpack.encode(shop.state._tables.releases.dump()))
    assert sizes[1_000] <= 1.05 * sizes[100], sizes
    shop.roll_back()
    [saved] = shop.state._tables.releases.dump()
    images = [spec.image for spec in saved.specs]
    assert (len(saved.releases), images.count("postgres:17"), images.count("shop:999")) == (10, 1, 1)
