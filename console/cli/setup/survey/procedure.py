"""The steps of `init`, and the operator's corrections. Nothing is written before the result is accepted."""

import re
from collections.abc import Mapping
from dataclasses import replace
from functools import partial
from pathlib import Path

import click
import msgspec

from console.base.secrets import Secret
from console.base.values.text import join_names
from console.cli.common.blocking import run_blocking
from console.cli.common.settings import UsageError
from console.cli.setup.backends import ask_for_backends
from console.cli.setup.certificates import extract_certificates
from console.cli.setup.connections import add_probes
from console.cli.setup.dialogue import Answers, ask_until_valid, say, split_names
from console.cli.setup.options import check_url, make_file_reference, parse_failure_domains
from console.cli.setup.output_files import get_ca_path, get_default_path
from console.cli.setup.survey import settings
from console.cli.setup.survey.acceptance import ask_for_acceptance
from console.cli.setup.survey.balancers import BalancerSearch
from console.cli.setup.survey.forwarding import offer_relay
from console.cli.setup.survey.members import MEMBER_QUESTION, MemberSearch
from console.cli.setup.survey.servers import Applications, find_servers, name_servers
from console.cli.setup.survey.site import Site
from console.cli.setup.survey.start import set_members
from console.cli.setup.survey.summary import print_summary
from console.cli.setup.survey.unmanaged import add_flag_settings, find_named_servers
from console.config.init_template import BalancerHost, InitTemplate
from console.ports.protocols.written import Inventory
from console.ports.sudo_passwords import SudoPasswords

CORRECTIONS = ("balancers", "backends", "members", "login", "name", "probes", "token", "domains", "quit")
URL_QUESTION = "Public URL that clients use (Enter: none)"
WRITE_PROBE_QUESTION = "Test writes regularly, with one small document in the database `watchkeeper`"
TOKEN_QUESTION = "Token of the health check (saved in a file that only you can read)"
DOMAIN_QUESTION = "Failure domains, such as `db1,app1=rack-a db2=rack-b` (Enter: skip)"
UNCOUNTED_RISK = "a release that passes its health check but fails requests is not noticed"
LOG_FIX = (
    "set `access_log` in [[balancers]] to the log in which each server writes its requests, in the combined format"
)


class Survey:
    """One run of `init`."""

    def __init__(self, given: InitTemplate, answers: Answers, out: Path | None) -> None:
        """Begin with `given`, which has the values of the options; its name may be empty."""
        self.passwords = SudoPasswords()
        self._given = given
        self._answers = answers
        self._out = out
        self._with_all_backends = given

    def run(self, *, force: bool) -> tuple[Path, InitTemplate]:
        """The file to write, and its contents. Raises UsageError or click.Abort."""
        answers = self._answers
        if answers.reads_hosts:
            say("Reading the hosts over SSH. Nothing is changed there.")
        while True:
            site = Site(
                passwords=self.passwords if answers.may_search else None,
                keeps_names=answers.starts_at_files,
                uses_relay=answers.uses_relay,
            )
            template = self._read_site(site)
            print_summary(site, template)
            path = self._get_path(template.name)
            if not answers.asks:
                return path, template
            is_replaced = path.exists() and not force
            if is_replaced:
                say(f"This replaces {path}. To keep that file, answer no and choose another name.")
            if accepted := ask_for_acceptance(template, path, default=not is_replaced):
                return path, accepted
            self._ask_for_correction(template)

    def _get_path(self, name: str) -> Path:
        return self._out or get_default_path(name)

    def _read_site(self, site: Site) -> InitTemplate:
        answers = self._answers
        balancers = BalancerSearch(site, answers).find()
        hosts = site.list_hosts("balancer")
        self._with_all_backends = replace(
            self._given,
            balancers=[(found.host.name, found.plugin, found.config) for found in balancers],
            balancer_hosts={h.name: BalancerHost(address=h.address, ssh_destination=h.destination) for h in hosts},
            authorities=extract_certificates([self._given.authorities, *(found.authorities for found in balancers)]),
        )
        if answers.is_balancer_unmanaged:
            template, applications = find_named_servers(site, self._with_all_backends, answers)
            template = self._add_public_url(template)
        else:
            template, applications = find_servers(site, self._with_all_backends, answers)
        replica_set = MemberSearch(site, answers, template).find(applications)
        if answers.starts_at_files and not replica_set and (answers.logins or template.has_write_probe):
            subject = "--write-probe needs" if template.has_write_probe else "MongoDB users need"
            raise UsageError(f"{subject} a replica set: give --mongodb URI")
        name = template.name or _propose_name(site, template)
        template = replace(
            template,
            name=name,
            ca_file=make_file_reference(get_ca_path(self._get_path(name)))["file"],
            replica_set=("mongodb", replica_set) if replica_set else None,
            logins=answers.logins if replica_set else {},
            authorities=extract_certificates([template.authorities, replica_set.authorities if replica_set else ""]),
        )
        if answers.reads_hosts:
            if replica_set is None:  # otherwise its search has done that
                offer_relay(site, answers)
            template = run_blocking(self._add_tested_settings(site, template, applications))
        return replace(template, failure_domains=parse_failure_domains(template, answers.domains))

    def _add_public_url(self, template: InitTemplate) -> InitTemplate:
        """Ask for the URL that clients use, and return the template with it.

        No configuration shows that URL, and without counters only its probe shows what clients get.
        """
        if self._answers.asks and not self._given.probe_urls and (url := ask_until_valid(URL_QUESTION, check_url)):
            self._given = replace(self._given, probe_urls=[url])
        return replace(template, probe_urls=self._given.probe_urls)

    async def _add_tested_settings(
        self, site: Site, template: InitTemplate, applications: Applications
    ) -> InitTemplate:
        say("Testing the connections")
        template = await settings.add_hosts(site, name_servers(site, template))
        template = await settings.add_health_check(site, template, applications)
        if not template.is_balancer_managed:
            template = add_flag_settings(site, template)
        template = await add_access_log(site, template)
        public_name = next(filter(None, (found.public_name for found in applications.values())), "")
        return await add_probes(template, public_name, tries_balancers=self._answers.may_search)

    def _ask_for_correction(self, template: InitTemplate) -> None:
        answers = self._answers
        match click.prompt("What to change", type=click.Choice(CORRECTIONS), err=True):
            case "balancers" | "backends" if answers.is_balancer_unmanaged:
                answers.servers = ()
                answers.check_url = ""
            case "balancers":
                question = f"Hosts of {'the other' if answers.files else 'all'} load balancers"
                typed = click.prompt(question, default=" ".join(answers.hosts), err=True)
                answers.hosts = split_names(typed) or answers.hosts
            case "backends":
                answers.backends = ask_for_backends(self._with_all_backends, asks=True).chosen_backends
            case "members":
                ask_until_valid(MEMBER_QUESTION, partial(set_members, answers))
            case "login":
                answers.logins = {}
            case "name":
                name = click.prompt("Name of the cluster", default=template.name, err=True)
                environment = click.prompt("Environment", default=template.environment, err=True)
                self._given = replace(self._given, name=name, environment=environment)
            case "probes":
                url = ask_until_valid(URL_QUESTION, check_url)
                has_write_probe = bool(template.replica_set) and click.confirm(WRITE_PROBE_QUESTION, err=True)
                self._given = replace(self._given, probe_urls=[url] if url else [], has_write_probe=has_write_probe)
            case "token":
                token = click.prompt(TOKEN_QUESTION, hide_input=True, err=True).strip()
                self._given = replace(self._given, health_token=Secret(token) if token else None)
            case "domains":
                ask_until_valid(DOMAIN_QUESTION, partial(self._set_domains, template))
            case _:
                raise UsageError("Nothing was written")

    def _set_domains(self, template: InitTemplate, text: str) -> None:
        """Keep the typed failure domains if they are valid. Raises UsageError."""
        parse_failure_domains(template, text.split())
        self._answers.domains = text.split()


def _propose_name(site: Site, template: InitTemplate) -> str:
    """Propose a name for the cluster: that of the application, or of its backend.

    It must be fit for the name of a file, and not be `lab`, which selects the lab.
    """
    names = (*(found.health_plugin for found in site.inventories.values()), *template.servers_by_backend)
    return next((name for name in names if re.fullmatch(r"[A-Za-z][\w-]{0,39}", name) and name != "lab"), "cluster")


async def add_access_log(site: Site, template: InitTemplate) -> InitTemplate:
    """The template with `access_log`, if every server has a machine of its own, and the same log there."""
    if not any(config.needs_access_logs for _, _, config in template.balancers):
        return template
    hosts = site.list_hosts("app")
    found: dict[str, tuple[str, str]] = {}
    for host in hosts:
        find = partial(site.reader.find_access_log, inventory=site.inventories.get(host.name, Inventory()))
        found[host.name] = await site.read(host, find, ("", ""))
    problem = _find_log_problem(found)
    if not problem and len({host.destination for host in hosts}) < len(template.servers):
        problem = "not every server has a machine of its own"
    if problem:
        site.notes.append(f"clients are not counted ({problem}), so {UNCOUNTED_RISK}: {LOG_FIX}")
        return template
    [path] = {path for path, _ in found.values()}
    site.facts["app"].append(f"access log {path}, to count clients")
    if doubt := next((f"{name}: {doubt}" for name, (_, doubt) in found.items() if doubt), ""):
        site.notes.append(
            f"clients may not be counted ({doubt}), and then {UNCOUNTED_RISK}: "
            "run `watchkeeper config test` while the site has clients"
        )
    setting = {"access_log": path}
    balancers = []
    for name, plugin, config in template.balancers:
        settings = {**config.settings, **setting} if config.needs_access_logs else config.settings
        balancers.append((name, plugin, msgspec.structs.replace(config, settings=settings)))
    return replace(template, balancers=balancers)


def _find_log_problem(found: Mapping[str, tuple[str, str]]) -> str | None:
    """Why no single path fits all servers; None if one does. `found` has the path and the doubt of each server."""
    if missing := {name: doubt for name, (path, doubt) in found.items() if not path}:
        reasons = (f"{name}: {doubt}" for name, doubt in missing.items() if doubt)
        return next(reasons, f"no access log was found on {join_names(missing)}")
    paths = sorted({path for path, _ in found.values()})
    if len(paths) > 1:
        return f"the servers write different logs: {join_names(paths)}"
    return None if paths else "no server was read"
