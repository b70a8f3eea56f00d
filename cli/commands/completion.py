"""`raftyard completion`: the script with which a shell completes commands, options and names."""

import click
from click.shell_completion import get_completion_class

_PROGRAM = "raftyard"
_VARIABLE = "_RAFTYARD_COMPLETE"


@click.command("completion")
@click.argument("shell", type=click.Choice(["bash", "zsh", "fish"]))
@click.pass_context
def completion(context: click.Context, /, shell: str) -> None:
    """Print a shell completion script.

    It completes commands, options, and the names of services, nodes and stacks.

    \b
    bash: add this line to ~/.bashrc:   eval "$(raftyard completion bash)"
    zsh:  add this line to ~/.zshrc:    eval "$(raftyard completion zsh)"
    fish: run this once:
      raftyard completion fish > ~/.config/fish/completions/raftyard.fish
    """
    script = get_completion_class(shell)
    assert script is not None, "click supports these three"
    click.echo(script(context.find_root().command, {}, _PROGRAM, _VARIABLE).source())
