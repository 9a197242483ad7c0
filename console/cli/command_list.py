"""The commands. Their modules are loaded when they are used."""

COMMAND_MODULES = {
    "status": "status",
    "check": "status",
    "advise": "advise",
    "events": "status",
    "topology": "topology",
    "timeline": "timeline",
    "record": "record",
    "plan": "change",
    "run": "change",
    "runbook": "runbook",
    "journal": "journal",
    "lab": "lab",
    "demo": "lab",
    "info": "config",
    "config": "config",
    "hosts": "hosts",
    "plugins": "plugins",
    "raw": "logs",
    "logs": "logs",
    "keys": "keys",
    "fleet": "fleet",
    "init": "init",
    "serve": "serve",
}
"""Each command, and the module in `commands` that defines it."""
