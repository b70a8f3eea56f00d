"""The errors of Python's verbs say as much as those of the command line."""

import inspect
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from raftyard import Yard
from raftyard.actors import InvalidRequest, RaftyardError
from raftyard.api import Client, Spec

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def yard() -> Iterator[Yard]:
    with Yard(1, clock="virtual") as yard:
        yard.update({"web": {"image": "nginx"}})
        yard.deploy({"services": {"db": {"image": "postgres"}}}, name="shop")
        yield yard


@pytest.mark.parametrize("name", ["web", "new"])
@pytest.mark.parametrize(
    ("spec", "message", "hint"),
    [
        ({"command": "sleep 1"}, "command: expected a list, got a string", "write a list"),
        ({"replicas": -1}, "replicas: -1 is too small", "use 0 to"),
        ({"env": {"A": 1}}, "env.A: expected a string", "double quotes"),
        ({"environment": {}}, "environment: unknown field", "did you mean env?"),
    ],
)
def test_a_wrong_spec_names_its_service_and_field(yard: Yard, name: str, spec: Spec, message: str, hint: str) -> None:
    with pytest.raises(InvalidRequest, match=f"^service {name}, {message}") as caught:
        yard.update({name: spec})
    assert hint in caught.value.hint and caught.value.path == f"$.{message.partition(':')[0]}"


def test_a_long_list_of_fields_is_shortened_between_them(yard: Yard) -> None:
    with pytest.raises(InvalidRequest) as caught:
        yard.update({"web": {"zzz": 1}})
    shown = caught.value.hint.removeprefix("the fields are ").split(", ")
    assert set(shown) - Spec.__annotations__.keys() == {"…"}


@pytest.mark.parametrize(
    ("verb", "argument", "hint"),
    [
        ("logs", "wbe", "did you mean web?"),
        ("logs", "wbe.2", "did you mean web?"),
        ("scale", {"db": 2}, "did you mean shop_db?"),
        ("delete", "xyz", "the services are web, shop_db"),
        ("undeploy", "shpo", "did you mean shop?"),
    ],
)
def test_an_unknown_name_suggests_known_ones(yard: Yard, verb: str, argument: object, hint: str) -> None:
    with pytest.raises(RaftyardError, match="^no ") as caught:
        getattr(yard, verb)(argument)
    assert [caught.value.hint] == caught.value.__notes__ == [hint]


def test_wrong_arguments_show_the_right_call(yard: Yard) -> None:
    for call in (lambda: yard.scale("web", 3), lambda: yard.scale(web=3), lambda: yard.scale("web")):
        with pytest.raises(TypeError, match=re.escape('scale({"web": 3})')):
            call()
    assert yard.scale(replicas={"web": 2})[0]["replicas"] == 2


def test_the_reference_has_the_options_of_every_verb() -> None:
    page = (Path(__file__).parents[2] / "docs/python-api.md").read_text(encoding="utf-8").partition("## The client")[2]
    for name, verb in vars(Client).items():
        if not name.startswith("_"):
            shown = re.search(rf"`{name}\(([^`]*)\)`", page)
            options = [p.name for p in inspect.signature(verb).parameters.values() if p.kind is p.KEYWORD_ONLY]
            assert shown and re.findall(r"(\w+)=…", shown[1]) == options, name
