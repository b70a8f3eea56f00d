"""A project's directory, in which a user types commands of both Docker Compose and Raftyard."""

import shlex
import subprocess
import sys
from pathlib import Path

from raftyard.actors.projects.loader import reference_loader

COLUMNS = '{{.ID}} {{.Names}} {{.State}} home={{.Label "raftyard.home"}}'


class MovingProject:
    def __init__(self, folder: Path, environment: dict[str, str]) -> None:
        folder.mkdir(exist_ok=True)
        self.folder, self.environment = folder, environment

    def write(self, text: str, name: str = "compose.yaml") -> None:
        (self.folder / name).write_text(text)

    def start(self, command: str, *, stderr: int = subprocess.STDOUT) -> subprocess.Popen[str]:
        program, *words = shlex.split(command.replace("docker compose", "compose"))
        programs = {"compose": reference_loader(), "raftyard": [str(Path(sys.executable).with_name("raftyard"))]}
        return subprocess.Popen(
            [*programs.get(program, [program]), *words],
            cwd=self.folder,
            env=self.environment,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=stderr,
            text=True,
        )

    def run(self, command: str, *, code: int = 0) -> str:
        """Run a command, check its exit code, and return its output."""
        process = self.start(command)
        output = process.communicate()[0]
        print(f"$ {command}\n{output}", end="")  # pytest shows it if the test fails.
        assert process.returncode == code, output
        return output.strip()

    def compose_containers(self) -> list[str]:
        """List the ID, name and state of Compose's containers. Those of Raftyard have the same label."""
        label = f"com.docker.compose.project={self.folder.name}"
        lines = self.run(f"docker ps -a -f label={label} --format '{COLUMNS}'").splitlines()
        return sorted(line.removesuffix(" home=") for line in lines if line.endswith("home="))

    def close(self) -> None:
        self.run("raftyard down")
        self.run("docker compose --profile * down --volumes --timeout 0")
