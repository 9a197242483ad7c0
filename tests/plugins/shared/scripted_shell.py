"""A shell with prepared answers."""

from collections.abc import Sequence

from console import api


class ScriptedShell:
    """Answers the commands that contain one of the keys; others are not installed."""

    def __init__(self, answers: dict[str, str]) -> None:
        self._answers = answers

    async def run(self, argv: Sequence[str], **_: object) -> api.Completed:
        text = next((text for key, text in self._answers.items() if key in " ".join(argv)), None)
        return api.Completed(status=127 if text is None else 0, stdout=text or "", stderr="")
