"""Deliberate bugs in the guards of notifications."""

from noticing import Mutant, Simulation, load_tests

commands = load_tests("test_notification_commands")
notifications = load_tests("test_notifications")


def output_arrives(_: int) -> None:
    notifications.test_output_arrives_without_the_secrets_of_the_service("0")


NOTIFICATIONS: dict[str, Mutant] = {
    "tells what another leader has told": (
        "tell", "if problem.subject not in told", "if True",
        commands.test_a_problem_is_told_once_whoever_notices_it,
    ),
    "does not remember what was told": (
        "tell", "told |= {problem.subject: _short(problem) for problem in began}", "pass",
        notifications.test_a_crash_loop_with_two_changes_of_leaders_is_two_messages,
    ),
    "sends the secrets of services": (
        "secrets_of", "for spec in specs:", "for spec in ():",
        Simulation("output of a service", output_arrives, (0,)),
    ),
}  # fmt: skip
