"""What the rules of iptables do to a port, depending on who publishes it."""

import pytest

from raftyard.actors.problems.networking.firewall_rules import find_guard, is_guarded_in_docker

GUARD = "-A DOCKER-USER ! -s 203.0.113.9/32 -p tcp -m conntrack --ctorigdstport 8080 --ctdir ORIGINAL -j DROP"
UFW = """*filter
:INPUT DROP [0:0]
-A INPUT -j ufw-before-logging-input
-A INPUT -j ufw-before-input
-A INPUT -j ufw-after-input
-A ufw-after-input -p tcp -m tcp --dport 445 -j ufw-skip-to-policy-input
-A ufw-after-input -m addrtype --dst-type BROADCAST -j ufw-skip-to-policy-input
-A ufw-before-input -i lo -j ACCEPT
-A ufw-before-input -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
-A ufw-before-input -m conntrack --ctstate INVALID -j DROP
-A ufw-before-input -p icmp -m icmp --icmp-type 8 -j ACCEPT
-A ufw-before-input -j ufw-not-local
-A ufw-before-input -d 224.0.0.251/32 -p udp -m udp --dport 5353 -j ACCEPT
-A ufw-before-input -j ufw-user-input
-A ufw-not-local -m addrtype --dst-type LOCAL -j RETURN
-A ufw-not-local -m limit --limit 3/min --limit-burst 10 -j ufw-logging-deny
-A ufw-not-local -j DROP
-A ufw-skip-to-policy-input -j DROP
-A ufw-user-limit -m limit --limit 3/min -j LOG --log-prefix "[UFW LIMIT BLOCK] "
-A ufw-user-limit -j REJECT --reject-with icmp-port-unreachable
-A ufw-user-limit-accept -j ACCEPT
"""
"""The rules of an enabled ufw that matter for new connections."""
LIMITED = [
    "-p tcp -m tcp --dport 8080 -m conntrack --ctstate NEW -m recent --set --name DEFAULT --rsource",
    "-p tcp -m tcp --dport 8080 -m conntrack --ctstate NEW -m recent --update --hitcount 6 -j ufw-user-limit",
    "-p tcp -m tcp --dport 8080 -j ufw-user-limit-accept",
]


@pytest.mark.parametrize(
    ("rule", "is_guarded"),
    [
        (GUARD, True),
        ("-A DOCKER-USER ! -s 192.0.2.0/24 -i eth0 -j DROP", True),
        ("-A DOCKER-USER -p tcp -m multiport --dports 70:90,443 -j f2b-web", True),
        ("-A DOCKER-USER -p tcp -m tcp ! --dport 443 -j REJECT", True),
        ('-A DOCKER-USER -i eth0 -m comment --comment "not -p udp" -j DROP', True),
        (GUARD.replace("8080", "8081"), False),
        (GUARD.replace("tcp", "udp"), False),
        ("-A DOCKER-USER -j RETURN", False),
        ("-A DOCKER-USER -d 169.254.169.254/32 -j DROP", False),
        ("-A DOCKER-USER -i docker0 -j DROP", False),
        ("-A FORWARD -j DROP", False),
    ],
)
def test_rules_in_docker_user_are_matched_by_port(rule, is_guarded):
    assert is_guarded_in_docker(f"-N DOCKER-USER\n{rule}\n", 8080, 80, "tcp") == is_guarded


@pytest.mark.parametrize(
    ("rules", "guard"),
    [
        ([], "both"),
        (["-p tcp -m tcp --dport 8080 -j ACCEPT"], "docker"),
        (["-p tcp -m multiport --dports 80,8080 -m comment --comment \"'dapp_Web'\" -j ACCEPT"], "docker"),
        (LIMITED, "docker"),
        (["-p udp -m udp --dport 8080 -j ACCEPT", "-p tcp -m tcp --dport 80 -j ACCEPT"], "both"),
        (["-s 10.0.0.0/8 -p tcp -m tcp --dport 8080 -j ACCEPT"], "both"),
        (["-p tcp -m tcp --dport 8080 -j DROP", "-j ACCEPT"], "both"),
        (["-s 198.51.100.7/32 -j DROP", "-p tcp -m tcp --dport 8080 -j ACCEPT"], "docker"),
        (["-i tailscale0 -j ACCEPT"], "unclear"),
        (["-d 192.168.1.5/32 -p tcp -m tcp --dport 8080 -j ACCEPT"], "unclear"),
    ],
)
def test_ufw_counts_if_it_closes_the_port_to_strangers(rules, guard):
    saved = UFW + "".join(f"-A ufw-user-input {rule}\n" for rule in rules)
    assert find_guard(f"{saved}{GUARD}\nCOMMIT\n", (8080, 80, "tcp")) == guard
    assert find_guard(f"{saved}COMMIT\n", (8080, 80, "tcp")) == "none"


def test_both_variants_of_iptables_count_but_no_other_table():
    docker = f"*filter\n:INPUT ACCEPT [0:0]\n{GUARD}\nCOMMIT\n*nat\n-A INPUT -j DROP\nCOMMIT\n"
    legacy = "*filter\n:INPUT ACCEPT [0:0]\n-A INPUT ! -s 10.0.0.0/8 -p tcp -m tcp --dport 8080 -j REJECT\nCOMMIT\n"
    assert [find_guard(saved, (8080, 80, "tcp")) for saved in ("", docker, docker + legacy)] == [
        "none",
        "docker",
        "both",
    ]
