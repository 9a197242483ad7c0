"""known_hosts files as OpenSSH reads them."""

import asyncio
import logging
import shutil
import subprocess
from pathlib import Path

import pytest

from plugins.ssh.known_hosts import REVOCATION_LIST_MAGIC_BYTES, KnownKeys, read_known_keys
from plugins.ssh.library import asyncssh
from tests.plugins.support.ssh_server import Network, refusal

KEY, OTHER = (asyncssh.generate_private_key("ssh-ed25519") for _ in range(2))
PUBLIC = KEY.export_public_key().decode().strip()


def known(tmp_path: Path, text: str, host: str = "db1.example", port: int = 22, alias: str = "") -> KnownKeys:
    path = tmp_path / "known_hosts"
    path.write_text(text)
    return read_known_keys([path], host, port, alias)


@pytest.mark.parametrize(
    ("names", "host", "port", "alias", "found"),
    [
        ("db1.example", "db1.example", 22, "", True),
        ("db1.example", "DB1.Example", 22, "", True),
        ("other,db1.example", "db1.example", 22, "", True),
        ("*.example", "db1.example", 22, "", True),
        ("db?.example", "db1.example", 22, "", True),
        ("*.example,!db1.example", "db1.example", 22, "", False),
        ("db1.exampl", "db1.example", 22, "", False),
        ("[db1.example]:2222", "db1.example", 2222, "", True),
        ("[db1.example]:2222", "db1.example", 22, "", False),
        ("[*.example]:2222", "db1.example", 2222, "", True),
        ("db", "db1.example", 2222, "db", True),
        ("[db]:2222", "db1.example", 2222, "db", False),
        ("db1.example", "db1.example", 2222, "db", False),
    ],
)
def test_a_host_is_found_under_its_name_port_or_alias(
    tmp_path: Path, names: str, host: str, port: int, alias: str, found: bool
) -> None:
    assert bool(known(tmp_path, f"{names} {PUBLIC}\n", host, port, alias).keys) is found


def test_a_key_without_the_port_is_accepted_and_another_one_is_not_called_a_changed_key(tmp_path: Path) -> None:
    told = known(tmp_path, f"db1.example {PUBLIC}\n", port=2222)
    assert (told.host_name, told.keys) == ("[db1.example]:2222", ())
    assert told.asyncssh_known_hosts[0] == (KEY.convert_to_public(),)


@pytest.mark.skipif(shutil.which("ssh-keygen") is None, reason="ssh-keygen is not installed")
def test_names_that_ssh_keygen_has_hashed_are_found(tmp_path: Path) -> None:
    path = tmp_path / "known_hosts"
    path.write_text(f"db1.example {PUBLIC}\n[db1.example]:2222 {PUBLIC}\n")
    subprocess.run(["ssh-keygen", "-q", "-H", "-f", str(path)], check=True, capture_output=True)
    assert "db1" not in path.read_text()
    assert read_known_keys([path], "db1.example", 22, "").keys
    assert read_known_keys([path], "db1.example", 2222, "").keys
    assert not read_known_keys([path], "db2.example", 22, "").keys


@pytest.mark.parametrize(
    "damaged",
    [
        "10.0.1.9",
        "db1.example",
        "db1.example ssh-ed25519",
        "db1.example ssh-ed25519 AAAA",
        "|1|x|y ssh-rsa AAAA",
        "@x a b c",
    ],
)
def test_a_damaged_line_is_skipped_and_logged(tmp_path: Path, damaged: str, caplog: pytest.LogCaptureFixture) -> None:
    with caplog.at_level(logging.DEBUG, "plugins.ssh"):
        told = known(tmp_path, f"# comment\n{damaged}\ndb1.example {PUBLIC}\n")
    assert told.keys == (KEY.convert_to_public(),)
    assert f"{tmp_path}/known_hosts line 2 is skipped: " in caplog.text


def test_authorities_and_revoked_keys_keep_their_meaning(tmp_path: Path) -> None:
    other = OTHER.export_public_key().decode().strip()
    told = known(tmp_path, f"@cert-authority *.example {PUBLIC}\n@revoked * {other}\n", port=2222)
    assert (told.keys, told.authorities, told.revoked) == (
        (),
        (KEY.convert_to_public(),),
        (OTHER.convert_to_public(),),
    )


async def test_the_file_of_the_machine_counts_as_well_as_the_users(network: Network) -> None:
    server = await network.server()
    machine = network.folder / "ssh_known_hosts"
    machine.write_text(f"[127.0.0.1]:{server.port} {server.key.export_public_key().decode()}")
    network.alias("db1", server.port, f"GlobalKnownHostsFile {machine}")
    shells = network.shells()
    assert (await shells.on("db1").run(["true"])).status == 0
    public = server.key.export_public_key().decode()
    network.known_hosts.write_text(f"@revoked * {public}")
    assert "db1 presented a revoked host key" in await refusal(network.shells().on("db1"))


async def test_a_trusted_key_is_written_under_the_alias_without_the_port(network: Network) -> None:
    server = await network.server()
    network.alias("db1", server.port, "HostKeyAlias Cluster-DB")
    shells = network.shells()
    await shells.trust(await shells.shown("db1"))
    assert network.known_hosts.read_text().split()[0] == "cluster-db"
    assert (await shells.on("db1").run(["true"])).status == 0


async def test_of_several_host_keys_the_known_one_is_asked_for(network: Network) -> None:
    rsa = asyncssh.generate_private_key("ssh-rsa")
    server = await network.server(further_key=rsa)
    network.know(server, rsa)
    network.alias("db1", server.port)
    assert (await network.shells().on("db1").run(["true"])).status == 0


@pytest.mark.skipif(shutil.which("ssh-keygen") is None, reason="ssh-keygen is not installed")
@pytest.mark.parametrize("binary", [False, True])
async def test_a_key_that_the_configuration_revokes_is_refused(network: Network, binary: bool) -> None:
    server, other = await network.server(), await network.server()
    keys, listed = network.folder / "keys", network.folder / "revoked"
    keys.write_bytes(server.key.export_public_key())
    if binary:
        command = ["ssh-keygen", "-q", "-k", "-f", str(listed), str(keys)]
        await asyncio.to_thread(subprocess.run, command, check=True)
    else:
        listed.write_bytes(b"# retired\n" + keys.read_bytes())
    for name, one in (("db1", server), ("db2", other)):
        network.know(one)
        network.alias(name, one.port, f"RevokedHostKeys {listed}")
    shells = network.shells()
    assert "db1 presented a revoked host key" in await refusal(shells.on("db1"))
    assert (await shells.on("db2").run(["true"])).status == 0
    listed.unlink()
    assert "cannot read RevokedHostKeys" in await refusal(network.shells().on("db2"))


@pytest.mark.skipif(shutil.which("ssh-keygen") is None, reason="ssh-keygen is not installed")
@pytest.mark.parametrize("revoked", ["key in a text", "key", "authority", "certificate", "another certificate"])
async def test_a_certificate_does_not_outweigh_a_revocation(network: Network, revoked: str) -> None:
    authority = asyncssh.generate_private_key("ssh-ed25519")
    server = await network.server(authority=authority)
    authority_file, entries, listed = (network.folder / name for name in ("authority.pub", "entries", "revoked"))
    authority_file.write_bytes(authority.export_public_key())
    entries_by_case = {
        "authority": authority.export_public_key(),
        "certificate": b"id: db1\n",
        "another certificate": b"id: db2\n",
    }
    entries.write_bytes(entries_by_case.get(revoked, server.key.export_public_key()))
    if revoked == "key in a text":
        entries.rename(listed)
    else:
        command = ["ssh-keygen", "-q", "-k", "-f", str(listed), "-s", str(authority_file), str(entries)]
        await asyncio.to_thread(subprocess.run, command, check=True)
    network.known_hosts.write_text(f"@cert-authority [127.0.0.1]:{server.port} {authority_file.read_text()}")
    network.alias("db1", server.port, f"RevokedHostKeys {listed}")
    shell = network.shells().on("db1")
    if revoked == "another certificate":
        assert (await shell.run(["true"])).status == 0
    else:
        assert "db1 presented a revoked host key" in await refusal(shell)
        assert server.logins == []


@pytest.mark.skipif(shutil.which("ssh-keygen") is None, reason="ssh-keygen is not installed")
async def test_a_damaged_binary_list_of_revoked_keys_trusts_no_host(network: Network) -> None:
    server = await network.server()
    network.know(server)
    (network.folder / "revoked").write_bytes(REVOCATION_LIST_MAGIC_BYTES + b"cut off")
    network.alias("db1", server.port, f"RevokedHostKeys {network.folder / 'revoked'}")
    assert "cannot read RevokedHostKeys" in await refusal(network.shells().on("db1"))
