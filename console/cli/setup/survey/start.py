"""Asks where to start, if no argument says so."""

from functools import partial

from console.cli.common.settings import UsageError
from console.cli.setup.dialogue import NO_BALANCER_ANSWER, Answers, ask_until_valid, say, split_names
from console.cli.setup.sources import parse_sources
from console.cli.setup.survey.balancers import BalancerSearch
from console.cli.setup.survey.members import parse_members
from console.cli.setup.survey.site import Site

HOST_QUESTION = "Host of a load balancer, as for `ssh` (none: you cannot enter it; Enter: give files instead)"


def ask_for_start(answers: Answers, *, offers_host: bool) -> None:
    """Add hosts, or files and a URI, to the answers. Raises UsageError or click.Abort."""
    if not answers.asks:
        sources = "--haproxy FILE, --nginx FILE or --mongodb URI, or the HOST of a load balancer, or --server HOST"
        raise UsageError(f"Give {sources} (there is no terminal to ask on)")
    if offers_host and (hosts := ask_until_valid(HOST_QUESTION, split_names)):
        answers.is_balancer_unmanaged = hosts == [NO_BALANCER_ANSWER]
        answers.hosts = [] if answers.is_balancer_unmanaged else hosts
        return
    say("Files to read. Press Enter to skip a question.")
    say("For a file on another host: ssh://HOST/PATH, with HOST as in your ~/.ssh/config.")
    ask_until_valid("Path of haproxy.cfg (several: separate with spaces)", partial(_add_files, answers, "haproxy"))
    ask_until_valid("Path of nginx.conf", partial(_add_files, answers, "nginx"))
    ask_until_valid("MongoDB URI", partial(set_members, answers))
    if not (answers.files or answers.members):
        raise UsageError("Nothing to read: give a haproxy.cfg, an nginx.conf or a MongoDB URI")


def set_members(answers: Answers, text: str) -> None:
    """Keep the typed members in the answers. A URI is kept as it was typed, with its user. Raises UsageError."""
    members = parse_members(text)
    answers.members = text if "://" in text else members.uri


def _add_files(answers: Answers, plugin: str, text: str) -> None:
    """Add the typed files to the answers. Raises UsageError.

    They are read once now, so that a wrong path is asked for again.
    """
    files = parse_sources(plugin, text.split(), len(answers.files) + 1)
    BalancerSearch(Site(passwords=None), Answers(asks=True, files=files, reads_hosts=False)).find()
    answers.files = [*answers.files, *files]
