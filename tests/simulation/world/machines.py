"""Machines, the processes on them, and the roles that these play."""

from dataclasses import dataclass, field
from math import inf
from typing import Literal

from tests.simulation.world.site import Role

TICK_S = 0.5
START_S = 1.5
RECOVERY_S = 70.0
OLD_VERSION = 1
NEW_VERSION = 2
Answer = Literal["answer", "refusal", "silence"]


@dataclass(eq=False)
class Machine:
    name: str
    ip: str
    is_on: bool = True
    boot_count: int = 1
    is_cut_off: bool = False
    """Only the console's packets are lost."""
    loses_answers: bool = False
    refuses_sudo: bool = False
    has_refused_command: bool = False

    @property
    def answers_console(self) -> bool:
        return self.is_on and not self.is_cut_off


@dataclass(eq=False)
class Process:
    """A unit that starts at boot, and is not restarted after a crash."""

    unit: str
    machine: Machine
    is_running: bool = True
    id: int = 100
    uptime_s: float = 86400.0
    start_left_s: float = 0.0
    """Its port is closed until this has passed."""
    is_hanging: bool = False
    needs_recovery: bool = False
    """Each start takes long, until one has been completed."""
    has_broken_file: bool = False
    """Its own test rejects the file, and it does not start with it."""
    has_harmful_file: bool = False
    """Its own test accepts the file, but clients cannot connect once it is loaded."""
    has_loaded_harmful_file: bool = False
    file_changed_s: float = -inf
    """When that file was last written or corrected."""
    has_damaged_data: bool = False
    has_failed_last_start: bool = False
    certificate_number: int = 0
    loaded_certificate_number: int = 0

    @property
    def answer(self) -> Answer:
        """What a new connection gets."""
        if not self.machine.is_on or self.is_hanging:
            return "silence"
        return "answer" if self.is_running and self.start_left_s <= 0 else "refusal"

    def stop(self) -> None:
        self.is_running = False
        self.is_hanging = False

    def start(self) -> None:
        if self.is_running or self.has_broken_file or not self.machine.is_on:
            return
        self.is_running = True
        self.start_left_s = RECOVERY_S if self.needs_recovery else START_S
        self.load_files()

    def load_files(self) -> None:
        self.id += 1
        self.uptime_s = 0.0
        self.has_loaded_harmful_file = self.has_harmful_file
        self.loaded_certificate_number = self.certificate_number

    def tick(self) -> None:
        self.uptime_s += TICK_S
        if self.is_running and self.start_left_s > 0:
            self.start_left_s -= TICK_S
            if self.start_left_s <= 0:
                self.needs_recovery = False
                self.is_running = not self.has_damaged_data
                self.has_failed_last_start = self.has_damaged_data


@dataclass
class AccessLog:
    """What a web server has answered, without the console's own requests."""

    request_count: int = 0
    passed_check_count: int = 0
    failed_check_count: int = 0


@dataclass(eq=False)
class Node:
    name: str
    role: Role
    address: str
    process: Process
    fails_requests: bool = False
    """Although it passes its health check."""
    failure_status: int = 500
    """What it answers then."""
    failing_s: float = 0.0
    """For how long clients have been getting these errors."""
    failure_count: int = 0
    """Of requests in a row."""
    absence_count: int = 0
    """The ticks in which it has had no clients."""
    version: int = OLD_VERSION
    """Of the application."""
    log: AccessLog = field(default_factory=AccessLog)

    @property
    def machine(self) -> Machine:
        return self.process.machine

    @property
    def is_up(self) -> bool:
        return self.process.answer == "answer"

    @property
    def answer_to_console(self) -> Answer:
        return "silence" if self.machine.is_cut_off else self.process.answer
