"""Only one setting of a mongod.conf changes."""

import pytest

from console.api import NeededFile, Refused
from plugins.mongodb.maintenance.config_text import parse_settings, read_setting, replace_setting
from plugins.mongodb.maintenance.new_member.config_edits import plan_edits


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
        "storage:\t\n  dbPath:\t/data\t# SSD\n",
        "storage:\n  dbPath: /data\nnet:\n  port: 1\nstorage:\n  engine: wiredTiger\n",
        "storage:\n  dbPath: &data /data\nsystemLog:\n  path: /log\n",
        "\ufeffstorage:\n  dbPath: >-\n    /data\n\n# \x85\nsecurity:\n  a:\n  - b\n...\n",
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
    [
        "storage:\n  dbPath: /data\nstorage.wiredTiger.engineConfig.cacheSizeGB: 2\n",
        "storage:\n  dbPath: /data\nstorage:\n  wiredTiger:\n    engineConfig:\n      cacheSizeGB: 2\n",
        "storage:\n  dbPath: /data\n  wiredTiger.engineConfig:\n    cacheSizeGB: 2\t\n",
    ],
)
def test_a_setting_is_changed_and_removed_where_it_is(text: str) -> None:
    name = "storage.wiredTiger.engineConfig.cacheSizeGB"
    assert replace_setting(text, name, 3) == text.replace("2", "3")
    assert replace_setting(text, name, None) == "storage:\n  dbPath: /data\n"


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("storage:\n  b: 1\n  a: 2\t# half\n", "storage:\n  b: 1\n  # half\n"),
        ("b: 1\r\nstorage: # disk\r\n  # why\r\n\r\n  a: 2 # half", "b: 1\r\n# disk\r\n# why\r\n# half"),
        ("\ufeffstorage: # disk\n  a: 2\n# next\nb: '#'\n", "\ufeff# disk\n# next\nb: '#'\n"),
        ("storage: {b: 1,\n  a: # half\n  2}\n", "storage: {b: 1,\n  # half\n  }\n"),
    ],
)
def test_the_comments_of_a_removed_setting_stay(text: str, expected: str) -> None:
    assert replace_setting(text, "storage.a", None) == expected


@pytest.mark.parametrize(
    "value",
    ["[a, # first\n    'b #c']", "\n    - a # first\n    - b#c", ">- # first\n    a,b #c"],
)
def test_the_comments_inside_a_replaced_value_stay_and_are_in_no_plan(value: str) -> None:
    text = f"net:\n  bindIp: {value}\n  # next\n  port: 1\n"
    versions = plan_edits(text, {"net.bindIp": "d"})
    edited = versions[-1][1]
    assert "# first" in edited
    assert "# next" in edited
    assert "first" not in repr(NeededFile.from_versions("mongod.conf", text, versions))
    assert parse_settings(edited) == {"net.bindIp": "d", "net.port": "1"}


def test_a_new_setting_follows_the_last_one_of_its_block() -> None:
    block = "storage:\n  # this disk is an SSD\n  dbPath: /d  # here\n"
    rest = "\n# network\nnet:\n  port: 1\n"
    assert replace_setting(block + rest, "storage.a", 24) == f"{block}  a: 24\n{rest}"


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        ("", "it has no settings"),
        ("# old\ndbpath=/secret", "line 2: name=value is the old format"),
        ("a: [secret\n\n", "line 1: invalid YAML"),
        ("b: 1\na: *secret", "line 2: invalid YAML"),
        ("a: &x {b: 1}\nstorage: *x", "line 1: storage.a cannot be changed without changing another setting"),
        ("a: secret\na: 2", "line 2: a is already set in line 1"),
        ("__exec: secret", "line 1: the settings come from `__exec`"),
        ("storage: secret", "line 1: storage is not a block"),
        ("storage:\n  a: secret", "line 2: storage.a is not a number"),
    ],
)
def test_a_refusal_has_line_and_cause_but_no_value(text: str, cause: str) -> None:
    with pytest.raises(Refused, match=cause) as refusal:
        replace_setting(text, "storage.a", 1)
    assert "secret" not in str(refusal.value)
