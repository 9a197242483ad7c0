"""The virtual addresses, peers and priorities in a keepalived.conf, with includes, parameters and host conditions."""

import posixpath
import re
from ipaddress import ip_address

from msgspec.structs import replace

from console import api
from plugins._shared.host.output import TRUNCATION_MARK
from plugins._shared.host.scripts import load_script

READ_FILES_SCRIPT = load_script(__file__, "keepalived_config.sh")
NO_LINE = 999_999_999
MAX_FILE_READS = 100
MAX_LINE_LENGTH = 1024
MAX_STEPS = 50_000
"""These three limits end files that include themselves, and parameters that contain themselves."""
CONDITION_PATTERN = re.compile(r"@(\^?)(\S*)\s*(.*)")
DEFINITION_PATTERN = re.compile(r"\$([A-Za-z_]\w*)=")
PARAMETER_PATTERN = re.compile(r"\$\{(\w+)\}|\$(\w+)(?!\S)")
INCLUDE_PATTERN = re.compile(r"include[rmwba]?\s+\"?([^\"]+)\"?")
BLOCK_KEYWORDS = ("virtual_ipaddress", "virtual_ipaddress_excluded", "unicast_peer")


class _Line(api.Immutable):
    path: str
    number: int
    text: str

    @property
    def place(self) -> str:
        return f"{self.path}, line {self.number}"


class AddressReader:
    """Reads one configuration as keepalived does on the host with this `config_id`."""

    def __init__(self, shell: api.Shell, config_id: str) -> None:
        self.addresses: list[str] = []
        self.peers: list[str] = []
        self.source_ips: list[str] = []
        self.priorities: list[int | None] = []
        """The priority of each VRRP instance, or None if no line gives it a number on this host."""
        self.condition_ids: set[str] = set()
        """The hosts that conditions name."""
        self.files: list[str] = []
        self.notes: list[str] = []
        """Notes about the lines that may have a virtual address which is not among `addresses`."""
        self._shell = shell
        self.config_id = config_id
        self._definitions: dict[str, list[_Line]] = {}
        self._full_texts: dict[_Line, str] = {}
        self._block = ""
        self._file_reads = 0

    async def read(self, path: str) -> None:
        """Read the configuration at `path` into the attributes. Raises Refused if it cannot be read completely."""
        waiting = (await self._read_files(path))[::-1]
        if not waiting:
            raise api.Refused(f"{path} is missing, or this user cannot reach it")
        for _ in range(MAX_STEPS):
            line = waiting.pop()
            body = _take_continued_lines(line, waiting)
            waiting += reversed(await self._expand(replace(line, text=line.text.removesuffix("\\").strip()), body))
            if not waiting:
                return
        raise api.Refused(f"{line.place}: a parameter contains itself, or the configuration is too long")

    async def _expand(self, line: _Line, body: list[_Line]) -> list[_Line]:
        """Process one line, and return the lines that take its place, such as those of an included file."""
        while condition := CONDITION_PATTERN.fullmatch(line.text):
            is_negated, config_id, rest = condition.groups()
            self.condition_ids.add(config_id)
            if (config_id == self.config_id) == bool(is_negated):
                return []
            line = replace(line, text=rest)
        if definition := DEFINITION_PATTERN.match(line.text):
            self._definitions[definition[1]] = [line, *body]
        elif line.text.startswith("~"):
            self.notes.append(f"{line.place}: lines that ~SEQ or ~LST repeats are not read")
        elif substituted := await self._substitute(line):
            return substituted
        elif include := INCLUDE_PATTERN.fullmatch(line.text):
            return await self._include(line, include[1])
        else:
            self._read_setting(line)
            self._read_words(line)
        return []

    async def _substitute(self, line: _Line) -> list[_Line]:
        """Replace the first defined parameter of a line, and return the resulting lines; none if it has none."""
        predefined = {"_PWD": posixpath.dirname(line.path), "_INSTANCE": self.config_id}
        for use in PARAMETER_PATTERN.finditer(line.text):
            name = use[1] or use[2]
            if name in predefined:
                return [replace(line, text=line.text.replace(use[0], predefined[name]))]
            if name in self._definitions:
                first, *body = self._definitions[name]
                text = line.text[: use.start()] + await self._read_value(first) + line.text[use.end() :]
                if len(text) > MAX_LINE_LENGTH:
                    raise api.Refused(f"{line.place}: a parameter contains itself")
                return [replace(line, text=text), *body]
        return []

    async def _read_value(self, definition: _Line) -> str:
        if definition not in self._full_texts:
            lines = await self._read_files(re.sub(r"[*?[]", r"[\g<0>]", definition.path), definition.number)
            self._full_texts[definition] = next((line.text for line in lines if line.number == definition.number), "")
        return self._full_texts[definition].partition("=")[2].removesuffix("\\").strip()

    async def _include(self, line: _Line, pattern: str) -> list[_Line]:
        lines = await self._read_files(posixpath.join(posixpath.dirname(line.path), pattern))
        if "{" in pattern:
            self.notes.append(f"{line.place}: an include with braces is not read")
        elif not lines and not re.search(r"[*?[]", pattern):
            self.notes.append(f"{line.place}: the included file is missing, or this user cannot reach it")
        return lines

    def _read_setting(self, line: _Line) -> None:
        match line.text.replace('"', "").split():
            case ["vrrp_instance", *_]:
                self.priorities.append(None)
            case ["priority", value, *_] if self.priorities:
                self.priorities[-1] = api.parse_digits(value)
            case ["unicast_src_ip" | "mcast_src_ip", ip, *_]:
                self.source_ips.append(ip)

    def _read_words(self, line: _Line) -> None:
        """Collect the address on a line inside one of the blocks of BLOCK_KEYWORDS.

        keepalived takes the first word of each line in the block; the others are options of that address.
        """
        words = re.findall(r'[{}]|[^\s{}"]+', re.sub(r"\$\{(\w+)\}", r"$\1", line.text))
        if words and words[0] in BLOCK_KEYWORDS:
            self._block = words[0]
            words = words[1:]
        words = [word for word in words if word != "{"]
        if not words or not self._block:
            return
        found = self.peers if self._block == "unicast_peer" else self.addresses
        if "}" in words:
            self._block = ""
        if words[0] != "}":
            try:
                found.append(str(ip_address(words[0].partition("/")[0])))
            except ValueError:
                self.notes.append(f"{line.place}: {api.clean(words[0])} is not an IP address")

    async def _read_files(self, pattern: str, shown_number: int = NO_LINE) -> list[_Line]:
        self._file_reads += 1
        if self._file_reads > MAX_FILE_READS:
            raise api.Refused(f"{pattern} includes itself, or there are too many files and parameters")
        result = await self._shell.run(["sh", "-c", READ_FILES_SCRIPT, "sh", pattern, str(shown_number)])
        if result.status:
            raise api.Refused(f"this user cannot read {pattern}")
        if TRUNCATION_MARK in result.stdout:
            raise api.Refused(f"{pattern} is too large")
        files = [part.partition("\n") for part in result.stdout.split("\n#")[1:]]
        self.files += [path for path, _, _ in files if path not in self.files]
        return [_Line(path, *numbered) for path, _, text in files for numbered in enumerate(text.split("\n"), 1)]


def _take_continued_lines(line: _Line, waiting: list[_Line]) -> list[_Line]:
    """Remove from `waiting` the lines that continue this one after a backslash, and return them."""
    body = []
    while line.text.endswith("\\") and waiting:
        line = waiting.pop()
        body.append(replace(line, text=line.text.removesuffix("\\")))
    return body
