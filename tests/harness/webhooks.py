"""A receiver of webhooks, which a test can take down, and views of a site's webhooks."""
import contextlib
import http.server
import json
import select
import socket
import threading

from .ports import release_ports, reserve_ports
from .programs import must


class Hook:
    """`accepted` has (path, headers, body) of each request that got 200 and no page. `respond` maps a body to a status
    and a response, which may be a list of chunks, or to None for no response at all. While the receiver is not up, its
    port refuses connections."""

    def __init__(self, context=None, host="127.0.0.1", poll_s=0.02):
        self.accepted, self.respond, self.context, self.server = [], lambda body: (200, b""), context, None
        self.tunnels, self.host, self.poll_s = [], host, poll_s
        self.wants_login = True  # As a proxy.
        self.port = reserve_ports(1)
        self.url = f"{'https' if context else 'http'}://{host}:{self.port}"

    def up(self):
        hook = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                body = self.rfile.read(int(self.headers["Content-Length"]))
                if (response := hook.respond(body)) is None:
                    self.rfile.read(1)  # Until the sender times out.
                    return
                if response == (200, b""):
                    hook.accepted.append((self.path, self.headers, body))
                self.send_response(response[0])
                text = response[1]
                if isinstance(text, list):
                    self.send_header("Transfer-Encoding", "chunked")
                    text = b"".join(b"%x\r\n%s\r\n" % (len(chunk), chunk) for chunk in [*text, b""])
                else:
                    self.send_header("Content-Length", str(len(text)))
                self.end_headers()
                self.wfile.write(text)

            def do_CONNECT(self):
                """As a proxy, it opens tunnels to ports of the loopback address only."""
                hook.tunnels.append((self.path, self.headers["Proxy-Authorization"]))
                if hook.wants_login and not self.headers["Proxy-Authorization"]:
                    self.send_error(407)
                    return
                with socket.create_connection(("127.0.0.1", int(self.path.rpartition(":")[2]))) as far:
                    self.wfile.write(b"HTTP/1.1 200 OK\r\n\r\n")
                    other = {far: self.connection, self.connection: far}
                    with contextlib.suppress(OSError):
                        while data := (source := select.select(list(other), [], [])[0][0]).recv(65536):
                            other[source].sendall(data)

            def log_message(self, *_):
                pass

        self.server = http.server.ThreadingHTTPServer((self.host, self.port), Handler)
        if self.context:
            self.server.socket = self.context.wrap_socket(self.server.socket, server_side=True)
        threading.Thread(target=self.server.serve_forever, args=(self.poll_s,), daemon=True).start()

    def down(self):
        if self.server:
            self.server.shutdown()
            self.server.server_close()
        self.server = None

    def __enter__(self):
        self.up()
        return self

    def __exit__(self, *_):
        self.down()
        release_ports(self.port)

    def messages(self):
        return [json.loads(body) for *_, body in list(self.accepted)]

    def told(self, oven):
        """The statuses of the alert with this label `id`, in order. A repeat of the last message is left out."""
        each = [(alert["status"], alert["startsAt"]) for message in self.messages() for alert in message["alerts"]
                if alert["labels"].get("id") == oven]
        return [one[0] for at, one in enumerate(each) if at == 0 or one != each[at - 1]]


def put(node, name, document):
    must(node.run("config", "put", name, "-", data=document if isinstance(document, str) else json.dumps(document)))


def counts(node, name):
    return next((each for each in node.status()["rules"]["webhooks"] if each["name"] == name), None)


def problem(node, name, kind="webhook"):
    return " ".join(each["error"] for each in node.status()["task_problems"]
                    if (each["kind"], each["name"]) == (kind, name))
