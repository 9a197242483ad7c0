"""A fact about a host is one command with its parser. This module has the base class, and the basic facts."""

import re
from collections.abc import Sequence
from typing import ClassVar, Protocol

from console.api import Completed, Immutable, Refused, ShellError, parse_digits

LASTING_MAX_AGE_S = 600.0
"""The maximum age of a fact that changes only with a new login or a new package."""
SYSTEM_PATH = 'PATH="$PATH:/usr/sbin:/sbin"'
KIB = 1024


class ReadError(Refused, ShellError):
    """A value could not be read; the message has the reason. Ports that may raise either base can let it pass."""


class Fact[ValueT](Immutable):
    """Something to know about a host: a command that changes nothing, and the parser of its output.

    The fields of a subclass are the arguments of its command.
    """

    needs_root: ClassVar[bool] = False
    """Whether it is read with sudo, where the cluster file allows that."""
    max_age_s: ClassVar[float] = 0.0
    """How long its value stays valid. With 0, each answer is newer than its question, as checks and proofs need it."""
    may_fail: ClassVar[bool] = False
    """Whether its parser also gets the result of a command that has failed."""

    def make_argv(self) -> Sequence[str]:
        raise NotImplementedError

    def parse(self, result: Completed) -> ValueT:
        """Return the value in the output. Raises one of `MALFORMED` if that is unexpected: the fact is then unknown."""
        raise NotImplementedError


class AsksSudo(Protocol):
    """One host whose sudo can be asked what it allows."""

    async def ask_sudo(self, options: Sequence[str], max_age_s: float, depends_on: str = "") -> Completed:
        """The answer of sudo itself to options that run no command."""


class FactReader(AsksSudo, Protocol):
    """One host whose facts can be read. Its methods raise ReadError."""

    async def read_fact[ValueT](self, fact: Fact[ValueT]) -> ValueT: ...


class LoginName(Fact[str]):
    """The user that commands run as."""

    max_age_s = LASTING_MAX_AGE_S

    def make_argv(self) -> Sequence[str]:
        return "id", "-un"

    def parse(self, result: Completed) -> str:
        [name] = result.stdout.strip().splitlines()
        return name


class HostName(Fact[str]):
    """The name that the host has for itself."""

    def make_argv(self) -> Sequence[str]:
        return "uname", "-n"

    def parse(self, result: Completed) -> str:
        [name] = result.stdout.split()
        return name


class TotalMemory(Fact[int]):
    """The memory of the host, in bytes."""

    def make_argv(self) -> Sequence[str]:
        return "cat", "/proc/meminfo"

    def parse(self, result: Completed) -> int:
        return KIB * _parse_number("".join(re.findall(r"^MemTotal:\s+(\S+)", result.stdout, re.MULTILINE)[:1]))


class CpuCount(Fact[int]):
    """All CPUs of the host, also those that this user may not use."""

    def make_argv(self) -> Sequence[str]:
        return "nproc", "--all"

    def parse(self, result: Completed) -> int:
        return _parse_number(result.stdout.strip())


class Uptime(Fact[float]):
    """The time since the host has started, in seconds."""

    def make_argv(self) -> Sequence[str]:
        return "cat", "/proc/uptime"

    def parse(self, result: Completed) -> float:
        return float(result.stdout.partition(" ")[0])


class InterfaceAddress(Immutable):
    """One IP address of a host."""

    interface: str
    ip: str
    attributes: str
    """The rest of its line, such as `/24 scope global secondary eth0`."""


class InterfaceAddresses(Fact[list[InterfaceAddress]]):
    """The addresses that the host has now. It has at least that of its loopback interface."""

    def make_argv(self) -> Sequence[str]:
        return "sh", "-c", f"{SYSTEM_PATH}; exec ip -o address show"

    def parse(self, result: Completed) -> list[InterfaceAddress]:
        rows = re.findall(r"^\d+: (\S+)\s+inet6? ([^\s/]+)(.*)", result.stdout, re.MULTILINE)
        if not rows:
            raise ValueError("no address is listed")
        return [InterfaceAddress(*row) for row in rows]


def _parse_number(text: str) -> int:
    if (number := parse_digits(text)) is None:
        raise ValueError(f"expected a number, got {text!r}")
    return number
