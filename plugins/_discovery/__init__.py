"""Reads a host that no cluster file describes yet: its services, and what it knows about the rest of its cluster."""

from plugins.mongodb.survey import ReplicaSetSurvey

from . import access_logs, application, balancers, flags, members, names
from .inventory import InventoryReader


class Survey:
    """The read-only questions that `init` asks of Linux hosts with HAProxy or nginx, keepalived and MongoDB."""

    read_balancers = staticmethod(balancers.read_balancers)
    read_peers = staticmethod(balancers.read_peers)
    read_application = staticmethod(application.read_application)
    find_access_log = staticmethod(access_logs.find_access_log)
    describe_flag_setup = staticmethod(flags.describe_flag_setup)
    check_flag_path = staticmethod(flags.check_flag_path)
    read_member_tls = staticmethod(members.read_member_tls)
    read_local_authorities = staticmethod(members.read_local_authorities)
    look_up_addresses = staticmethod(names.look_up_addresses)
    list_aliases = staticmethod(names.list_aliases)


PROVIDES = {"inventory": InventoryReader, "survey": Survey, "address": ReplicaSetSurvey}
