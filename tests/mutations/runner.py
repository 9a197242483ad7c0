"""A pytest plugin that collects the tests once, and runs them for each mutation in a forked process."""
# ruff: noqa: T201 - prints its results

import gc
import multiprocessing
import os
import signal
import time
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor
from contextlib import closing
from dataclasses import dataclass
from functools import partial
from itertools import chain
from multiprocessing.connection import Connection
from pathlib import Path
from typing import Any, Literal

import pytest
from _pytest.runner import runtestprotocol

from tests.mutations.mutants import Mutation, Switchboard

JOBS = int(os.environ.get("JOBS") or os.cpu_count() or 1)
SILENCE_LIMIT_S = 120.0
"""A test without a result after this time is ended. That proves nothing, because the machine may be busy."""
ENDLESS_FACTOR, ENDLESS_MINIMUM_S = 10, 2.0
"""A test counts as endless after this multiple of its usual CPU time, which waiting for a processor does not use."""
RELATED_TIME_FACTOR = 20
"""A test file in the folder for the mutated module gets this multiple of the time of another file."""


@dataclass(frozen=True)
class Trial:
    """One execution of one test."""

    test: int
    outcome: Literal["passed", "failed", "endless", "no result"]
    cpu_s: float = 0.0
    effective: frozenset[str] = frozenset()
    """The mutations that would change a value in this test."""


class MutationRunner:
    """Replaces pytest's loop over the tests."""

    def __init__(self, switchboard: Switchboard, mutations: Sequence[Mutation], budget_s: float) -> None:
        self.caught: set[Mutation] = set()
        self.surveyed: Sequence[Mutation] = ()
        """These are listed if they affect no test."""
        self.baseline: dict[int, Trial] = {}
        """The tests that pass without a mutation."""
        self._switchboard = switchboard
        self._mutations = mutations
        self._budget_s = budget_s
        self._tests: list[pytest.Item] = []

    def pytest_runtestloop(self, session: pytest.Session) -> bool:
        if session.testsfailed:
            raise session.Interrupted("some tests could not be collected")
        self._tests = session.items
        session.config._tmp_path_factory.getbasetemp()  # otherwise each process would empty it
        gc.freeze()  # forks would copy every page that the collector visits
        self._measure_baseline()
        effective = set().union(*(trial.effective for trial in self.baseline.values()))
        for mutation in self.surveyed:
            if mutation.key not in effective:
                print("untested", mutation.key, mutation.description, flush=True)
        verdicts = _map_in_forks(self._judge, self._mutations)
        for mutation, (caught, evidence) in zip(self._mutations, verdicts, strict=True):
            if caught:
                self.caught.add(mutation)
            print("caught  " if caught else "SURVIVED", mutation.key, mutation.description, f"({evidence})", flush=True)
        return True

    def _measure_baseline(self) -> None:
        shares = [range(first, len(self._tests), JOBS) for first in range(JOBS)]
        for trial in chain.from_iterable(_map_in_forks(lambda share: list(self._run(share)), shares)):
            if trial.outcome == "passed":
                self.baseline[trial.test] = trial
            else:
                print(f"not used, {trial.outcome} without a mutation: {self._tests[trial.test].nodeid}", flush=True)
        cpu_s = sum(trial.cpu_s for trial in self.baseline.values())
        print(f"{len(self.baseline)} tests pass without a mutation, in {cpu_s:.0f} s of CPU time", flush=True)

    def _judge(self, mutation: Mutation) -> tuple[bool, str]:
        tests = self._choose_tests(mutation)
        passed, used_s = 0, 0.0
        with closing(self._run(tests, mutation.key)) as trials:
            for trial in trials:
                if trial.outcome == "endless" or (trial.outcome == "failed" and self._confirm(trial.test, mutation)):
                    return True, f"{trial.outcome}: {self._tests[trial.test].nodeid}"
                passed += trial.outcome == "passed"
                used_s += trial.cpu_s
                if used_s > self._budget_s or trial.outcome == "no result":
                    break
        return False, f"{passed} of {len(tests)} affected tests passed"

    def _choose_tests(self, mutation: Mutation) -> list[int]:
        """The tests in which it changes a value, which alone can notice it. The files share the time, so that the
        budget reaches each subject; in each file, the fastest test comes first.
        """
        used_s: defaultdict[Path, float] = defaultdict(float)
        rank_by_test: dict[int, float] = {}
        for trial in sorted(self.baseline.values(), key=lambda trial: trial.cpu_s):
            if mutation.key in trial.effective:
                path = self._tests[trial.test].path
                used_s[path] += trial.cpu_s
                is_related = path.parent.name == Path(mutation.path).parent.name
                rank_by_test[trial.test] = used_s[path] / (RELATED_TIME_FACTOR if is_related else 1)
        return sorted(rank_by_test, key=rank_by_test.__getitem__)

    def _confirm(self, test: int, mutation: Mutation) -> bool:
        """To rule out load and chance, the test must pass without the mutation now, and then fail with it again."""
        trials = (*self._run([test]), *self._run([test], mutation.key))
        return [trial.outcome for trial in trials] == ["passed", "failed"]

    def _run(self, tests: Sequence[int], key: str = "") -> Iterator[Trial]:
        """The result of each test; after one that did not pass, a new process continues."""
        remaining = list(tests)
        while remaining:
            receiver, sender = multiprocessing.Pipe(duplex=False)
            process = multiprocessing.get_context("fork").Process(target=self._work, args=(remaining, key, sender))
            with sender:
                process.start()
            try:
                while remaining:
                    trial = _receive(receiver, process, remaining.pop(0))
                    yield trial
                    if trial.outcome != "passed":
                        break
            finally:
                process.kill()
                process.join()
                receiver.close()

    def _work(self, tests: list[int], key: str, sender: Connection) -> None:
        self._switchboard.active = key
        for test, following in zip(tests, [*(self._tests[test] for test in tests[1:]), None], strict=True):
            if key:  # the signal ends the process
                signal.setitimer(signal.ITIMER_VIRTUAL, ENDLESS_MINIMUM_S + ENDLESS_FACTOR * self.baseline[test].cpu_s)
            self._switchboard.effective = set()
            started_s = time.process_time()
            failed = any(report.failed for report in runtestprotocol(self._tests[test], log=False, nextitem=following))
            cpu_s = time.process_time() - started_s
            sender.send(Trial(test, "failed" if failed else "passed", cpu_s, frozenset(self._switchboard.effective)))
            if failed:
                break
        os._exit(0)


_jobs: list[Callable[[], Any]] = []
"""Inherited by forked workers, because collected tests cannot be pickled."""


def _map_in_forks(function: Callable[[Any], Any], items: Iterable[Any]) -> Iterator[Any]:
    _jobs[:] = [partial(function, item) for item in items]
    with ProcessPoolExecutor(JOBS, multiprocessing.get_context("fork")) as workers:
        yield from workers.map(_run_job, range(len(_jobs)))


def _run_job(number: int) -> Any:
    return _jobs[number]()


def _receive(receiver: Connection, process: multiprocessing.Process, test: int) -> Trial:
    try:
        return receiver.recv() if receiver.poll(SILENCE_LIMIT_S) else Trial(test, "no result")
    except EOFError:
        process.join()
        return Trial(test, "endless" if process.exitcode == -signal.SIGVTALRM else "no result")
