"""The Linux kernels on which a version of MongoDB runs.

1. On Linux 6.19 to 7.0.13, MongoDB 8.0 and newer crash in their memory allocator, or refuse to start.
2. Some releases after 8.0.20 also refuse every later kernel. It is unknown which release ends that.
3. A mongod that runs on such a kernel now has another allocator or a workaround, so a similar kernel suits it too.

Source: MongoDB's production notes, "Platform Support", and its tickets SERVER-121912 and SERVER-125742.
"""

import re

from console import api

FIRST_AFFECTED_VERSION = (8, 0)
LAST_VERSION_WITHOUT_CHECK = (8, 0, 20)
FIRST_BROKEN_KERNEL = (6, 19)
FIRST_REPAIRED_KERNEL = (7, 0, 14)
NUMBERS_PATTERN = re.compile(r"[0-9]{1,4}(\.[0-9]{1,4}){1,2}")


def verify_kernel(version: str, kernel: str, working_kernel: str = "") -> api.Verification:
    """Check that a version of MongoDB runs on a kernel.

    `working_kernel` is one on which this mongod is known to run.
    """
    release, linux, working = map(_parse_numbers, (version, kernel, working_kernel))
    if release and release < FIRST_AFFECTED_VERSION:
        return api.Verification(True, f"MongoDB {version} suits every kernel")
    if not linux:
        return api.Verification(None, "its kernel is unknown")
    passed = api.Verification(True, f"kernel {kernel} suits MongoDB")
    if linux < FIRST_BROKEN_KERNEL or _is_broken(working) or min(linux, working) >= FIRST_REPAIRED_KERNEL:
        return passed
    if not release:
        return api.Verification(None, f"the version of MongoDB is unknown, and not all run on kernel {kernel}")
    if _is_broken(linux):
        detail = f"MongoDB {version} stops or crashes on kernel {kernel}"
        return api.Verification(False, detail, "replace that kernel with one before 6.19, or with 7.0.14 or newer")
    if (*FIRST_AFFECTED_VERSION, 0) <= release <= LAST_VERSION_WITHOUT_CHECK:
        return passed
    detail = f"some releases of MongoDB from 2026 refuse kernel {kernel}"
    return api.Verification(None, detail, f"try MongoDB {version} with that kernel on a spare host first")


def _is_broken(kernel: tuple[int, ...]) -> bool:
    return FIRST_BROKEN_KERNEL <= kernel < FIRST_REPAIRED_KERNEL


def _parse_numbers(text: str) -> tuple[int, ...]:
    """Return the numbers at the beginning of `8.0` or `7.0.0-14-generic`; none for any other text."""
    match = NUMBERS_PATTERN.match(text)
    return tuple(map(int, match[0].split("."))) if match else ()
