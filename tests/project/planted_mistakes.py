"""A user's program for check_examples.py. Type checkers must report exactly the lines that end with `# wrong`.

With `# wrong for CHECKER`, only that checker finds the mistake.
"""

from raftyard import Yard
from raftyard.actors import DescribeService, ServiceDetail, Virtual
from raftyard.actors.responses import TaskView
from raftyard.api import Client, Spec
from raftyard.cli.client.lookups import list_replicas_here, read_stack
from raftyard.cli.output.health import ask_status
from raftyard.cli.output.printing import Column
from raftyard.cli.stacks.selection import Selection

WEB: Spec = {
    "image": "nginx",
    "command": ["nginx", "-g", "daemon off;"],
    "ports": [{"published": 8080, "target": 80}],
    "domains": ["example.com", {"name": "www.example.com", "redirect": "example.com"}],
    "env": {"MODE": "live", "OLD": None},
    "autoscale": {"max": 5},
    "limits": None,
}


def right(client: Client) -> ServiceDetail:
    with Yard(3, clock="virtual", token="secret", allow_mounts=["/srv"]) as yard:
        yard.wait(yard.update({"web": WEB, "db": {"restart": {"condition": "on-failure"}}}), within="30s")
        yard.wait(yard.deploy({"services": {"cache": {"image": "redis"}}}, name="shop"), within=30)
        with yard.isolate("leader", for_="5s"):
            yard.system.run(for_s=1)
        yard.settings(preemption=True)
        print(yard.exec("web", ["env"])["stdout"].decode(), yard.node("node_0")["load"] + 1)
    for line in client.logs("web", follow=True):
        print(line["slot"] + 1, line["text"].strip())
    print([event["kind"] for event in client.events()[-5:]], client.service("web").get("reason", "").upper())
    return client.service("web")


def mistaken(yard: Yard, client: Client) -> None:
    yard.update({"web": {"imgae": "nginx"}})  # wrong
    yard.update({"web": {"replicas": "3"}})  # wrong
    yard.update({"web": {"command": "sleep 5"}})  # wrong
    client.update({"web": {"restart": {"condition": "always"}}})  # wrong
    client.update({"web": {"limits": {"memory_mb": 64}}})  # wrong
    client.update({"web": {"ports": [{"target": 80}]}})  # wrong
    client.scale({"web": 2.5})  # wrong
    client.settings(premption=True)  # wrong
    print(yard.service("web")["runing"])  # wrong
    print(yard.services()[0]["replicas"].upper())  # wrong
    print(yard.deploy("shop/")["service"])  # wrong
    print(client.nodes()[0]["adress"])  # wrong
    print(client.send(DescribeService(service="web"))["replica"])  # wrong
    print(client.logs("web")[0]["message"])  # wrong
    print(client.logs("web", follow=True)[0])  # wrong
    print(client.events()[0]["type"])  # wrong
    print(client.exec("web", "ls")["exitcode"])  # wrong
    yard.crash("node_1", during="5s")  # wrong
    yard.isolat("leader")  # wrong
    Yard(tokn="secret")  # wrong
    Yard(runtime="docker")  # wrong
    Virtual().spawn(dict, "nobody")  # wrong


def mistaken_in_commands(client: Client, selection: Selection) -> Column[TaskView]:
    """These are the answers that `up`, `ps` and `status` read."""
    print(read_stack(client, "shop")["services"][0]["runing"])  # wrong
    print(selection.resolve_services(client, "list")[0].service["nmae"])  # wrong
    print(list_replicas_here(client)["results"][0]["status"])  # wrong
    print(ask_status(client)["health"]["problems"][0]["sentense"])  # wrong
    return Column("Node", lambda task: task["host"])  # wrong for mypy
