#!/usr/bin/python
"""What a restore needs to know about a backup before it touches a host."""
import glob
import os
import re
import tarfile
import zlib
from typing import Any

from ansible.module_utils.basic import AnsibleModule  # type: ignore

DOCUMENTATION = """
module: millrace_archive_info
short_description: Reads what the playbook backup has fetched
description: >-
  Changes nothing. It fails if an archive is truncated or contains no data directory, or if a part is missing.
author: The Millrace maintainers
options:
  path:
    description: The archive, or the folder of a backup in parts.
    type: path
    required: true
  node_ids:
    description: The data nodes of the site that is to be restored.
    type: list
    elements: int
    required: true
"""

EXAMPLES = """
- name: Read the archive
  millrace.edge.millrace_archive_info:
    path: /srv/backups/2026-03-02T091407Z.tar.gz
    node_ids: [1, 2, 3]
"""

RETURN = """
node_ids:
  description: The node ids in the charter, in ascending order. Empty if the backup has no charter.
  returned: success
  type: list
has_map:
  description: Whether the backup has a site map, so that it can be restored to any nodes.
  returned: success
  type: bool
parts_by_node:
  description: >-
    For each of the given node ids, the archives that the node needs, with their C(path), their size in C(archive_bytes)
    and that of their files in C(data_bytes).
  returned: success
  type: dict
"""

FIXED_SETTINGS_BYTES_MAX = 4096
Part = dict[str, Any]


def read_part(path: str) -> Part:
    size, fixed_settings, top = 0, "", set()
    with tarfile.open(path) as archive:
        for member in archive:
            name = os.path.normpath(member.name)
            size += member.size
            top.add("".join(name.partition("/")[:2]))
            if name == "charter" and (file := archive.extractfile(member)):
                fixed_settings = file.read(FIXED_SETTINGS_BYTES_MAX).decode(errors="replace")
    if "log/" not in top:
        raise tarfile.ReadError(f"{os.path.basename(path)} has no folder 'log' at its top level")
    return {"path": path, "archive_bytes": os.path.getsize(path), "data_bytes": size, "charter": fixed_settings,
            "has_map": " site_id=" in fixed_settings,
            "shards": sorted({int(found[1]) for name in top if (found := re.fullmatch(r"shard-(\d+)/?", name))})}


def numbers(fixed_settings: str, name: str) -> list[int]:
    return [int(number) for number in re.findall(r"\d+", "".join(re.findall(rf" {name}=([\d,]+)", fixed_settings)))]


def parts_by_node(parts: list[Part], node_ids: list[int]) -> dict[str, list[Part]]:
    """`millrace restore` deals the shards out in the order of the ids. The lowest id also gets the meta group, from the
    last part. A node that gets no shard needs any one part. The parts of a conversion overlap, and any of them may have
    the latest state of a group."""
    needs: dict[int, set[int]] = {number: set() for number in sorted(node_ids)}
    needs[min(node_ids)].add(len(parts) - 1)
    for shard in range(sum(numbers(parts[0]["charter"], "shards")) if parts[0]["has_map"] else 0):
        sources = [at for at, part in enumerate(parts) if shard in part["shards"]]
        if not sources:
            raise tarfile.ReadError(f"shard {shard} is missing. For a backup in parts, name the folder")
        needs[list(needs)[shard % len(needs)]].update(sources)
        needs[min(node_ids)].update(range(len(parts)) if sources[1:] else [])
    return {str(number): [parts[at] for at in sorted(needed or {len(parts) - 1})] for number, needed in needs.items()}


def inspect(path: str, node_ids: list[int]) -> dict[str, Any]:
    paths = sorted(glob.glob(f"{glob.escape(path)}/part-*.tar.gz")) if os.path.isdir(path) else [path]
    if not paths:
        raise tarfile.ReadError("it has no files part-NN.tar.gz")
    parts = list(map(read_part, paths))
    needed = parts_by_node(parts, node_ids)
    return {"node_ids": numbers(parts[0]["charter"], "nodes"), "has_map": parts[0]["has_map"],
            "parts_by_node": needed if node_ids[1:] else dict.fromkeys(needed, parts)}


def main() -> None:
    module = AnsibleModule({"path": {"type": "path", "required": True},
                            "node_ids": {"type": "list", "elements": "int", "required": True}},
                           supports_check_mode=True)
    try:
        module.exit_json(changed=False, **inspect(**module.params))
    except (OSError, EOFError, zlib.error, tarfile.TarError) as error:
        module.fail_json(msg=f"{module.params['path']} is not a complete backup: {error}")


if __name__ == "__main__":
    main()
