"""An administrator with sudo on all hosts and a login for MongoDB, who has prepared nothing for the console."""

import re

from tests.live.hosts.layout import BASTION, HOSTS
from tests.live.hosts.site.operators import Operator
from tests.live.hosts.site.site import Site
from tests.live.terminal import Terminal

SERVERS = [host.name for host in HOSTS if host is not BASTION]
SUDO_PASSWORD = "sudo-s3cret"
DATABASE_PASSWORD = "database-s3cret"
FOUND_FILE = ".config/watchkeeper/clusters/passwork.toml"
LOGIN_ANSWERS = (("MongoDB user", "admin"), ("Password", DATABASE_PASSWORD))
GREETING_COMMAND = 'echo "You are on $(uname -n) (PRODUCTION)"'
STATE_SCRIPT = """find /etc /var/www/init /passwork/conf /home /root -type f -printf '%p %C@\\n' 2>/dev/null | sort
    pgrep -x 'haproxy|nginx|keepalived|mongod'
    systemctl show --property=MainPID,ExecReload haproxy nginx apache2 php8.2-fpm keepalived mongod ssh"""


def make_administrator(site: Site, *, needs_password: bool = False) -> None:
    """The default hash of passwords costs nine times as much CPU time, and all hosts share the cores of one machine."""
    rule = f"alice ALL=(ALL:ALL) {'' if needs_password else 'NOPASSWD: '}ALL"
    script = f"echo alice:{SUDO_PASSWORD} | chpasswd -c SHA512; echo '{rule}' >/etc/sudoers.d/alice"
    script += f"; echo '{GREETING_COMMAND}' >/home/alice/.bashrc; usermod --shell /bin/bash alice"
    for name in SERVERS:
        site.lab.run(name, "sh", "-ec", script)
    site.database.run({"createUser": "admin", "pwd": DATABASE_PASSWORD, "roles": ["root"]})
    site.lab.run(BASTION.name, "sh", "-ec", "cd /home/alice; rm -f *.password health.token ca.pem")


def read_host_states(site: Site) -> set[tuple[str, str]]:
    """When each file of the configuration was changed, and the processes, which a reload would replace."""
    return {(name, line) for name in SERVERS for line in site.lab.run(name, "sh", "-c", STATE_SCRIPT).splitlines()}


class Dialogue(Terminal):
    """A command in a small terminal. It must ask exactly the expected questions."""

    def __init__(self, operator: Operator, line: str) -> None:
        """Ctrl+C must not end the programs that enter the host."""
        command = operator.make_command("env", "--default-signal=INT", *line.split())
        super().__init__(["env", "--ignore-signal=INT", *command], 80, 24)

    def answer(self, *answers: tuple[str, str]) -> None:
        for start, text in answers:
            self.wait_for_question(start)
            self.type(f"{text}\n")
            self.output += "\n"

    def wait_for_question(self, start: str) -> None:
        while not re.search(r"(\)|\]|balancers): \Z", self.output):
            assert self.read(1.0) or self.process.poll() is None, self.output
        assert self.output.rpartition("\n")[2].startswith(start), self.output

    def wait_for_end(self) -> int:
        while self.read(1.0) or self.process.poll() is None:
            pass
        return self.process.returncode
