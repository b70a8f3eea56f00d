"""Each deliberate bug is planted, and every test and simulation that is named beside it must notice it.

A mutant whose line is gone from the product is skipped, and listed at the end of the run: rewrite it for the new code.
"""

import pytest
from careless_mutants import CARELESS
from client_mutants import CLIENTS
from compose_mutants import KEPT_CONTAINERS
from copy_mutants import COPIES
from noticing import Check, Mutant, Simulation, name_of, notice
from notification_mutants import NOTIFICATIONS
from operator_mutants import ADMISSION, CHECKERS, REVERTED_FIXES
from other_mutants import CODE_VERSIONS, STORAGE
from outage_mutants import OUTAGES
from planting import NoLongerApplies, find, planted
from raft_mutants import MUTANTS, PITFALLS
from release_mutants import RELEASES
from standby_mutants import STANDBYS
from status_mutants import STATUS
from volume_mutants import VOLUMES

pytestmark = pytest.mark.release("mutants")

ALL: dict[str, Mutant] = {**MUTANTS, **STORAGE, **CODE_VERSIONS, **VOLUMES, **NOTIFICATIONS, **OUTAGES}
ALL |= ADMISSION
ALL |= CARELESS
ALL |= CHECKERS
ALL |= CLIENTS
ALL |= COPIES
ALL |= KEPT_CONTAINERS
ALL |= RELEASES
ALL |= REVERTED_FIXES
ALL |= STATUS
ALL |= STANDBYS
CASES = [(name, check) for name, (_, _, _, *checks) in ALL.items() for check in checks]


@pytest.mark.parametrize(("mutant", "check"), CASES, ids=[f"{name}: {name_of(check)}" for name, check in CASES])
def test_a_mutant_is_noticed(mutant: str, check: Check) -> None:
    name, right, wrong, *_ = ALL[mutant]
    try:
        find(name, right)
    except NoLongerApplies as error:
        pytest.skip(f"mutant no longer applies: {mutant}: {error}")
    if not isinstance(check, Simulation):
        assert notice(check) is None, "it fails without the mutant, too"
    with planted(name, right, wrong):
        count = notice(check)
    assert count is not None, f"{name_of(check)} does not notice: {mutant}"
    print(f"noticed by seed number {count}")


def test_every_pitfall_has_a_mutant_and_a_test() -> None:
    for pitfall, mutants in PITFALLS.items():
        tests = [check for mutant in mutants for check in MUTANTS[mutant][3:] if not isinstance(check, Simulation)]
        assert tests, f"no test notices this: {pitfall}"
