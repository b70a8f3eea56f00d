"""Admissions, withdrawals and final failures, as they were stored with rules 20, open in every later version."""

from base64 import b64decode

from recorded_states import restore

from raftyard.actors.state.values import commands as c


def test_a_snapshot_has_what_may_run_and_what_has_failed():
    state = restore("recorded_admissions.base64")
    services = state.service_table()
    report, consumer = services.known("shop_report"), services.known("shop_consumer")

    assert (report.admitted, report.version, report.withdrawn_for) == (1, 2, "shop_migrate")
    assert state.waits_for(consumer.name) == ("the next deployment, because shop_migrate was rolled back",)
    assert services.known("shop_worker").departure.stays_for == (consumer.name,)
    assert "shop_migrate" in services.known("shop_docs").left_out
    third = state.read_releases("shop").find_release(3)
    assert (third.retried[0], third.failures) == ("shop_migrate", ("shop_migrate",))
    state.check()


def test_a_plan_in_the_log_admits_a_version():
    [part] = c.decode(b64decode("lKtwbGFjZS10YXNrcwEBkZGXq3Nob3BfcmVwb3J0xADEAMQAxACgAg==")).plan.services
    assert (part.service, part.admits) == ("shop_report", 2)


def test_a_deployment_in_the_log_chooses_what_runs():
    put = c.decode(b64decode("3AAYqXB1dC1zdGFja6RzaG9wkMDDw5DCkACggJDAgKDAkJCAkJGiZGLDgadtaWdyYXRlpDEgYWI="))
    assert (put.keeps_stops, put.needed_only, put.job_inputs) == (True, ("db",), {"migrate": "1 ab"})
