"""The commands. Their modules are loaded when they are used."""

COMMAND_MODULES_BY_TASK = {
    "Main commands": {
        "status": "status",
        "plan": "change",
        "run": "change",
        "runbook": "runbook",
        "timeline": "timeline",
        "readiness": "readiness",
    },
    "Try it and set it up": {"demo": "lab", "lab": "lab", "init": "init", "config": "config", "hosts": "hosts"},
    "See more of the cluster": {
        "check": "status",
        "events": "status",
        "topology": "topology",
        "advise": "advise",
        "fleet": "fleet",
    },
    "Work on the nodes": {"logs": "logs", "operations": "operations", "raw": "logs", "replace": "replace"},
    "Find out what happened": {"report": "report", "replay": "replay", "journal": "journal"},
    "Run it as a service": {"record": "record", "serve": "serve"},
    "About this installation": {
        "help": "manual",
        "info": "config",
        "keys": "keys",
        "plugins": "plugins",
        "completion": "completion",
    },
}
"""The sections of the help: each command, and the module in `commands` that defines it."""

COMMAND_MODULES = {name: module for modules in COMMAND_MODULES_BY_TASK.values() for name, module in modules.items()}
