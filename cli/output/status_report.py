"""What `status` shows. Import it lazily, because creating the class imports all responses of the API."""

from typing import NotRequired

from raftyard.actors.responses import ClusterView, HealthView, ServiceSummary


class Status(ClusterView):
    """A token for single stacks only gets `health` and `selected`."""

    health: HealthView
    selected: NotRequired[list[ServiceSummary]]
    other_stacks: NotRequired[dict[str, list[str]]]
    """With `selected`: the names of the services of each other stack."""
    firewall: NotRequired[list[str]]
    changed_files: NotRequired[list[str]]
