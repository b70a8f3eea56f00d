"""Each package's `__all__` is exactly its public names, and importing a package costs only what it needs."""

import ast
import importlib
import inspect
import pydoc
import subprocess
import sys
from pathlib import Path
from types import ModuleType

import pytest
from listed_packages import list_package_names

import raftyard.actors

# numpy alone takes a tenth of a second; a pytest plugin or `raftyard --help` needs none of these.
HEAVY = ("numpy", "falcon", "waitress", "pykka")


def public_names(module: ModuleType) -> set[str]:
    """What the module offers by its source: what it defines, and what it takes from beside and below itself."""
    tree = ast.parse(Path(str(module.__file__)).read_text(encoding="utf-8"))
    names: set[str] = set()
    for node in (inner for top in tree.body for inner in (top.body if isinstance(top, ast.If) else [top])):
        match node:
            case ast.ImportFrom(source, aliases, level) if level or source.startswith(f"{module.__name__}."):
                names |= {alias.asname or alias.name for alias in aliases}
            case ast.ClassDef(name=name) | ast.FunctionDef(name=name) | ast.AnnAssign(target=ast.Name(id=name)):
                names.add(name)
            case ast.Assign(targets=targets):
                names |= {target.id for target in targets if isinstance(target, ast.Name)}
    return {name for name in names if not name.startswith("_")}


@pytest.mark.parametrize("name", list_package_names())
def test_all_is_exactly_the_public_names(name: str) -> None:
    module = importlib.import_module(name)
    names = list(getattr(module, "__all__", ()))
    assert len(names) == len(set(names)), "a name is listed twice"
    assert set(names) == public_names(module)
    assert all(getattr(module, listed_name) is not None for listed_name in names)


@pytest.mark.parametrize("name", list_package_names())
def test_public_names_have_signatures_and_help(name: str) -> None:
    module = importlib.import_module(name)
    for listed_name in getattr(module, "__all__", ()):
        public = getattr(module, listed_name)
        assert isinstance(public, str) or pydoc.render_doc(public)
        methods = inspect.getmembers(public, inspect.isfunction) if inspect.isclass(public) else []
        for function in filter(inspect.isfunction, [public, *dict(methods).values()]):
            assert str(inspect.signature(function)).startswith("(")


def loaded_by(statement: str, heavy: tuple[str, ...] = HEAVY) -> set[str]:
    """The heavy modules that a fresh interpreter has loaded after the statement."""
    code = f"{statement}\nimport sys\nprint(*(name for name in {heavy} if name in sys.modules))"
    ran = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    return set(ran.stdout.split())


@pytest.mark.slow
@pytest.mark.parametrize("module", ["raftyard.actors", "raftyard.server.settings"])
def test_a_light_module_loads_nothing_heavy(module: str) -> None:
    assert not loaded_by(f"import {module}")


@pytest.mark.slow
def test_everyday_commands_load_nothing_that_only_servers_need() -> None:
    names = ("ps", "status", "service", "node", "host", "events")
    statement = f"""
from raftyard.cli import main
from raftyard.cli.client.connection import connect
commands = [main.commands[name] for name in {names}]
connect("localhost", None)"""
    assert not loaded_by(statement, (*HEAVY, "yaml", "raftyard.server.settings"))


@pytest.mark.slow
def test_up_reads_a_project_without_the_tables_of_the_state() -> None:
    statement = "import raftyard.cli.stacks.deployment, raftyard.actors.parsing.compose.document\n"
    statement += "import raftyard.actors.parsing.specs, raftyard.actors.projects.needs"
    assert not loaded_by(statement, ("numpy", "pykka", "docker"))


@pytest.mark.slow
def test_a_server_loads_nothing_at_its_start_that_most_servers_never_need() -> None:
    rare = ("cryptography", "yaml", "zoneinfo", "raftyard.actors.scheduling.rebalancing.reassignment")
    rare += ("raftyard.actors.scenarios",)
    assert not loaded_by("import raftyard.cli.server.serve", rare)


@pytest.mark.slow
def test_a_lazy_name_loads_what_it_needs_when_it_is_used() -> None:
    assert "pykka" in loaded_by("from raftyard.actors import Virtual")


def test_a_name_that_is_not_there_is_an_attribute_error() -> None:
    with pytest.raises(AttributeError, match="'raftyard.actors' has no attribute 'Virtuel'"):
        raftyard.actors.Virtuel  # noqa: B018 - looking is the act


@pytest.mark.slow
def test_programs_and_scenarios_read_a_project_without_the_command_line() -> None:
    statement = "import raftyard.projects.for_programs, raftyard.projects.images.upload\n"
    statement += "import raftyard.actors.scenarios.projects"
    assert not loaded_by(statement, ("click", "raftyard.cli"))
