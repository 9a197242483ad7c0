"""Only one setting of a mongod.conf changes."""

import pytest

from console.api import Refused
from plugins.mongodb.maintenance.config_text import read_setting, replace_setting


@pytest.mark.parametrize("name", ["storage.oplogMinRetentionHours", "storage.wiredTiger.engineConfig.cacheSizeGB"])
@pytest.mark.parametrize(
    "text",
    [
        "# Größe\nstorage:\n    # data\n    dbPath: /data  # here\n#  wiredTiger:\n\nnet:\n  bindIp: [a, b]\n",
        "storage:\r\n  dbPath: /data\r\n",
        "---\nnet:\n  port: 1",
        "storage: {dbPath: /data}\n",
        '{"storage": {"dbPath": "/data"}}',
        "storage.dbPath: /data\n",
    ],
)
def test_a_setting_is_added_changed_and_removed(text: str, name: str) -> None:
    added = replace_setting(text, name, 24)
    assert (read_setting(text, name), read_setting(added, name)) == (None, 24)
    assert replace_setting(added, name, 0.5) == added.replace("24", "0.5")
    assert replace_setting(added, name, None) == text


def test_an_empty_section_and_a_dotted_name_are_used() -> None:
    assert replace_setting("storage:\nnet: {}\n", "storage.a", 1) == "storage: {a: 1}\nnet: {}\n"
    assert replace_setting("storage.a: '2' # why\n", "storage.a", 1) == "storage.a: 1 # why\n"


@pytest.mark.parametrize(
    "text",
    ["", "dbpath=/secret", "a: [secret", "a: &x {b: 1}\nstorage: *x", "a: 1\na: 2", "__exec: x", "storage: secret"],
)
def test_an_unknown_layout_is_refused_without_a_quote(text: str) -> None:
    with pytest.raises(Refused, match="not understood") as refusal:
        replace_setting(text, "storage.a", 1)
    assert "secret" not in str(refusal.value)
