import pytest

from console.cluster.identity.shell_names import make_ssh_argv


@pytest.mark.parametrize(
    ("name", "user", "command"),
    [
        ("db1", "", "ssh db1"),
        ("fe80::1", "", "ssh fe80::1"),
        ("ops@[::1]:2222", "ann", "ssh ssh://ops@[::1]:2222"),
        ("ssh://db1:2222", "ann", "ssh ssh://ann@db1:2222"),
        ("gate:2222,lb1,db1", "ann", "ssh -J gate:2222,lb1 ann@db1"),
        ("db1", "-v", "ssh ssh://-v@db1"),
    ],
)
def test_the_ssh_command_for_a_shell(name: str, user: str, command: str) -> None:
    assert make_ssh_argv(name, user) == command.split()
