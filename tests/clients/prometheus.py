"""Debian's Prometheus and node exporter, on loopback."""
import contextlib
import json
import pathlib
import subprocess
from typing import Any, ContextManager, Iterator

from harness import prometheus_wire as wire, wait_until
from .tools import daemon, require

BASE = "/prometheus/metrics"


@contextlib.contextmanager
def prometheus(folder: pathlib.Path, port: int, **config: Any) -> Iterator[None]:
    def ready() -> bool:
        assert process.poll() is None, (folder / "log").read_text()
        with contextlib.suppress(OSError):
            return wire.send(port, "/-/ready").status == 200
        return False

    require("prometheus", "prometheus")
    folder.mkdir()
    (folder / "prometheus.yml").write_text(json.dumps(config))
    with open(folder / "log", "wb") as log, subprocess.Popen(
            ["prometheus", f"--config.file={folder}/prometheus.yml", f"--storage.tsdb.path={folder}/data",
             f"--web.listen-address=127.0.0.1:{port}", "--web.enable-admin-api"], stderr=log) as process:
        try:
            wait_until(ready, "Prometheus does not start")
            yield
        finally:
            process.kill()


def figure(port: int, name: str) -> float:
    return next(float(line.split()[-1]) for line in wire.send(port, "/metrics").body.decode().splitlines()
                if line.startswith(f"prometheus_remote_storage_{name}{{"))


def exporter(port: int, collectors: list[str]) -> ContextManager[None]:
    require("prometheus", "prometheus-node-exporter")
    return daemon("prometheus-node-exporter", f"--web.listen-address=127.0.0.1:{port}", "--log.level=error",
                  "--collector.disable-defaults", *(f"--collector.{name}" for name in collectors))
