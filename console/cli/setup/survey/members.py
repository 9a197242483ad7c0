"""The third tier: the members in the application's connection string, then the set as it reports itself."""

import asyncio
import dataclasses
from collections.abc import Mapping, Sequence
from contextlib import nullcontext
from functools import partial

from msgspec.structs import replace

from console.base.system.files import expand_home
from console.base.values.address import is_loopback, join_address
from console.base.values.text import clean, join_names
from console.cli.common.blocking import run_blocking
from console.cli.common.settings import UsageError, get_settings
from console.cli.setup.certificates import extract_certificates
from console.cli.setup.connections import can_connect
from console.cli.setup.dialogue import Answers, ask_until_valid, say, split_names
from console.cli.setup.survey.database_login import DatabaseLogin
from console.cli.setup.survey.forwarding import offer_relay
from console.cli.setup.survey.host import THIS_MACHINE, Host, is_plain_host
from console.cli.setup.survey.site import Site
from console.config.init_template import InitTemplate, list_named_servers
from console.ports.plugins import Context
from console.ports.protocols.survey import SURVEY_PLUGIN, SurveysReplicaSet
from console.ports.protocols.written import ReadsSet, WrittenApplication, WrittenServer, WrittenSet, WrittenTls

DIRECT_TIMEOUT_S = 5.0
MEMBER_QUESTION = "A member, as HOST[:PORT] or a MongoDB URI (Enter: skip)"
CERTIFICATE_QUESTION = "File on this machine with a certificate and its key (Enter: skip)"


class MemberSearch:
    """Finds the replica set. The only logins that it tries are those of the operator."""

    def __init__(self, site: Site, answers: Answers, template: InitTemplate) -> None:
        """Begin the search.

        `template` has the other tiers, whose authorities are used if the members' cannot be read.
        """
        self._site = site
        self._answers = answers
        self._template = template
        self._reader: SurveysReplicaSet = get_settings().plugins.load(SURVEY_PLUGIN, "address")()
        self._referrer = site.get_referrer("app")
        self._facts = site.facts["member"]
        self._uses_tunnel = True
        self._seeds: Sequence[WrittenServer] = ()

    def find(self, applications: Mapping[str, WrittenApplication]) -> WrittenSet | None:
        """Return the replica set, or None if no member is known. Raises UsageError or click.Abort."""
        if not self._answers.members and not self._answers.may_search:
            return None
        if not self._answers.reads_hosts:
            return self._find_without_hosts()
        strings = {
            (name, source): members
            for name, application in applications.items()
            for source, members in application.members_by_source.items()
        }
        found = self._connect_to_given() if self._answers.members else self._connect_to_named(strings)
        while self._answers.asks and not (found and (found.answered or self._site.is_forwarding_refused)):
            say(found.notes[0] if found else _explain_missing_string(strings))
            if not (other := ask_until_valid(MEMBER_QUESTION, self._connect_to_typed)):
                break
            found = other
        if found is None:
            self._site.notes.append(f"{_explain_missing_string(strings)} Repeat with --mongodb URI")
            return None
        if found.answered:
            login = DatabaseLogin(self._answers, self._site.open_tunnel if self._uses_tunnel else nullcontext)
            found = self._add_hosts(login.log_in(self._add_hosts(found)))
        if found.username and "monitor" not in self._answers.logins:
            self._site.notes.append(f"the password of {found.username} was not saved: export WK_MONGO_PASSWORD")
        hosts = self._site.list_hosts("member")
        run_blocking(self._site.read_inventories(hosts))
        self._note_other_strings(strings, hosts)
        members = (WrittenServer(name=host.name, address=host.address, port=host.port) for host in hosts)
        return replace(found, members=tuple(members))

    def _find_without_hosts(self) -> WrittenSet:
        """Ask the set directly. The members keep the addresses that work from here, so a login only adds its notes."""
        found = _read_directly(self._answers.members)
        if not (found.answered and self._answers.asks):
            return found
        return replace(found, notes=(*found.notes, *DatabaseLogin(self._answers, nullcontext).log_in(found).notes))

    def _connect(self, seeds: WrittenSet, source: str) -> WrittenSet:
        """Ask these members for the others, with the TLS settings in their own configuration. Raises UsageError."""
        say(f"Reading the replica set at {_format_members(seeds.members)}")
        self._facts[:] = [f"found through {source}"]
        self._seeds = self._add_hosts(seeds).members
        offer_relay(self._site, self._answers)
        host, tls = run_blocking(self._read_tls())
        if tls is None:
            found = run_blocking(self._ask_members(seeds))
            with_tls = found if found.answered else run_blocking(self._ask_members(self._add_tls(seeds, "")))
            found = with_tls if with_tls.answered else found
        else:
            found = self._connect_as_configured(seeds, tls, f"{tls.source} on {host}")
        if found.answered:
            return found
        return replace(found, notes=(f"The replica set was not read, so members may be missing: {found.notes[0]}",))

    def _connect_as_configured(self, seeds: WrittenSet, tls: WrittenTls, source: str) -> WrittenSet:
        answers = self._answers
        has_certificate = seeds.has_client_certificate or answers.client_certificate
        lacks_certificate = tls.needs_client_certificate and not has_certificate
        if not tls.is_offered or (lacks_certificate and not tls.is_required):
            self._facts.append(f"{source} does not require TLS")
            return run_blocking(self._ask_members(seeds))
        self._facts.append(f"TLS with {tls.ca_file or 'the CAs of the system'}, from {source}")
        if not lacks_certificate:
            return run_blocking(self._ask_members(self._add_tls(seeds, tls.authorities)))

        def try_certificate(path: str) -> WrittenSet:
            found = run_blocking(self._ask_members(self._add_tls(seeds, tls.authorities, path)))
            if not found.answered:
                raise UsageError(found.notes[0])
            answers.client_certificate = path
            return found

        problem = f"{source} requires a client certificate"
        if answers.asks:
            say(f"{problem}.")
            if found := ask_until_valid(CERTIFICATE_QUESTION, try_certificate):
                return found
        note = f"{problem}; give yours with --client-certificate FILE"
        return replace(self._add_tls(seeds, tls.authorities), notes=(note,))

    def _add_tls(self, seeds: WrittenSet, authorities: str, certificate: str = "") -> WrittenSet:
        certificate = certificate or self._answers.client_certificate
        path = str(expand_home(certificate).absolute()) if certificate else ""
        try:
            return self._reader.with_tls(seeds, extract_certificates([authorities]) or self._template.authorities, path)
        except ValueError as error:
            raise UsageError(str(error)) from None

    def _connect_to_typed(self, answer: str) -> WrittenSet:
        self._answers.members = ",".join(split_names(answer))
        return self._connect_to_given()

    def _connect_to_given(self) -> WrittenSet:
        """Connect to the members that the operator has given.

        If `init` has started at files, a loopback address means this machine if it answers there.
        """
        seeds = parse_members(self._answers.members)
        first = seeds.members[0]
        may_be_local = self._answers.starts_at_files and is_loopback(first.address)
        if may_be_local and run_blocking(can_connect(first.address, first.port or 0, Context(name="direct"))):
            self._referrer = THIS_MACHINE
        return self._connect(seeds, "the address that you gave")

    def _connect_to_named(self, strings: Mapping[tuple[str, str], Sequence[WrittenServer]]) -> WrittenSet | None:
        """Connect to the members in a server's connection string, or return None.

        All strings on that server must have a member in common: otherwise some may belong to a test system.
        """
        for (name, source), members in strings.items():
            others = (other for (server, _), other in strings.items() if server == name)
            if set(members).intersection(*others) and all(is_plain_host(member.address) for member in members):
                self._referrer = self._site.hosts[name]
                return self._connect(parse_members(_format_members(members).replace(" ", "")), f"{source} on {name}")
        return None

    def _add_hosts(self, found: WrittenSet) -> WrittenSet:
        """Make the members of this set the site's members, in place of the former ones."""
        site = self._site
        if invalid := [member.address for member in found.members if not is_plain_host(member.address)]:
            raise UsageError(f"The member '{invalid[0]}' is no host name. Give the members with --mongodb URI")
        known = site.list_hosts("member")
        if {(host.address, host.port) for host in known} != {(each.address, each.port) for each in found.members}:
            site.forget(known)
            complete = dataclasses.replace(self._template, replica_set=("mongodb", found))
            members = list_named_servers(complete, "member") if site.keeps_names else found.members
            run_blocking(site.add_hosts(members, "member", self._referrer, asks=self._answers.asks))
        return found

    async def _read_tls(self) -> tuple[str, WrittenTls | None]:
        """Return the name and the TLS settings of the first member whose configuration can be read."""
        site = self._site
        for host in site.list_hosts("member"):
            if tls := await site.read(host, partial(site.reader.read_member_tls, port=host.port or 0), None):
                return host.name, tls
        return "", None

    async def _ask_members(self, seeds: WrittenSet) -> WrittenSet:
        """Ask the seeds for all members: through SSH first, because addresses are meant as the hosts see them."""
        async with self._site.open_tunnel() as tunnel:
            found = await self._reader.ask_members(seeds, tunnel)
        self._uses_tunnel = found.answered
        if found.answered or any(
            is_loopback(host.address) and not host.is_local for host in self._site.list_hosts("member")
        ):
            return found
        try:
            async with asyncio.timeout(DIRECT_TIMEOUT_S):  # sshd may forbid forwarding
                direct = await self._reader.ask_members(seeds, None)
        except TimeoutError:
            return found
        return direct if direct.answered else found

    def _note_other_strings(
        self, strings: Mapping[tuple[str, str], Sequence[WrittenServer]], hosts: Sequence[Host]
    ) -> None:
        known = {(name, host.port) for host in hosts for name in (host.address, host.name, *host.all_ips)}
        known |= {(seed.address, seed.port) for seed in self._seeds}
        for (name, source), members in strings.items():
            if known.isdisjoint((member.address, member.port) for member in members):
                self._site.notes.append(
                    f"{source} on {name} has {_format_members(members)}, and no member has that address: "
                    "check that it is this replica set"
                )


def parse_members(text: str) -> WrittenSet:
    """Parse `HOST[:PORT],…` or a URI. Raises UsageError, without repeating the text: it may contain a password."""
    reader: SurveysReplicaSet = get_settings().plugins.load(SURVEY_PLUGIN, "address")()
    try:
        return reader.parse(text)
    except ValueError as error:
        raise UsageError(f"Expected HOST[:PORT] or a MongoDB URI: {str(error).replace(text, '…')}") from None


def _read_directly(uri: str) -> WrittenSet:
    """Read the set from this machine. Error messages do not repeat the URI, because it may contain a password."""
    reader: type[ReadsSet] = get_settings().plugins.load("mongodb", "address")
    try:
        return reader.read(uri)
    except ValueError as error:
        raise UsageError(f"--mongodb: {clean(str(error).replace(uri, '…'), limit=1000)}") from None


def _format_members(members: Sequence[WrittenServer]) -> str:
    return ", ".join(join_address(member.address, member.port) for member in members)


def _explain_missing_string(strings: Mapping[tuple[str, str], Sequence[WrittenServer]]) -> str:
    if not strings:
        return "No connection string for MongoDB was found in what this user can read on the application servers."
    found = [f"{_format_members(members)} in {source} on {name}" for (name, source), members in strings.items()]
    return f"It is unclear which replica set the application uses: {join_names(found, 'or')}."
