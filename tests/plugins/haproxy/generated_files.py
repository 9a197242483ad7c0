"""Writes configurations of HAProxy from a seed: several files, tabs, long lines, quotes, inheritance and conditions."""

from pathlib import Path
from random import Random

CASE_COUNT = 25
"""The cases of one configuration. They share its files and its process, which take nearly all of the time."""
NUMBERS = (1, 2, 3)
UNKNOWN_MARKS = ("feature(", "SITE_OPTION", "load-server-state")
ENVIRONMENT = {"STAGE": "test", "SITE_PORT": "9", "SITE_OPTION": "disabled"}
CONDITIONS = (
    *("1", "0", "defined(STAGE)", "defined(UNSET)", 'streq("$STAGE",test)', 'strneq("${STAGE}",test)'),
    *("version_atleast(2.8)", "!version_before(2.4) && defined(STAGE)", "feature(THREAD)", "feature(NOTHING)"),
)
OPTIONS = (
    *("maxconn 50", "weight 7", "cookie disabled", "cookie 'a#b'", 'cookie "c d"', "slowstart 1s", "backup"),
    *("enabled", "disabled", '"disabled"', "disabled enabled", "inter 5s " * 12 + f"cookie {'x' * 200}"),
)
COMMENTS = ("", "", " # rack a", "\t# disabled", "# it's gr\udcfcn", " # ü\x0c", "  ")
STATE_LINE = "0 app{case} 0 {server} - 2 {flags} 1 1 0 1 0 0 0 0 0 0 - 80 -\n"


def name_server(case: int, number: int) -> str:
    return f"app{case}-{number}"


def make_address(case: int, number: int) -> str:
    return f"127.1.{case}.{number}:80"


class GeneratedFiles:
    """One configuration. Each case in it has its own `defaults` sections, and a backend with three servers."""

    def __init__(self, seed: int, folder: Path) -> None:
        self._random = Random(seed)
        self._folder = folder
        self.socket = folder / "admin"
        self.main = folder / "haproxy.cfg"
        self.arguments: list[str] = []
        self.cases = [self._make_case(case) for case in range(CASE_COUNT)]
        self._write_files()

    def read_all(self) -> dict[Path, bytes]:
        return {path: path.read_bytes() for path in self._folder.rglob("*") if path.is_file()}

    def is_plain(self, case: int) -> bool:
        """Whether the files and the process show all that decides the states in that case."""
        return not any(mark in line for line in self.cases[case] for mark in UNKNOWN_MARKS)

    def _make_case(self, case: int) -> list[str]:
        defaults = ["mode http", "timeout connect 1s", "timeout client 1s", "timeout server 1s"]
        defaults += ["load-server-state-from-file global"] if self._random.random() < 0.2 else []
        lines = [
            f"defaults named{case}",
            *defaults,
            *self._make_default(),
            "defaults",
            *defaults,
            *self._make_default(),
        ]
        lines.append(
            self._random.choice(("backend app{}", "backend app{0} from named{0}", "backend 'app{}'")).format(case)
        )
        for number in NUMBERS:
            lines += [*self._make_default(), *self._make_server(case, number)]
        return lines

    def _write_files(self) -> None:
        choose = self._random.choice
        states = self._folder / "states"
        rows = (
            STATE_LINE.format(case=case, server=name_server(case, number), flags=choose((0, 0, 1, 4, 5, 8)))
            for case in range(CASE_COUNT)
            for number in NUMBERS
        )
        states.write_text("1\n" + "".join(rows))
        head = ["global", f"stats socket {self.socket} level admin", "maxconn 50", f"server-state-file {states}"]
        head += ["frontend site", f"bind {self._folder}/site"]
        head += choose(([], ["backend other", 'server other "127.0.0.9:${SITE_PORT}"']))
        further = choose(((), ("backends.cfg",), ("conf.d/10-a.cfg", "conf.d/2-b.cfg")))
        lines_by_path = {self.main: head} | {self._folder / name: ["# backends"] for name in further}
        for lines in self.cases:
            lines_by_path[choose(list(lines_by_path))] += lines
        for path, lines in lines_by_path.items():
            self._write(path, lines)
        for ignored in ("conf.d/.hidden.cfg", "conf.d/10-a.cfg.old"):
            self._write(self._folder / ignored, self.cases[0])
        self.arguments = [word for name in further[:1] for word in ("-f", str(self._folder / name.split("/")[0]))]

    def _make_default(self) -> list[str]:
        if self._random.random() < 0.85:
            return []
        state = self._random.choice(("disabled", "disabled", "enabled", "inter 3s", '"${SITE_OPTION}"'))
        line = f"default-server {state}"
        return self._random.choice(([line], [f".if {self._random.choice(CONDITIONS)}", line, ".endif"]))

    def _make_server(self, case: int, number: int) -> list[str]:
        line, alternative = (self._make_server_line(case, number) for _ in range(2))
        if self._random.random() < 0.85:
            return [line]
        return [f".if {self._random.choice(CONDITIONS)}", line, ".else", alternative, ".endif"]

    def _make_server_line(self, case: int, number: int) -> str:
        server = name_server(case, number)
        choose = self._random.choice
        name = choose((server, server, f"'{server}'", f'"{server}"'))
        words = [name, make_address(case, number), *self._random.sample(OPTIONS, choose((0, 1, 2)))]
        return "server" + "".join(choose((" ", " ", "\t", " \t ")) + word for word in words) + choose(COMMENTS)

    def _write(self, path: Path, lines: list[str]) -> None:
        newline = self._random.choice(("\n", "\n", "\n", "\r\n"))
        text = "".join(self._random.choice(("", "    ", "\t")) + line + newline for line in lines)
        path.parent.mkdir(exist_ok=True)
        path.write_bytes(text.encode(errors="surrogateescape"))
