"""Words for how a process ended. The numbers are those of Linux, whatever system the console runs on."""

SIGNAL_NAMES = {
    **{1: "HUP", 2: "INT", 3: "QUIT", 4: "ILL", 5: "TRAP", 6: "ABRT", 7: "BUS", 8: "FPE", 9: "KILL", 10: "USR1"},
    **{11: "SEGV", 12: "USR2", 13: "PIPE", 14: "ALRM", 15: "TERM", 24: "XCPU", 25: "XFSZ", 31: "SYS"},
}
CRASH_SIGNALS = ("ILL", "TRAP", "ABRT", "BUS", "FPE", "SEGV", "XFSZ", "SYS")
"""The signals that a process causes itself."""
SIGNAL_STATUS_BASE = 128
"""A shell or a container engine reports a signal as this exit status plus its number."""
SYSTEMD_STATUSES = {
    200: "cannot enter its directory (200/CHDIR)",
    203: "cannot run its program (203/EXEC)",
    205: "cannot set its limits (205/LIMITS)",
    209: "cannot open its output (209/STDOUT)",
    216: "cannot change to its group (216/GROUP)",
    217: "cannot change to its user (217/USER)",
    226: "cannot set up its mounts (226/NAMESPACE)",
    233: "cannot create its directory (233/RUNTIME_DIRECTORY)",
    238: "cannot create its directory (238/STATE_DIRECTORY)",
    240: "cannot create its directory (240/LOGS_DIRECTORY)",
    243: "cannot load its credentials (243/CREDENTIALS)",
}
OUT_OF_MEMORY_TEXT = "was killed: out of memory"


def describe_exit(code: str, status: int) -> str:
    """Return words such as `exited with status 1`. `code` is `exited`, `killed` or `dumped`."""
    signal = _find_signal(code, status)
    if code == "exited":
        return f"exited with status {status}" + (f" (SIG{signal})" if signal else "")
    verb = "crashed with" if signal in CRASH_SIGNALS else "was killed by"
    name = f"SIG{signal}" if signal else f"signal {status}"
    return f"{verb} {name}" + (" (core dumped)" if code == "dumped" else "")


def is_own_failure(code: str, status: int) -> bool:
    if signal := _find_signal(code, status):
        return signal in CRASH_SIGNALS
    return code == "exited" and status != 0


def _find_signal(code: str, status: int) -> str | None:
    return SIGNAL_NAMES.get(status - SIGNAL_STATUS_BASE if code == "exited" else status)
