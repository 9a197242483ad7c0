"""The mask for private keys, with each awk of this machine."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

from console.ports.key_masking import KEY_MASK, add_key_masking

BEGIN = "-----BEGIN RSA PRIVATE KEY-----"
END = "-----END RSA PRIVATE KEY-----"
AWK_PROGRAMS = [path for name in ("awk", "gawk", "busybox") if (path := shutil.which(name))]


@pytest.mark.parametrize("awk", AWK_PROGRAMS)
@pytest.mark.parametrize(
    "text",
    [
        f'key "data:{BEGIN}\n<MIIE+a/b>\n<c0==>\n{END}\n";\nserver a;\n',
        f"key 'data:{BEGIN}<\\nMIIE\\nc0==\\n>{END}'; server a; key \"{BEGIN}< MIIE >{END}\";",
        f"{BEGIN}<\r>\n  <MIIE\r>\n  <c0==>{END}\r\n",
        f"# {BEGIN}\n# <MIIE>\n# {END}\n",
        f"{BEGIN}\n<Proc-Type: 4,ENCRYPTED>\n<DEK-Info: AES-128-CBC,0A>\n\n<MIIE>\n{END}",
        f"/a.conf:1:{BEGIN}\n/a.conf:2:<MIIE>\n/a.conf:3:{END}\n",
        f'[emerg] cannot load "data:{BEGIN}\n<MIIE>": failed\n',
        'key "data:MI<IE>\n<c0==>";\n',
        f"# begins with {BEGIN}\nupstream app {{\n  server a;\n}}\n",
        "add_header Content-Security-Policy \"img-src data: 'self'\"; # Büro 100%s\n\n",
        "-----BEGIN CERTIFICATE-----\nMIIE\n-----END CERTIFICATE-----\n",
        "",
    ],
)
def test_only_the_bytes_of_a_key_change(text: str, awk: str, tmp_path: Path) -> None:
    """The bytes between `<` and `>` are to be masked."""
    parts = text.replace(">", "<").split("<")
    masked = "".join(KEY_MASK * len(part) if index % 2 else part for index, part in enumerate(parts)).encode()
    (tmp_path / "awk").symlink_to(awk)
    argv = add_key_masking(["sh", "-c", 'cat; printf %s "$0" >&2; exit 7', "".join(parts)])
    variables = {"PATH": f"{tmp_path}:{os.environ['PATH']}"}
    result = subprocess.run(argv, input="".join(parts).encode(), capture_output=True, env=variables, check=False)
    assert (result.returncode, result.stdout, result.stderr) == (7, masked, masked)


def test_the_separators_of_grep_are_kept() -> None:
    assert subprocess.check_output(add_key_masking(["cat"]), input=b"/a.conf\0user a;\n") == b"/a.conf\0user a;\n"


def test_nothing_runs_without_awk(tmp_path: Path) -> None:
    (tmp_path / "sh").symlink_to("/bin/sh")
    argv = add_key_masking(["echo", "ran"])
    result = subprocess.run(argv, capture_output=True, text=True, env={"PATH": str(tmp_path)}, check=False)
    assert (result.returncode, result.stdout, "install it" in result.stderr) == (126, "", True)
