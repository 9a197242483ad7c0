"""The names of kernels are ordered as the real rpm and dpkg order their packages."""

import shutil
import subprocess
from itertools import combinations

import pytest

from plugins.linux.reboot import choose_next_kernel

RPM_KERNELS = {
    "RHEL 8": ("4.18.0-553.el8_10", "4.18.0-553.5.1.el8_10", "4.18.0-553.16.1.el8_10", "4.18.0-513.24.1.el8_9"),
    "RHEL 9": ("5.14.0-503.el9", "5.14.0-503.11.1.el9_5", "5.14.0-70.13.1.el9_0", "5.14.0-570.12.1.el9_6"),
    "RHEL 10": ("6.12.0-55.el10", "6.12.0-55.9.1.el10_0", "6.12.0-124.8.1.el10_1"),
    "Oracle": ("4.18.0-553.el8_10", "4.18.0-553.16.1.0.1.el8_10", "4.18.0-553.16.1.el8_10"),
    "Oracle UEK": ("5.15.0-206.153.7.el8uek", "5.15.0-206.153.7.1.el8uek", "5.4.17-2136.334.6.el8uek"),
    "SUSE": ("5.14.21-150500.53", "5.14.21-150500.55.7", "5.14.21-150500.55.65", "6.4.0-150600.21"),
}
DEBIAN_VERSION_BY_KERNEL = {
    "6.1.0-9": "6.1.27-1",
    "6.1.0-37": "6.1.140-1",
    "6.12.38+deb12": "6.12.38-1~bpo12+1",
    "6.12.38+deb13": "6.12.38-1",
    "6.12.9+bpo": "6.12.9-1~bpo12+1",
    "6.12.74+deb13": "6.12.74-1",
    "6.12.74+deb13+1": "6.12.74-2",
}


def assert_is_chosen(newer: str, older: str) -> None:
    for running in (newer, older):
        assert choose_next_kernel(running, [newer, older]) == choose_next_kernel(running, [older, newer]) == newer


@pytest.mark.skipif(not shutil.which("rpm"), reason="needs rpm")
@pytest.mark.parametrize("system", RPM_KERNELS)
def test_as_rpm_does(system: str) -> None:
    suffix = "-default" if system == "SUSE" else ".x86_64"
    for one, other in combinations(RPM_KERNELS[system], 2):
        answer = subprocess.check_output(["rpm", "--eval", f'%[v"{one}" > v"{other}"]'], text=True)
        newer, older = (one, other) if int(answer) else (other, one)
        assert_is_chosen(newer + suffix, older + suffix)


@pytest.mark.skipif(not shutil.which("dpkg"), reason="needs dpkg")
@pytest.mark.parametrize("flavour", ["-amd64", "-cloud-amd64"])
def test_as_dpkg_does(flavour: str) -> None:
    for (one, version), (other, other_version) in combinations(DEBIAN_VERSION_BY_KERNEL.items(), 2):
        is_older = subprocess.call(["dpkg", "--compare-versions", version, "gt", other_version])
        newer, older = (other, one) if is_older else (one, other)
        assert_is_chosen(newer + flavour, older + flavour)


def test_a_kernel_of_another_family_is_not_the_next_one() -> None:
    compatible = "4.18.0-553.16.1.el8_10.x86_64"
    unbreakable = "5.15.0-206.153.7.el8uek.x86_64"
    installed = [compatible, f"{compatible}+debug", unbreakable]
    assert choose_next_kernel("4.18.0-553.el8_10.x86_64", installed) == compatible
    assert choose_next_kernel(unbreakable, installed) == unbreakable
