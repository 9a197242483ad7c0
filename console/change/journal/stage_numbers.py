"""The number of a runbook's stage, from the key under which the journal stores it."""


def format_stage_number(key: str) -> str:
    """The number of a stage in its file: `4.1` for `4/app1/1`."""
    number, *inner = key.split("/")
    return f"{number}.{inner[-1]}" if inner else number


def get_rolled_back_key(key: str) -> str:
    """Return the key of the stage that a rollback undoes: `4/app1/1` for `back/4/app1/1/app1`. Other keys stay."""
    return key.removeprefix("back/").rpartition("/")[0] if key.startswith("back/") else key


def describe_stage_key(key: str) -> str:
    """Return the words for the key of a stage, such as `stage 4.1 for app1` or `rollback of stage 2`."""
    own_key = get_rolled_back_key(key)
    (_, *inner) = own_key.split("/")
    text = f"stage {format_stage_number(own_key)}" + (f" for {inner[0]}" if inner else "")
    return text if own_key == key else f"rollback of {text}"
