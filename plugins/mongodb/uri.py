"""The URI of a replica set: its hosts, and the options for a connection to one member."""

import re
from collections.abc import Mapping, Sequence
from typing import Any
from urllib.parse import parse_qsl
from warnings import catch_warnings, simplefilter

from msgspec.structs import replace
from pymongo.errors import PyMongoError
from pymongo.uri_parser import parse_uri, split_options, validate_options

from console.api import Immutable

DEFAULT_PORT = 27017
SRV_SCHEME = "mongodb+srv://"
DNS_TIMEOUT_S = 3.0
"""Seconds for the DNS lookup of a mongodb+srv:// URI."""
IGNORED_OPTIONS = frozenset(
    (
        *("replicaset", "directconnection", "loadbalanced", "srvservicename", "srvmaxhosts", "srvallowedhostssuffix"),
        *("readpreference", "readpreferencetags", "maxstalenessseconds", "localthresholdms"),
        # The console sets its own deadlines, read and write concerns, and types.
        *("connecttimeoutms", "serverselectiontimeoutms", "sockettimeoutms", "timeoutms", "waitqueuetimeoutms"),
        *("heartbeatfrequencyms", "readconcernlevel", "w", "wtimeoutms", "journal", "fsync"),
        *("tz_aware", "datetime_conversion", "unicode_decode_error_handler", "uuidrepresentation", "connect"),
    )
)
"""Options that select among members, or that the console sets for its direct connections."""

FILE_OPTIONS = {name.lower(): name for name in ("tlsCAFile", "tlsCertificateKeyFile", "tlsCRLFile")}
"""Options with a file name, in their usual spelling."""


class MongoUri(Immutable, kw_only=True):
    """A parsed URI."""

    hosts: tuple[tuple[str, int], ...]
    """The name and the port of each host; empty for mongodb+srv:// until `resolve`."""
    options: Mapping[str, Any]
    """The options in lower case for PyMongo, without those in IGNORED_OPTIONS."""
    username: str = ""
    password: str = ""
    set_name: str = ""
    database: str = ""
    """The database in the path."""

    @property
    def addresses(self) -> tuple[str, ...]:
        """`host:port` of each host."""
        return tuple(format_address(host, port) for host, port in self.hosts)

    @property
    def port(self) -> int:
        """The port if all hosts use the same one, otherwise MongoDB's default."""
        ports = {port for _, port in self.hosts}
        return ports.pop() if len(ports) == 1 else DEFAULT_PORT


def format_address(host: str, port: int) -> str:
    """`host:port`, with an IPv6 address in brackets."""
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def parse(uri: str) -> MongoUri:
    """Parse a URI without DNS lookups and without opening files. Raises ValueError with one sentence."""
    before_options = re.split(r"/?\?(?=\w+=)", uri.partition("://")[2])[0]
    user, at, _ = before_options.rpartition("@")
    if at and set(user) & set("@/?"):
        raise ValueError("the user or password contains @, / or ?: write @ as %40, / as %2F and ? as %3F")
    srv = uri.startswith(SRV_SCHEME)
    head, _, query = uri.partition("?")
    try:
        options = _parse_options(query)
        # A lookup would delay or prevent the start of the console while DNS is down.
        parsed = parse_uri(head.replace(SRV_SCHEME, "mongodb://", 1), validate=False)
    except (PyMongoError, ValueError) as error:
        raise ValueError(_describe_error(error, query)) from None
    if srv:
        options = {"tls": "true", **options}
    return MongoUri(
        hosts=() if srv else tuple((host, port or DEFAULT_PORT) for host, port in parsed["nodelist"]),
        options={name: value for name, value in options.items() if name not in IGNORED_OPTIONS},
        username=parsed["username"] or "",
        password=parsed["password"] or "",
        set_name=str(options.get("replicaset", "")),
        database=parsed["database"] or "",
    )


def resolve(uri: str) -> MongoUri:
    """The URI with the hosts and options from DNS for mongodb+srv://. Raises ValueError."""
    base = parse(uri)
    if not uri.startswith(SRV_SCHEME):
        return base
    try:
        parsed = parse_uri(uri, validate=False, connect_timeout=DNS_TIMEOUT_S)
    except (PyMongoError, ValueError) as error:
        name = uri.removeprefix(SRV_SCHEME).partition("/")[0].partition("?")[0].rpartition("@")[2]
        raise ValueError(f"cannot resolve the hosts of {SRV_SCHEME}{name}: {_describe_error(error)}") from None
    options = {name.lower(): value for name, value in parsed["options"].items()}
    return replace(
        base,
        hosts=tuple((host, port or DEFAULT_PORT) for host, port in parsed["nodelist"]),
        options={"authsource": options["authsource"], **base.options} if "authsource" in options else base.options,
        set_name=base.set_name or str(options.get("replicaset", "")),
    )


def format_uri_without_login(uri: str, hosts: Sequence[tuple[str, int]], set_name: str) -> str:
    """The URI with these hosts, and its database and options as written; a mongodb+srv:// URI keeps its name."""
    head, _, query = uri.partition("?")
    scheme, _, rest = head.partition("://")
    host_list = ",".join(format_address(host, port) for host, port in hosts)
    if uri.startswith(SRV_SCHEME) or not hosts:
        host_list = rest.partition("/")[0].rpartition("@")[2]
    options = [option for option in re.split("[&;]", query) if option and not option.lower().startswith("replicaset=")]
    if set_name:
        options.insert(0, f"replicaSet={set_name}")
    database = rest.partition("/")[2]
    return f"{scheme}://{host_list}/{database}{'?' if options else ''}{'&'.join(options)}"


def _parse_options(query: str) -> dict[str, Any]:
    """The validated options as written, because PyMongo would convert converted values a second time."""
    if not query:
        return {}
    raw = dict(split_options(query, validate=False))
    with catch_warnings():
        simplefilter("ignore")  # a compressor without its library is skipped, and no action is needed
        checked = validate_options({name: value for name, value in raw.items() if name not in FILE_OPTIONS})
    return raw | ({"compressors": checked["compressors"]} if "compressors" in checked else {})


def _describe_error(error: BaseException, query: str = "") -> str:
    """The first sentence of PyMongo's message, with the option as written in the URI."""
    text = str(error).partition(". Did you mean")[0].partition("\n")[0]
    names = {name.lower(): name for name, _ in parse_qsl(query)}
    return re.sub(r"^(Unknown option: )?(\w+)", lambda match: (match[1] or "") + names.get(match[2], match[2]), text)
