"""In a project, short names complete and get suggestions, and a narrow terminal cuts no word."""

from collections.abc import Iterator

import pytest
from served_simulation import ServedSimulation, served_simulation

from raftyard.cli.output.printing import Column, Table
from raftyard.cli.wrapping import shorten_words, wrap_words

FILE = "name: shop\nvolumes: {data: {}}\nservices:\n  web: {image: a}\n  db: {image: a, volumes: ['data:/data']}\n"


@pytest.fixture(scope="module")
def shop(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ServedSimulation]:
    """In the project's directory. Its worker is not deployed yet."""
    folder = tmp_path_factory.mktemp("project")
    (folder / "compose.yaml").write_text(FILE + "  worker: {image: a}\n")
    with served_simulation() as served, pytest.MonkeyPatch.context() as patch:
        patch.chdir(folder)
        served.client.ask("PUT", "stacks/shop", {"document": FILE})
        served.client.ask("PUT", "stacks/blog", {"services": {"wiki": {"image": "a"}}})
        served.sleep(5)
        yield served


@pytest.mark.slow
@pytest.mark.parametrize(
    ("typed", "names"),
    [
        ("logs w", "web"),
        ("logs ", "db web"),
        ("logs b", "blog_wiki"),
        ("exec d", "db"),
        ("scale w", "web"),
        ("up w", "web worker"),
        ("volume inspect d", "data"),
        ("-p blog exec w", "wiki"),
        ("ps -p blog w", "wiki"),
    ],
)
def test_short_names_complete(shop: ServedSimulation, typed: str, names: str) -> None:
    shell = {"COMP_WORDS": f"raftyard {typed}", "COMP_CWORD": str(typed.count(" ") + 1)}
    completed = shop.run(prog_name="raftyard", env=shell | {"_RAFTYARD_COMPLETE": "bash_complete"}).stdout
    assert sorted(completed.replace("plain,", "").split()) == names.split()


@pytest.mark.slow
@pytest.mark.parametrize(
    "command",
    ["logs wbe", "logs -f wbe", "logs wbe.1", "ps wbe", "exec wbe true", "restart wbe", "scale wbe=2", "stats wbe"],
)
def test_a_mistyped_service_gets_a_suggestion(shop: ServedSimulation, command: str) -> None:
    ran = shop.run(*command.split())
    assert (ran.exit_code, ran.stderr) == (4, "raftyard: shop has no service wbe. Did you mean web?\n")


@pytest.mark.slow
def test_outside_of_a_project_full_names_are_suggested(shop: ServedSimulation, monkeypatch, tmp_path) -> None:
    monkeypatch.chdir(tmp_path)
    assert "did you mean shop_web?" in shop.run("logs", "web").stderr
    assert "did you mean shop?" in shop.run("stack", "inspect", "shpo").stderr


def test_lines_break_between_words_and_outside_of_commands() -> None:
    line = "The cluster itself has no backup: run `raftyard backup --to /mnt/nas`. Or: raftyard volume list -o wide"
    assert wrap_words(line, 50) == [
        "The cluster itself has no backup: run",
        "  `raftyard backup --to /mnt/nas`. Or:",
        "  raftyard volume list -o wide",
    ]
    assert wrap_words(line, None) == [line]
    assert shorten_words("waiting for shop_migrate to be completed", 36) == "waiting for shop_migrate to be …"


def test_a_column_that_does_not_fit_follows_its_row() -> None:
    table = Table(Column("Service", "name"), Column("Image", "image"), Column("Running", "running"))
    row = {"name": "web", "image": "registry.example.com/shop:1", "running": 2}
    assert table.lines([row], width=40) == ["SERVICE  RUNNING", "web            2", f"    Image: {row['image']}"]
