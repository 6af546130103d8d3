"""Runs the module of the task's name, and saves the `files` of its result in `folder` on the controller.

Those files are keys and tokens. With no_log, a task would hide its errors too, so this plugin hides only the module's
raw output, and takes the files out of the result before Ansible prints it. The plugins of other modules link to it.

Invariants: a file is complete or absent, has the mode 0600 from its creation, and is on disk when the task ends. An
existing site.key is never replaced or removed.
"""
import os
import pathlib
import tempfile
from typing import Any

from ansible.plugins.action import ActionBase  # type: ignore

SITE_KEY = "site.key"
CACHE = "tokens.json"  # It only saves logins, so writing it is no change.


def sync(folder: pathlib.Path) -> None:
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def write(path: pathlib.Path, text: str) -> None:
    for folder in (path.parent.parent, path.parent):
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    if not (ignore := path.parent.parent / ".gitignore").exists():
        ignore.write_text("*\n", encoding="utf-8")
    with tempfile.TemporaryDirectory(dir=path.parent, prefix=".new-") as staging:
        with open(os.open(f"{staging}/file", os.O_WRONLY | os.O_CREAT, 0o600), "w", encoding="utf-8") as file:
            file.write(text)
            file.flush()
            os.fsync(file.fileno())
        # Unlike a rename, a link fails if another run has saved a key meanwhile.
        if path.name == SITE_KEY:
            os.link(f"{staging}/file", path)
        else:
            os.replace(f"{staging}/file", path)
    sync(path.parent)
    sync(path.parent.parent)


def save(folder: pathlib.Path, files: dict[str, str | None], check_mode: bool) -> bool:
    """None removes a file. Returns whether anything has changed. The names come from a host, so they are checked."""
    changed = False
    for name, text in sorted(files.items(), key=lambda item: item[0] != SITE_KEY):
        if "/" in name or name in ("", ".", ".."):
            raise ValueError(f"{name!r} cannot be the name of a file in {folder}.")
        path = folder / name
        present = path.read_text(encoding="utf-8") if path.exists() else None
        if present == text:
            continue
        if name == SITE_KEY and present is not None:
            raise ValueError(f"{path} is the key of another site, whose backups need it. Move {folder} to a safe "
                             "place, and run the playbook again.")
        changed |= name != CACHE
        if check_mode:
            continue
        if text is None:
            path.unlink()
        else:
            write(path, text)
    return changed


class ActionModule(ActionBase):  # type: ignore
    def run(self, tmp: None = None, task_vars: Any = None) -> dict[str, Any]:
        super().run(tmp, task_vars)
        arguments = dict(self._task.args)
        folder = pathlib.Path(arguments.pop("folder")).expanduser()
        # Which of these decides depends on the release of Ansible.
        owners = (self._task, self._play_context, self._connection._play_context)
        before = [owner.no_log for owner in owners]
        try:
            for owner in owners:
                owner.no_log = True
            raw = self._execute_module(module_args=arguments, task_vars=task_vars)
        finally:
            for owner, no_log in zip(owners, before):
                owner.no_log = no_log
            self._remove_tmp_path(self._connection._shell.tmpdir)
        # Output that Ansible could not parse is in module_stdout, and may have secrets too.
        result = {key: raw[key] for key in ("changed", "failed", "msg", "exception", "warnings", "refused")
                  if key in raw}
        try:
            result["changed"] = save(folder, raw.get("files", {}), self._task.check_mode) or raw.get("changed", False)
        except (OSError, ValueError) as error:
            result.update(failed=True, msg=str(error))
        return result
