"""A stack that was stored with rules 16 keeps its attempts and its notes in every later version."""

from recorded_states import restore, restore_upgraded

from raftyard.actors.state.values import commands as c


def test_a_stack_keeps_its_attempts_and_its_notes():
    state = restore("recorded_retries.base64")
    assert [template.attempt for template in state.assignments("node_0").templates] == [1]
    assert state.service_table().known("shop_web").shown_notes == ("0123456789ab",)
    state.check()


def test_a_token_only_records_the_notes_of_its_own_stack():
    state = restore_upgraded("recorded_retries.base64")
    for stack, is_permitted in (("blog", False), ("shop", True)):
        command = c.Authored(author="ci", stacks=(stack,), command=c.RecordNotes(name="shop"))
        assert state.apply(state.applied_index + 1, 1, command).ok == is_permitted
