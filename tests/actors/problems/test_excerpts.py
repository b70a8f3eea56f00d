"""A failure quotes the error, whatever its runtime prints afterwards."""

from typing import Any

import pytest

from raftyard.actors.causes.excerpts import MAX_LINES, find_error_line, select_excerpt
from raftyard.actors.causes.stored import write_unhealthy
from raftyard.actors.problems.replica_status import with_status
from raftyard.actors.problems.services import ServiceFacts, problem_of
from raftyard.actors.runtimes import reasons
from raftyard.actors.state.specs.secrets_in_text import hidden_message
from raftyard.actors.state.tables.exit_history import Exit

REQUESTS = "GET / 200\n" * 40
PYTHON_STACK = "Traceback (most recent call last):\n" + '  File "/app/app.py", line 5, in <module>\n    load()\n' * 30
GUNICORN = """\
[7] [INFO] Worker exiting (pid: 7)
[1] [ERROR] Worker (pid:7) exited with code 3.
[1] [ERROR] Shutting down: Master
[1] [ERROR] Reason: Worker failed to boot.
"""
JAVA_STACK = "\tat org.example.Shop.main(Shop.java:12)\n" * 60
OUTPUTS = {
    "KeyError: 'SMTP_HOST'": f"[7] [ERROR] Exception in worker process\n{PYTHON_STACK}@\n'SMTP_HOST'\n{GUNICORN}",
    "shop.models.DoesNotExist": f"{PYTHON_STACK}@\n{GUNICORN}",
    "ImportError: no shop": f"{PYTHON_STACK}@\n{PYTHON_STACK}gunicorn.errors.HaltServer: <HaltServer 'x' 3>\n",
    "Error: Cannot find module 'express'": "node:internal/modules/cjs/loader:1210\n  throw err;\n  ^\n\n@\n"
    "Require stack:\n- /[eval]\n"
    + "    at Module._load (node:internal/modules/cjs/loader:1038:27)\n" * 10
    + "  code: 'MODULE_NOT_FOUND',\n  requireStack: [ '/[eval]' ]\n}\n\nNode.js v20.20.2\n"
    + "npm error code 1\nnpm error command failed\n",
    "panic: assignment to entry in nil map": "@\n\ngoroutine 1 [running]:\n"
    + "main.load({0x4b2, 0x3})\n\t/src/main.go:8 +0x2e\n" * 40
    + "exit status 2\n",
    "2027/01/31 12:00:00 cannot open shop.db": "@\nclosing\ndone\nflushing\nbye\n",
    "Caused by: java.net.ConnectException: Connection refused": 'Exception in thread "main" '
    f"java.lang.IllegalStateException: no pool\n{JAVA_STACK}@\n{JAVA_STACK}\t... 12 more\n",
    "PHP Fatal error:  Uncaught PDOException: could not find driver in /app/db.php:3": "@\nStack trace:\n"
    + "#0 /app/index.php(9): connect()\n" * 40
    + "#41 {main}\n  thrown in /app/db.php on line 3\n",
    "/app/config.ru:3:in `fetch': key not found: SECRET (KeyError)": "@\n"
    + "\tfrom /gems/rack/builder.rb:116:in `eval'\n" * 40,
    'PG::UndefinedTable: relation "custmers" does not exist': "rails aborted!\n@\n"
    + "/gems/active_record/migration.rb:7:in 'Migration#up'\n" * 40
    + "Tasks: TOP => db:migrate\n",
}


@pytest.mark.parametrize("error", OUTPUTS)
def test_the_error_is_quoted_and_found_again_in_its_excerpt(error: str) -> None:
    output = (REQUESTS + OUTPUTS[error].replace("@", f"\x1b[31m{error}\x1b[0m")).splitlines()
    excerpt = select_excerpt(output, 900)
    assert error in excerpt
    assert len(excerpt) <= MAX_LINES + 1
    assert find_error_line(excerpt) == error


def test_an_error_that_the_program_has_survived_is_not_blamed() -> None:
    output = ["TypeError: long ago", *map(str, range(40))]
    assert select_excerpt(output, 900) == output[-MAX_LINES:]
    assert find_error_line(output) == "39"


def test_the_error_comes_first_if_room_is_short() -> None:
    assert select_excerpt(["x" * 300, "TypeError: here", "y" * 300, "z" * 300], 100) == ["TypeError: here"]


@pytest.mark.parametrize(("address", "has_own_network"), [("127.0.0.1", True), ("127.0.0.1", False), ("db", True)])
def test_a_container_that_looks_for_its_database_on_localhost_is_told_so(address: str, has_own_network: bool) -> None:
    exit = Exit(task=1, slot=1, code=1, reason=f"exit code 1\nError: connect ECONNREFUSED {address}:5432")
    found = problem_of(ServiceFacts(name="web", replicas=1, given_up=1, exit=exit, has_own_network=has_own_network))
    assert ("localhost is the container itself" in found["reason"]) == (has_own_network and address != "db")


@pytest.mark.parametrize(
    ("before", "error"),
    [
        ("", "not ready"),
        (PYTHON_STACK, "urllib.error.HTTPError: HTTP Error 404: Not Found"),
        ("  % Total    % Received\n\r  0     0\r  0   207\n", "curl: (22) The requested URL returned error: 404"),
    ],
)
def test_a_replica_s_row_has_the_error_of_its_health_check_in_one_line(before: str, error: str) -> None:
    problem = reasons.problem_of(1, f"{before}{error}\n".encode())
    starting: Any = {"state": "starting", "age_s": 5.0}
    end = {"state": "unhealthy", "age_s": 1.0, "count": 1, "exit_code": None, "reason": write_unhealthy(problem)}
    ended: Any = {"state": "unhealthy", "age_s": 1.0, "last_end": end}
    assert with_status(starting, {"health_problem": problem})["reason"] == f"the check ended with 1: {error}"
    assert with_status(ended, {})["reason"] == f"the check ended with 1: {error}"


def test_a_sentence_about_a_setting_is_no_credential() -> None:
    assert hidden_message("STRIPE_KEY: is not set") == "STRIPE_KEY: is not set"
    assert hidden_message("STRIPE_KEY: island") == "STRIPE_KEY: <hidden>"
