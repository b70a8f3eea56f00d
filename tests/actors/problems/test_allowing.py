"""Several refusals lead to one setting of the server."""

from raftyard.actors.causes.kinds import Allowance, NotAllowed
from raftyard.actors.problems.allowing import not_allowed, with_joint_setting


def test_a_path_with_a_colon_needs_the_directory_above():
    assert Allowance(mounts=("/srv/a:b/c", "/srv", "/c:d")).setting == "ALLOW_MOUNTS=/srv:/"


def test_all_refused_services_name_the_same_complete_setting():
    def why(*mounts, **allowed):
        return not_allowed(f"mounting {mounts} is not allowed", Allowance(mounts=mounts, **allowed))

    other = NotAllowed(refusal="/x cannot be mounted, because the container engine is on another machine")

    found = with_joint_setting({"web": why("/srv", "/a"), "db": why("/srv", "/b"), "other": other})

    assert [one.advice.partition(" With several hosts")[0] for one in found.values()] == [
        "Restart the server with ALLOW_MOUNTS=/srv:/a:/b to allow this.",
        "Restart the server with ALLOW_MOUNTS=/srv:/a:/b to allow this.",
        "",
    ]
    assert with_joint_setting({"web": why("/a"), "vpn": why(privileged=True)})["web"].advice == (
        "Restart the server with ALLOW_PRIVILEGED=1 to allow this."
    )
