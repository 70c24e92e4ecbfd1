from advisor.simulator.queueing.outcome import (
    Failure,
    ReconcileError,
    ReconcileOutcome,
    TerminalError,
    is_terminal,
    make_error_outcome,
)
from tests.simulator.queueing.rigs import ERROR


class TestErrors:
    def test_reconcile_error_is_retriable(self) -> None:
        assert make_error_outcome(ReconcileError("x")) == ERROR

    def test_unexpected_exception_is_a_panic(self) -> None:
        assert make_error_outcome(KeyError("x")).failure is Failure.PANIC
        joined = ExceptionGroup("both", [ReconcileError("x"), KeyError("y")])
        assert make_error_outcome(joined).failure is Failure.PANIC

    def test_group_of_reconcile_errors_is_retriable(self) -> None:
        joined = ExceptionGroup("both", [ReconcileError("x"), ExceptionGroup("inner", [ReconcileError("y")])])
        assert make_error_outcome(joined) == ReconcileOutcome(failure=Failure.RETRIABLE)

    def test_terminal_error_is_found_in_cause_chain(self) -> None:
        error = ReconcileError("outer")
        error.__cause__ = RuntimeError("middle")
        error.__cause__.__cause__ = TerminalError("inner")
        assert is_terminal(error)
        assert make_error_outcome(error) == ReconcileOutcome(failure=Failure.TERMINAL)

    def test_terminal_error_is_found_in_exception_group(self) -> None:
        wrapped = ReconcileError("y")
        wrapped.__cause__ = ExceptionGroup("more", [TerminalError("z")])
        assert is_terminal(ExceptionGroup("all", [ReconcileError("x"), wrapped]))

    def test_error_raised_while_handling_a_terminal_one_is_not_terminal(self) -> None:
        error = ReconcileError("new")
        error.__context__ = TerminalError("handled")
        assert not is_terminal(error)

    def test_circular_cause_chain_is_not_terminal(self) -> None:
        one, two = ReconcileError("1"), ReconcileError("2")
        one.__cause__, two.__cause__ = two, one
        assert not is_terminal(one)
