"""The WiredTiger cache of a member: in the running process, and in its configuration file."""

from msgspec.structs import replace

from console import api
from plugins._shared.host.textfile import TextFile
from plugins.mongodb.configuration import Document

from .access import MemberAccess
from .process import MongodProcess

MIB, GIB = 2**20, 2**30
WIREDTIGER_CONFIG_SECTION = "storage.wiredTiger.engineConfig"
CACHE_SETTING, CACHE_FLAG = f"{WIREDTIGER_CONFIG_SECTION}.cacheSizeGB", "--wiredTigerCacheSizeGB"


async def inspect_cache(access: MemberAccess, member: str) -> api.CacheFacts:
    """Raises Refused."""
    from .config_text import read_setting, replace_setting

    process = await access.read_process(member)
    if not (status := process.status.get("wiredTiger", {}).get("cache")):
        raise api.Refused("it does not use WiredTiger")
    facts = api.CacheFacts(
        size_bytes=int(status["maximum bytes configured"]),
        used_bytes=int(status["bytes currently in the cache"]),
        is_size_explicit=process.get_option(CACHE_SETTING) is not None,
    )
    try:
        file = await open_cache_config_file(access, member, process)
        text = await file.read()
        replace_setting(text, CACHE_SETTING, 1)  # refuses a layout that cannot be edited
        stored_gib = read_setting(text, CACHE_SETTING)
        stored_bytes = int(stored_gib * 1024) * MIB if stored_gib else None  # as mongod rounds it
        facts = replace(facts, config_path=file.path, configured_bytes=stored_bytes)
        await access.require_privilege(member, "setParameter")
        return replace(facts, resize_problem=await file.find_write_problem())
    except api.Refused as problem:
        return replace(facts, resize_problem=str(problem))


async def open_cache_config_file(access: MemberAccess, member: str, process: MongodProcess) -> TextFile:
    """The configuration file, if its setting decides the cache at the next start. Raises Refused."""
    if process.has_argument(CACHE_FLAG):
        raise api.Refused(f"{CACHE_FLAG} on the command line of its mongod overrides the file: remove it there")
    engine = process.get_option(WIREDTIGER_CONFIG_SECTION) or {}
    if "cacheSizePct" in engine or "cache_size" in engine.get("configString", ""):
        raise api.Refused("its mongod has the cache in cacheSizePct or configString: use cacheSizeGB instead")
    return await access.get_host(member).open_config(process)


def make_cache_command(size_bytes: int) -> Document:
    size = size_bytes if size_bytes % MIB else f"{size_bytes // MIB}M"
    return {"setParameter": 1, "wiredTigerEngineRuntimeConfig": f"cache_size={size}"}
