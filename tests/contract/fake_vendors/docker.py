"""docker or podman, replayed from their command line references: `inspect`, `start`, `stop`, `exec` and `update`."""

import json

from console.ports.protocols import Completed
from tests.contract.fake_vendors.host import GIB, ReplayHost, said

NAME = "app1"
GROUP = "/system.slice/docker-4c01db0b339c.scope"
FILES = f"/sys/fs/cgroup{GROUP}"
PID = 4711


class Docker(ReplayHost):
    """A host with one container of docker, or of podman in the given version."""

    def __init__(self, podman: str = "") -> None:
        self.status, self.exit_code, self.killed = "running", 0, False
        self.podman = podman
        self.limits: dict[str, int] = {}
        """Limits in HostConfig; 0 means no limit."""
        self.stop_timeout_s: int | None = None
        """Its own `--stop-timeout`."""
        self.labels: dict[str, str] = {}
        self.image = "app"
        self.command = ["app"]
        self.exec_result = said()
        super().__init__({"podman" if podman else "docker": self._docker})

    def _docker(self, arguments: list[str]) -> Completed:
        if arguments == ["--version"]:
            return said(f"podman version {self.podman}\n")
        if arguments[:2] == ["exec", NAME]:
            return self.exec_result
        if arguments[-1] != NAME:
            return said(status=1, stderr=f"Error response from daemon: No such container: {arguments[-1]}")
        match arguments:
            case ["inspect", "--type", "container", "--format", "{{json .}}", _]:
                self._apply()
                return said(json.dumps(self._document()) + "\n")
            case ["start", _] if self.status == "restarting":
                pass  # the daemon counts it as running
            case ["start", _]:
                self.status, self.exit_code, self.killed = "running", 0, False
            case ["stop", *_]:
                self.status = "exited"
            case ["update", *options, _]:
                if problem := self._update(dict(zip(options[::2], options[1::2], strict=True))):
                    return said(status=1, stderr=f"Error response from daemon: {problem}")
            case _:
                return said(status=125, stderr=f"unknown command: docker {arguments[0]}")
        return said(f"{NAME}\n")

    def _update(self, options: dict[str, str]) -> str:
        """Check and store the values like the daemon."""
        now = self.limits
        memory, both = int(options.get("--memory", 0)), int(options.get("--memory-swap", 0))
        if memory > now.get("MemorySwap", 0) and not both:
            return "Memory limit should be smaller than already set memoryswap limit, update the memoryswap first"
        if 0 < both < memory:
            return "Minimum memoryswap limit should be larger than memory limit, see usage"
        if "--cpus" in options and not self.podman and (now.get("CpuQuota") or now.get("CpuPeriod")):
            return "Conflicting options: Nano CPUs cannot be updated as CPU Quota has already been set"
        if "--cpu-quota" in options and now.get("NanoCpus"):
            return "Conflicting options: CPU Quota cannot be updated as NanoCPUs has already been set"
        asked = {"Memory": memory, "MemorySwap": both, "CpuQuota": int(options.get("--cpu-quota", 0))}
        asked["PidsLimit"] = int(options.get("--pids-limit", 0))
        cpus = float(options.get("--cpus", 0))
        asked |= {"CpuQuota": int(cpus * 1e5)} if cpus and self.podman else {"NanoCpus": int(cpus * 1e9)}
        if self.podman and self.podman < "5.4":
            now.clear()
        now |= {name: value for name, value in asked.items() if value}
        return ""

    def _document(self) -> dict[str, object]:
        running = self.status == "running"
        return {
            "Id": "4c01db0b339c",
            "Name": f"/{NAME}",
            "Path": self.command[0],
            "Args": self.command[1:],
            "RestartCount": int(self.status in ("restarting", "initialized")),
            "State": {
                "Status": self.status,
                "Running": running,
                "OOMKilled": self.killed,
                "Pid": PID if running else 0,
                "ExitCode": self.exit_code,
                "Error": "",
            },
            "Config": {"Image": self.image, "StopTimeout": self.stop_timeout_s, "Labels": self.labels},
            "HostConfig": {"Memory": 0, "MemorySwap": 0, "NanoCpus": 0, "CpuPeriod": 0, "CpuQuota": 0, **self.limits},
        }

    def _apply(self) -> None:
        memory_bytes = self.limits.get("Memory", 0)
        self.files[f"/proc/{PID}/cgroup"] = f"0::{GROUP}\n"
        self.files[f"{FILES}/memory.max"] = f"{memory_bytes}\n" if 0 < memory_bytes < 2**62 else "max\n"
        self.files[f"{FILES}/memory.current"] = f"{GIB}\n"
        quota = self.limits.get("CpuQuota") or self.limits.get("NanoCpus", 0) // 10_000
        self.files[f"{FILES}/cpu.max"] = f"{quota} 100000\n" if quota > 0 else "max 100000\n"
