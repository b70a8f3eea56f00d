"""Numbers for networks that span all hosts, and for the hosts in them."""

from state_rules import new_state

from raftyard.actors.state.values import commands as c


class Log:
    def __init__(self) -> None:
        self.state = new_state()
        self.index = 0

    def add(self, command: c.Command) -> bool:
        self.index += 1
        return self.state.apply(self.index, 1, command).ok

    def claim(self, host: str, network: str, range: str = "10.64.0.0/10") -> bool:
        return self.add(c.ClaimAddresses(host=host, network=network, range=range, key=f"key of {host}"))

    def release(self, host: str, network: str) -> bool:
        return self.add(c.ReleaseAddresses(host=host, network=network))

    @property
    def numbers(self) -> dict[str, int]:
        return {share.host: share.number for share in self.state.hosts.networks.shares}

    @property
    def names(self) -> tuple[str, ...]:
        return self.state.hosts.networks.names


def log_with(*hosts: str) -> Log:
    log = Log()
    for number, id in enumerate(hosts):
        address = f"10.0.0.{number}:7999"
        host = c.AdmitHost(id=id, address=address, key=id, api=address, secret="s", founds=not number, rules=c.RULES)
        assert log.add(host)
    return log


def test_networks_and_hosts_keep_their_numbers() -> None:
    log = log_with("a", "b")
    for host, network in [("b", "shop"), ("a", "shop"), ("a", "blog"), ("b", "shop")]:
        assert log.claim(host, network)
    assert (log.names, log.numbers) == (("shop", "blog"), {"b": 1, "a": 2})


def test_the_number_of_a_network_is_free_once_no_host_has_it() -> None:
    log = log_with("a", "b")
    for host, network in [("a", "shop"), ("b", "shop"), ("a", "blog")]:
        log.claim(host, network)
    log.release("a", "shop")
    assert log.names == ("shop", "blog")
    log.release("b", "shop")
    log.claim("b", "wiki")
    assert log.names == ("wiki", "blog")


def test_a_host_that_leaves_gives_back_its_number_and_its_networks() -> None:
    log = log_with("a", "b")
    log.claim("b", "shop")
    log.claim("a", "blog")
    assert log.add(c.RemoveHost(id="b"))
    assert (log.names, log.numbers) == (("", "blog"), {"a": 2})
    assert not log.claim("b", "shop")


def test_all_networks_are_in_the_range_of_the_first_until_none_is_left() -> None:
    log = log_with("a")
    log.claim("a", "shop", range="10.64.0.0/16")
    assert log.claim("a", "blog", range="172.16.0.0/12")
    assert log.state.hosts.networks.range == "10.64.0.0/16"
    assert not log.claim("a", "wiki"), "a range of /16 has room for two"
    log.release("a", "shop")
    log.release("a", "blog")
    assert log.claim("a", "wiki", range="172.16.0.0/12")
    assert log.state.hosts.networks.range == "172.16.0.0/12"


def test_a_single_process_keeps_its_numbers_when_it_founds_a_cluster() -> None:
    log = log_with()
    assert log.claim("", "shop")
    assert log.add(
        c.AdmitHost(id="a", address="10.0.0.1:7999", key="a", api="", secret="s", founds=True, rules=c.RULES)
    )
    assert (log.names, log.numbers) == (("shop",), {"a": 1})
    assert not log.claim("", "blog")
