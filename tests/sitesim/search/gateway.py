"""A gateway that scrapes an exporter on its own host, and runs the uplink to a center if there is one."""
import json
import socket
from typing import Optional

from .running import start_thread
from .site import DATABASE, Machine, Site

EXPORTER_PORT = 9100
METRIC = "scrape_number"


class Gateway(Machine):
    """The exporter's only sample counts the scrapes, so the site must get each number once."""
    EVERY_S = 2

    def __init__(self, number: int, site: Site, center: Optional[Site]) -> None:
        super().__init__("gateway", number, "millrace-gateway")
        self.scrapes = 0
        with self.host:
            start_thread(self.export, socket.create_server((self.host.address, EXPORTER_PORT)))
        self.config.write_text(json.dumps({"scrape": [
            {"job": "counter", "targets": [f"{self.host.address}:{EXPORTER_PORT}"], "database": DATABASE,
             "every": f"{self.EVERY_S}s"}]}))
        self.must("join", site.nodes[0].must("cluster", "invite", "--gateway"), "--config", self.config, "--no-start")
        self.start()
        if center:
            invitation = center.nodes[0].must("uplink", "invite", "plant", "--into", DATABASE)
            site.nodes[0].must("join", invitation, "--db", DATABASE)

    def samples(self) -> str:
        return f"{METRIC} {self.scrapes}\n"

    def export(self, server: socket.socket) -> None:
        while True:
            with server.accept()[0] as connection, connection.makefile("rb") as request:
                while request.readline().strip():
                    pass
                self.scrapes += 1
                body = self.samples()
                connection.sendall(f"HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nContent-Length: {len(body)}\r\n"
                                   f"Connection: close\r\n\r\n{body}".encode())
