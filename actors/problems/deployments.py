"""The notes on a deployment, which tell users what they would otherwise only notice later.

They say what a setting of the server refuses, where published ports answer, and that replicas are simulated.
"""

from collections.abc import Container, Iterable, Sequence

from ..causes.kinds import NotAllowed
from ..causes.stored import decode
from ..responses import ProblemView
from ..state.specs.domains import url_of
from ..state.specs.service import ServiceSpec, wanted_runtime
from ..state.specs.volumes import staying_mounts
from .allowing import refused, with_joint_setting
from .kinds import problem
from .loopback import is_loopback
from .networking.published_ports import list_published_ports
from .volumes import unpaused_problems
from .words import describe_addresses, some

Service = tuple[str, ServiceSpec]
_AT_LOCALHOST = ("", "0.0.0.0", "::", "127.0.0.1", "::1")


def notes_on(
    services: Sequence[Service],
    runtimes: Sequence[str],
    published_at: str,
    refusals: Iterable[tuple[str, str]],
    domains_at: tuple[str, int] = ("", 0),
    stopping_first: Container[str] = (),
) -> list[ProblemView]:
    """The notes that a deployment of these services gets. runtimes: this host's runtimes; without any, everything is
    simulated. published_at: the address of ports that specify none. refusals: (service, why it cannot start).
    domains_at: the address and port for HTTPS, or port 0. stopping_first: the services whose replicas stop before they
    are replaced."""
    real = [(name, spec) for name, spec in services if wanted_runtime(spec) != "simulated" and spec.replicas]
    if not runtimes:
        return [_simulated(real)] if real else []
    causes = {name: decode(why.strip(), NotAllowed) or NotAllowed(refusal=why.strip()) for name, why in refusals}
    found = [refused(name, cause) for name, cause in with_joint_setting(causes).items()]
    alone = [name for name, spec in real if name in stopping_first and spec.starts_first(spec.update)]
    if alone:
        subject = (
            f"Each replica of {alone[0]} stops" if len(alone) == 1 else f"Replicas of {some(alone, 'service')} stop"
        )
        found.append(problem("stops-first", services=subject))
    if any(spec.copies > 1 and staying_mounts(spec.volumes) for _, spec in real):
        found += [problem("standbys-not-copied", service=name) for name, spec in real if spec.standbys]
    found += unpaused_problems([spec for _, spec in real])
    for is_local in (True, False):
        addresses = {
            name: places
            for name, spec in real
            if (places := _places(spec, published_at, domains_at, is_local=is_local))
        }
        if addresses:
            kind = "answers-here" if is_local else "answers-others"
            reason = _advise_on_opening(real, published_at, domains_at[0]) if is_local else ""
            found.append(problem(kind, ports=describe_addresses(addresses), reason=reason) | {"addresses": addresses})
    return found


def untrusted_notes(domains: Sequence[str]) -> list[ProblemView]:
    """Point out public domains whose certificates come from the cluster's own authority."""
    kinds = {
        "own-authority": [name for name in domains if not name.startswith("*")],
        "own-authority-wildcard": [name for name in domains if name.startswith("*")],
    }
    return [problem(kind, domains=some(names, "domain")) for kind, names in kinds.items() if names]


def _advise_on_opening(services: Sequence[Service], published_at: str, web_host: str) -> str:
    """Name the setting that keeps other machines out. There is none if each port asks for a local address itself."""
    has_ports = any(port.published and not port.host_ip for _, spec in services for port in spec.ports)
    has_domains = is_loopback(web_host) and any(spec.domains for _, spec in services)
    if is_loopback(published_at) and (has_ports or has_domains):
        return (
            "Restart the server with PUBLISH_HOST=0.0.0.0 to open published ports for other machines and for "
            "containers."
        )
    return "Restart the server with WEB_HOST=0.0.0.0 to open domains for other machines." if has_domains else ""


def _simulated(services: Sequence[Service]) -> ProblemView:
    names = some([name for name, _ in services], "service")
    ports = " and no port is opened" if any(spec.ports for _, spec in services) else ""
    return problem("simulated", services=f"{names} {'is' if len(services) == 1 else 'are'}", ports=ports)


def _places(spec: ServiceSpec, published_at: str, domains_at: tuple[str, int], *, is_local: bool) -> list[str]:
    """List the addresses at which the domains and ports of a service answer: with `is_local`, the addresses that only
    this machine can reach, and otherwise the rest."""
    web_host, https_port = domains_at
    is_here = https_port and is_loopback(web_host) == is_local
    found = [url_of(f"{domain.name}{domain.path}", https_port) for domain in spec.domains] if is_here else []
    for port in list_published_ports(spec, "", published_at):
        host = published_at if port["publisher"] == "process" else port["address"]
        if port["published"] and not port.get("is_closed") and is_loopback(host) == is_local:
            shown = f"[{host}]" if ":" in host else host
            if host in _AT_LOCALHOST:
                shown = "localhost"
            protocol = "" if port["protocol"] == "tcp" else f"/{port['protocol']}"
            found.append(f"{shown}:{port['published']}{protocol}")
    return list(dict.fromkeys(found))
