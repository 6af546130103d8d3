"""The sitecustomize.py of the hosts: keeps what Python compiles from zip files.

Ansible sends each task as such a file, and a host compiles the same sources again for each. Hosts have cores of their
own for that, but those of a lab share two.
"""
import hashlib
import marshal
import os
import zipimport

compile_source = getattr(zipimport, "_compile_source")


def compile_once(name: str, source: bytes) -> object:
    path = f"/dev/shm/compiled-{os.getuid()}-{hashlib.sha256(source).hexdigest()}"
    if not os.path.exists(path):
        with open(f"{path}.{os.getpid()}", "wb") as new:
            marshal.dump(compile_source(name, source), new)
        os.rename(new.name, path)
    with open(path, "rb") as kept:
        return marshal.loads(kept.read())


setattr(zipimport, "_compile_source", compile_once)
