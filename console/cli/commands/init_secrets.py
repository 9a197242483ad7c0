"""Stores the tokens of health checks outside the cluster file that `init` writes."""

import os
import re
from itertools import count
from pathlib import Path

from console.cli.common.echo import echo

VARIABLE = re.compile(r"\$\{?(\w+)\}?")


def store_token(token: str, number: int, folder: Path, cluster: str) -> dict[str, str]:
    """The reference to a token: a file that only its owner can read, or else an environment variable."""
    if variable := VARIABLE.fullmatch(token):
        name, reason = variable[1], "the load balancer reads it from its environment"
    else:
        try:
            path = _write(token.encode(), folder, cluster)
        except OSError as error:
            name, reason = f"WK_HEALTH_TOKEN_{number}", f"cannot write to {folder}: {error.strerror}"
        else:
            echo(f"wrote {path}: the token of the health check", err=True)
            return {"file": str(path)}
    echo(f"to do: export {name} with the token of the health check ({reason})", err=True)
    return {"env": name}


def _write(token: bytes, folder: Path, cluster: str) -> Path:
    """A file with another token is kept: another cluster file may refer to it. Raises OSError."""
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    paths = (folder / f"{cluster}-health-{number}.token" for number in count(1))
    path = next(path for path in paths if not path.exists() or path.read_bytes() == token)
    if not path.exists():
        with os.fdopen(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as file:
            file.write(token)
    return path
