"""Writes a first cluster file, and the files that it refers to."""

import os
import signal
import stat
from dataclasses import replace
from pathlib import Path

import click

from console.base.system.files import find_unwritable_reason, write_atomically
from console.cli.common.echo import echo
from console.cli.common.settings import UsageError, get_settings
from console.cli.setup.dialogue import handle_interrupts
from console.cli.setup.secret_storage import store_secrets
from console.config.clusterfile import MAX_FILE_BYTES, ClusterFile
from console.config.init_template import InitTemplate
from console.config.init_text import render_template
from console.config.locations import get_system_config_dir
from console.ports.protocols.survey import SURVEY_PLUGIN, SurveysReplicaSet

PRIVATE_UMASK = 0o077
SITE_UMASK = 0o002
SITE_FILE_MODE = 0o664


def get_default_path(name: str) -> Path:
    return get_settings().config_dir / "clusters" / f"{name.replace('/', '-')}.toml"


def get_ca_path(cluster_file: Path) -> Path:
    return cluster_file.with_name(f"{cluster_file.stem}-ca.pem")


def write_cluster_file(path: Path, template: InitTemplate, *, force: bool, asks: bool) -> None:
    """Write the cluster file with its secrets and certificates. Raises UsageError or ClusterFileError."""
    text = render_template(template)
    if len(text.encode()) > MAX_FILE_BYTES:
        limit = f"{MAX_FILE_BYTES // 1024} KiB, the limit of a cluster file"
        raise UsageError(f"The servers need more than {limit}: write one for each part of the load balancers")
    ClusterFile.decode(text, path, get_settings().plugins)
    authorities = {get_ca_path(path): template.authorities} if template.uses_authorities else {}
    if template.replica_set and template.replica_set[1].authorities:
        plugin, replica_set = template.replica_set
        ca_path = path.absolute().with_name(f"{path.stem}-members-ca.pem")
        authorities[ca_path] = replica_set.authorities
        reader: SurveysReplicaSet = get_settings().plugins.load(SURVEY_PLUGIN, "address")()
        template = replace(template, replica_set=(plugin, reader.with_ca_file(replica_set, str(ca_path))))
    for file in (path, *(file for file, text in authorities.items() if _has_other_text(file, text))):
        if file.exists() and not force and not (asks and click.confirm(f"{file} exists; replace it", err=True)):
            raise UsageError(f"{file} exists; give --force to replace it, or --out with another file")
    with handle_interrupts(signal.SIG_IGN):  # the files belong together
        references = store_secrets(template, get_settings().config_dir / "secrets", path.stem)
        for file, text in authorities.items():
            _write(file, text)
            echo(f"wrote {file}: the certificate of the CA", err=True)
        _write(path, render_template(replace(template, reference_by_secret=references)))


def _has_other_text(path: Path, text: str) -> bool:
    try:
        return path.read_bytes() != text.encode()
    except OSError:
        return False


def _write(path: Path, text: str) -> None:
    """Write a file that only its owner can read, unless it is in the directory of the site. Raises UsageError."""
    is_for_site = path.resolve().is_relative_to(get_system_config_dir().resolve())
    previous_umask = os.umask(SITE_UMASK if is_for_site else PRIVATE_UMASK)
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        if not path.exists() or not find_unwritable_reason(path):
            write_atomically(path.resolve(), text, keep_permissions=path.exists())
        else:  # such as /dev/stdout, which cannot be replaced
            path.write_text(text, encoding="utf-8")
        if is_for_site and not path.stat().st_mode & stat.S_IRGRP:
            path.chmod(SITE_FILE_MODE)
    except OSError as error:
        raise UsageError(f"Cannot write {path}: {error.strerror}") from None
    finally:
        os.umask(previous_umask)
