"""The blog gets `copies: 2` on three hosts, lives through their faults, and gives up its copies again.

The tests are the chapters of one story. `bash .ci/long copies` prints its commands and figures.
"""

import json
import re
import time
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from threading import Thread

import pytest
from copied_site import (
    COPIES,
    MAX_LOST_S,
    MAX_OUTAGE_S,
    CopiedSite,
    DiskCluster,
    count_received_mib,
    losing_nothing,
    measure_loss_s,
    measure_outage_s,
    undisturbed,
)
from month.images import MONTH, build_images
from month.visitors import request
from power_cuts import IS_POSSIBLE
from released_versions import changed_command
from shared_cluster import PATIENCE_S, Lab, print_logs
from waiting import until

from raftyard.actors.copies.leases import PROMISE_MS

pytestmark = [
    pytest.mark.engines,
    pytest.mark.story,
    pytest.mark.release("copies"),
    pytest.mark.skipif(not IS_POSSIBLE, reason="needs root and loop devices"),
    pytest.mark.timeout(900),
]
ABSENCE_S = PROMISE_MS / 1_000 + 10
"""Longer than both the fence and a takeover wait."""
MAX_CATCH_UP_MIB = 50
"""A complete copy has about four times as much."""
OUTSIDE = "10.0.0.254"
"""Where the hosts reach this process."""
INSTALLATION = "weblog_title=Blog&user_name=ann&admin_password=x&admin_password2=x&admin_email=ann@example.com"


@pytest.fixture(scope="module")
def blog(lab: Lab, tmp_path_factory: pytest.TempPathFactory) -> Iterator[CopiedSite]:
    cluster = DiskCluster(lab, build_images("blog"), tmp_path_factory.mktemp("blog"))
    try:
        yield install_blog(cluster)
    finally:
        print_logs(cluster.hosts)
        lab.close()


def install_blog(cluster: DiskCluster) -> CopiedSite:
    blog, address = CopiedSite(cluster, "blog", round_s=1.0), cluster.hosts[0].address
    blog.deploy({})
    blog.wait_for(lambda: request(address, blog.domain, "/wp-admin/install.php?step=2", INSTALLATION)[0] == "200")
    blog.run("cp", str(MONTH / "blog" / "orders.php"), "blog_wordpress:/var/www/html/")
    return blog


def test_one_line_gathers_and_copies_existing_volumes(blog: CopiedSite) -> None:
    assert blog.ask("volumes/blog_db")["nodes"] != blog.ask("volumes/blog_html")["nodes"]
    with losing_nothing(blog, "adding the line"):
        blog.deploy(COPIES)
        blog.wait_for_heir()
    assert "All is well" in blog.show_status()


def lose_source(blog: CopiedSite) -> None:
    with blog.visited() as customers:
        source, heir = blog.find_source(), blog.wait_for_heir()
        # The copy lacks these last orders, but their uploads reach the disk of the source.
        customers.wait_until_served([source])
        synced = {order.key for order in customers.list_acknowledged()}
        blog.run("exec", "blog_wordpress", "--", "sync", "--file-system", ".")
        with blog.cluster.without_power(source):
            blog.wait_for(lambda: blog.has_problem("takeover-pending"))
            blog.show_status()
            customers.wait_until_served(blog.cluster.present)
            outage_s = measure_outage_s(customers, blog.cluster.present)
            assert f"blog continues on {blog.nodes[heir]}" in blog.show_status()
        assert blog.wait_for_heir() is source
    lost_s, received_mib = measure_loss_s(blog.find_lost_orders(customers)), count_received_mib(source)
    print(f"losing {source.address}: outage {outage_s:.1f} s, lost {lost_s:.1f} s, caught up by {received_mib:.0f} MiB")
    assert synced <= blog.list_kept_files(source, "blog_html", "wp-content/uploads")
    assert "blog_html.replaced-" in blog.show_status()
    blog.remove_kept_volumes()
    assert outage_s <= MAX_OUTAGE_S and lost_s <= MAX_LOST_S and received_mib <= MAX_CATCH_UP_MIB


def test_the_blog_returns_after_the_loss_of_each_host(blog: CopiedSite) -> None:
    for host in dict.fromkeys([blog.find_source(), blog.wait_for_heir(), *blog.cluster.hosts]):
        if host is not blog.find_source():
            with losing_nothing(blog, "moving"):
                blog.run("volume", "move", "blog_db", blog.nodes[host])
        lose_source(blog)


@contextmanager
def receiving_notifications(blog: CopiedSite) -> Iterator[list[str]]:
    lines: list[str] = []

    class Webhook(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            lines.extend(problem["sentence"] for problem in body["problems"])
            self.send_response(204)
            self.end_headers()

    with HTTPServer((OUTSIDE, 0), Webhook) as server:
        Thread(target=server.serve_forever).start()
        try:
            blog.run("notify", "add", f"http://{OUTSIDE}:{server.server_port}/hook", "--name", "hook")
            yield lines
            blog.run("notify", "remove", "hook")
        finally:
            server.shutdown()
            print(*lines, sep="\n")


def test_a_notification_names_the_moment_of_the_copy_and_the_later_writes(blog: CopiedSite) -> None:
    source, heir = blog.find_source(), blog.wait_for_heir()
    with receiving_notifications(blog) as lines, blog.cluster.without_power(source):
        blog.wait_for(lambda: blog.find_source() is heir)
        [told] = blog.wait_for(lambda: [line for line in lines if f"blog continues on {blog.nodes[heir]}" in line])
    assert "UTC; later writes are only on" in told and "blog_db.replaced-" in told
    assert blog.wait_for_heir() is source
    blog.remove_kept_volumes()


def test_a_lost_target_is_reported_and_fails_no_request(blog: CopiedSite) -> None:
    target = blog.wait_for_heir()
    with undisturbed(blog, "lost target", without=target), blog.cluster.without_power(target):
        time.sleep(ABSENCE_S)
        assert "lagging copy, unreachable" in blog.show_status()
        # Soon after a takeover, the idle host gets a copy at once, which could not take over without a majority.
        report = f"The copy of blog on {blog.nodes[target]}|blog would not continue automatically"
        blog.wait_for(lambda: re.search(report, blog.run("status")))


@pytest.mark.parametrize("where", ["source", "everywhere"])
def test_stopping_raftyard_causes_no_takeover_stop_or_complete_copy(blog: CopiedSite, where: str) -> None:
    cluster, target = blog.cluster, blog.wait_for_heir()
    hosts, before_mib = [blog.find_source()] if where == "source" else cluster.hosts, count_received_mib(target)
    with undisturbed(blog, f"stopping Raftyard ({where})"):
        for host in hosts:
            cluster.stop(host)
        time.sleep(ABSENCE_S)
        for host in hosts:
            cluster.serve(host, "serve")
        blog.wait_for(lambda: all(map(cluster.is_complete, hosts)))
    assert count_received_mib(target) - before_mib <= MAX_CATCH_UP_MIB


def test_an_upgrade_causes_no_takeover_stop_or_complete_copy(blog: CopiedSite, tmp_path: Path) -> None:
    def list_pool_containers() -> set[str]:
        return {id for host in cluster.hosts for id in host.docker("ps", "-qf", "name=raftyard-pools").split()}

    cluster, target = blog.cluster, blog.wait_for_heir()
    before, before_mib = list_pool_containers(), count_received_mib(target)
    program = changed_command("actors/programs/pool/sizes.py", tmp_path)
    with undisturbed(blog, "upgrading"):
        for host in cluster.hosts:
            cluster.upgrade(host, program)
    assert before and not before & list_pool_containers()
    assert count_received_mib(target) - before_mib <= MAX_CATCH_UP_MIB


def test_a_drain_loses_nothing(blog: CopiedSite) -> None:
    source = blog.find_source()
    with losing_nothing(blog, "draining"):
        blog.run("node", "drain", blog.nodes[source], "--move-volumes")
        blog.wait_for(lambda: blog.find_source() is not source)
    blog.show_status()
    blog.run("node", "activate", blog.nodes[source])
    assert not blog.list_containers(source) and not blog.list_kept_volumes()


def test_a_backup_is_restored_into_the_pool(blog: CopiedSite) -> None:
    backup = {"to": str(blog.cluster.backups), "password": "not-a-real-password", "pause": True}
    blog.deploy(COPIES | {"volumes": {"db": {"x-raftyard": {"backup": backup}}}})
    blog.stored = blog.read_orders()
    blog.run("volume", "backup", "blog_db")
    with blog.visited():
        assert blog.read_orders() > blog.stored
    blog.run("volume", "restore", "blog_db")
    assert blog.read_orders() == blog.stored


def test_a_user_need_not_wait_for_a_host_that_was_shut_down(blog: CopiedSite) -> None:
    source, heir = blog.find_source(), blog.wait_for_heir()
    with blog.cluster.rebooting(source):
        blog.wait_for(lambda: blog.has_problem("takeover-pending"))
        blog.show_status()
        assert "--accept-loss" in blog.run("volume", "use", "blog_db", blog.nodes[heir], may_fail=True)
        blog.run("volume", "use", "blog_db", blog.nodes[heir], "--accept-loss")
        assert blog.read_orders() == blog.stored
        assert "a user has chosen that copy" in str(blog.ask("history"))
    assert blog.wait_for_heir() is source
    blog.remove_kept_volumes()


def test_a_full_target_is_reported_and_fails_no_request(blog: CopiedSite) -> None:
    target = blog.wait_for_heir()
    disk = blog.cluster.disks[target]

    def outgrows_target() -> bool:
        disk.fill()  # Again, because Raftyard gives up its reserve.
        blog.run("exec", "blog_wordpress", "--", "sh", "-c", "head -c 64M /dev/zero >>video")
        return blog.has_problem("copy-behind")

    with undisturbed(blog, "full target"):
        until(outgrows_target, 3 * PATIENCE_S)
        time.sleep(ABSENCE_S)
        status = blog.show_status()
        blog.run("exec", "blog_wordpress", "--", "rm", "video")
        disk.free()
    assert f"The copy of blog on {blog.nodes[target]}" in status


def test_removing_the_line_leaves_ordinary_volumes_and_no_pool(blog: CopiedSite) -> None:
    with losing_nothing(blog, "removing the line"):
        blog.deploy({})
    assert "device" not in blog.find_source().docker("volume", "inspect", "blog_db", "blog_html")
    blog.wait_for(lambda: not any(host.docker("ps", "-qf", "name=raftyard-pools") for host in blog.cluster.hosts))
    assert "All is well" in blog.show_status()
