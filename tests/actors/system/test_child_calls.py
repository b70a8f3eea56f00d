"""Functions whose libraries should not stay in memory are called in another process."""

import os

import pytest

from raftyard.actors.system import child_calls
from raftyard.actors.system.child_calls import call_without_loading


def test_the_result_comes_from_another_process() -> None:
    assert call_without_loading("large", os.getppid) == os.getpid()


def test_a_library_that_is_loaded_needs_no_child() -> None:
    assert call_without_loading("os", os.getpid) == os.getpid()


def test_errors_are_those_of_the_function() -> None:
    with pytest.raises(ValueError, match="invalid literal"):
        call_without_loading("large", int, "many")


def test_without_a_child_the_function_is_called_here(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(child_calls.sys, "executable", "/missing/python")
    assert call_without_loading("large", os.getpid) == os.getpid()
