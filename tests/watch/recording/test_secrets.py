"""A password in a health answer is in nothing that is stored or shown."""

import asyncio
from pathlib import Path

from console.config.clusterfile import ClusterFile
from console.ports.plugins import PluginLoader, find_bundled_dir
from console.session import Session
from console.watch.recording.database import Table
from console.watch.recording.reader import Recording
from console.watch.recording.segments import list_segments, read_documents
from tests.cli.conftest import watchkeeper
from tests.memory import cluster_file
from tests.plugins.support.http_server import answer, serving

BODY = b'{"states": {"mongodb": "error"}, "errors": ["cannot use mongodb://passwork:hunter2@db1:27017/pw"]}'
MASKED = "mongodb://passwork:***@"


async def record_failure(folder: Path) -> Path:
    token = folder / "token"
    token.touch(mode=0o600)
    token.write_text("the-token")
    async with serving(answer(BODY)) as port:
        health = f'health = {{ plugin = "passwork", port = {port}, token = {{ file = "{token}" }} }}'
        text = cluster_file("shop").replace('address = "app1"', f'address = "127.0.0.1"\n{health}')
        file = ClusterFile.decode(text, Path("shop.toml"), PluginLoader((find_bundled_dir("plugins"),)))
        async with Session.open(file, folder, read_only=True, record=True) as session:
            while not session.recorder.incidents:
                session.publish(await session.refresh())
            return session.recorder.recording.path


def test_a_password_in_a_health_answer_is_masked_everywhere(tmp_path: Path) -> None:
    path, export = asyncio.run(record_failure(tmp_path)), tmp_path / "export.sqlite3"
    assert watchkeeper(tmp_path, "replay", str(path), "--export", str(export), "--evidence")[0] == 0
    texts = [
        watchkeeper(tmp_path, *words.split(), str(export))[1] for words in ("replay --json", "report --html --evidence")
    ]
    texts.append(watchkeeper(tmp_path, "report", "--evidence", str(export))[1].replace("\\", ""))
    for recording in map(Recording, (path, export)):
        with recording.open() as database:
            texts.append(repr([read_documents(database, Table.SNAPSHOTS, part) for part in list_segments(database)]))
    assert [(MASKED in text, "hunter2" in text) for text in texts] == [(True, False)] * len(texts)
