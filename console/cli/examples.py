"""The examples at the end of the help of the main commands."""

EXAMPLES_BY_COMMAND = {
    "": {
        "Try it on a lab on this machine": "demo",
        "Find your cluster, starting at one load balancer": "init lb1",
        "Show the state of the cluster": "status",
        "Drain a server; it shows the plan and asks first": 'run drain app2 --reason "kernel update"',
    },
    "init": {
        "Find the cluster, starting at one load balancer": "init lb1",
        "Start at two load balancers, with an account and a name": "init ann@lb1 ann@lb2 --name shop",
    },
    "status": {
        "Show the state of one of your clusters": "status --cluster shop",
        "Keep it up to date, until Ctrl-C": "status --watch",
    },
    "readiness": {
        "Show what the loss or the reboot of each machine would mean": "readiness",
        "Show every test, also those that have passed": "--plain readiness",
    },
    "timeline": {
        "Show incidents and changes, the newest first": "timeline",
        "Also show every event of each incident": "timeline --events",
    },
    "plan": {
        "Show the impact and the steps of a drain": "plan drain app2",
        "Show every check and command of a step-down": "plan step-down --details",
    },
    "run": {
        "Drain a server; it shows the plan and asks first": 'run drain app2 --reason "kernel update"',
        "Put it back into service, without a question": 'run ready app2 --reason "updated" --yes',
    },
    "run drain": {
        "Show the plan, ask, and drain app2": 'run drain app2 --reason "kernel update"',
        "In a script; wait up to 5 min for its sessions": 'run drain app2 --deadline 5min --reason "deploy" --yes',
        "Put it back into service afterwards": 'run ready app2 --reason "updated"',
    },
    "run step-down": {
        "Let the members elect another Primary": 'run step-down --reason "patch db1"',
        "Make db2 the Primary": 'run step-down --to db2 --reason "patch db1"',
    },
    "run add-secondary": {
        "Add db4 without a vote, beside three voters": 'run add-secondary db4 --votes 0 --reason "a fourth copy"',
        "Add db4 with a vote": 'run add-secondary db4 --reason "replaces db3"',
    },
    "run resize": {
        "Give db2 more memory; its cache follows": 'run resize db2 --memory 8GiB --reason "more data"',
        "Grow its disk": 'run resize db2 --disk 200GiB --reason "disk is 85 % full"',
    },
    "runbook": {
        "List the runbooks": "runbook list",
        "Read the stages of one": "runbook show rolling-restart",
        "Run it": 'runbook run rolling-restart --reason "new settings"',
    },
    "runbook run": {
        "Plan all stages, and change nothing": "runbook run rolling-restart --dry-run",
        "Drain two servers in turn": 'runbook run drain app1 app2 --reason "new switch"',
    },
}
"""The examples of each command, by its words: what each example does, and its arguments."""
