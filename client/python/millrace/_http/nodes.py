"""Requests to the nodes of a site. Any node serves the whole site, so a client keeps to one until that fails.

A response counts only if it has the header of a node of 0.14.0 or later, and only as far as its body has arrived.
Redirects are not followed, so a token goes to no address but those that were given.

Thread: one at a time. Another thread takes another() connection.
"""
import contextlib
import http.client
import json
import re
import socket
import ssl
import time
from collections.abc import Callable, Iterator
from typing import Any, TypeVar

from .._errors import Error, make
from .settings import Settings

_T = TypeVar("_T")
_VERSION_HEADER, _VERSION_START = "X-Influxdb-Version", "1.8-millrace"
_RELEASE_MIN = [0, 14]
_PIECE_BYTES = 64 * 1024
_RECORD_BYTES = 16 * 1024  # With TLS, one read gives no more.
_ERROR_BYTES = 1024 * 1024
_PAUSE_MIN_S, _PAUSE_MAX_S = 0.02, 1.0
_TCP_S = 4.5  # A round trip of 3 s, after the kernel has repeated its SYN. A lookup does not count.
_CODES = {400: "invalid", 401: "denied", 403: "denied", 404: "not found", 413: "too large", 414: "too large",
          422: "limit"}


class Failure(Exception):
    """An attempt has failed, and another one may succeed."""

    def __init__(self, text: str, *, was_sent: bool = True, is_timeout: bool = False, is_lasting: bool = False,
                 is_outdated: bool = False, wait_s: float = 0) -> None:
        super().__init__(text)
        self.was_sent = was_sent  # The node may have carried out the request.
        self.is_timeout = is_timeout
        self.is_lasting = is_lasting  # The address, the certificate or the release is wrong.
        self.is_outdated = is_outdated  # The node runs a release that this package does not support.
        self.wait_s = wait_s

    def error(self) -> Error:
        return make("version" if self.is_outdated else "timeout" if self.is_timeout else "unavailable", str(self))


class Response:
    def __init__(self, raw: http.client.HTTPResponse, node: str) -> None:
        self._raw, self.node = raw, node
        self.status, self.type = raw.status, raw.headers.get_content_type()
        self.reason = raw.getheader("X-Millrace-Reason")

    def broken(self, why: str) -> Failure:
        return Failure(f"{self.node}: the response is incomplete: {why}")

    def read(self, needed: int = 0) -> bytes:
        """The next piece of the body, which is empty only at its end. Waiting for `needed` bytes is faster."""
        try:
            piece = self._raw.read(needed) if needed > _RECORD_BYTES else self._raw.read1(_RECORD_BYTES)
        except TimeoutError:
            raise Failure(f"{self.node}: the response is incomplete: the node is silent", is_timeout=True) from None
        except (OSError, http.client.HTTPException, ValueError):
            raise self.broken("the connection was lost") from None
        if not piece and self._raw.length:  # http.client does not check Content-Length in this call.
            raise self.broken("the connection was closed")
        if not piece:
            self._raw.close()
        return piece

    def json(self, most: float = _ERROR_BYTES, parse: Callable[[bytes], Any] = json.loads) -> dict[str, Any]:
        body = bytearray()
        while len(body) <= most and (piece := self.read()):
            body += piece
        with contextlib.suppress(ValueError):
            if isinstance(found := parse(bytes(body)), dict):
                return found
        raise self.broken("it is not a JSON object")

    def error(self, body: dict[str, Any]) -> Error | Failure:
        """What a status other than success means."""
        text = str(body.get("error", f"HTTP status {self.status}"))
        if self.status == 429 or self.status >= 500:
            wait = self._raw.getheader("Retry-After", "")
            return Failure(f"{self.node}: {text}", is_timeout=body.get("errorType") == "timeout",
                           wait_s=int(wait) if wait.isdecimal() else 0)
        return make(_CODES.get(self.status, "invalid"), text)


class Nodes:
    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self._at = 0
        self._connection: http.client.HTTPConnection | None = None

    def another(self) -> "Nodes":
        other = Nodes(self.settings)
        other._at = self._at
        return other

    def disconnect(self) -> None:
        """This also cancels a query."""
        connection, self._connection = self._connection, None
        if connection:
            connection.close()

    __del__ = disconnect

    def _name(self) -> str:
        host, port = self.settings.nodes[self._at]
        return f"{'https' if self.settings.tls else 'http'}://{f'[{host}]' if ':' in host else host}:{port}"

    def _connect(self, timeout_s: float) -> http.client.HTTPConnection:
        (host, port), tls = self.settings.nodes[self._at], self.settings.tls
        timeout_s = min(timeout_s, self.settings.connect_timeout_s)
        connection = (http.client.HTTPSConnection(host, port, timeout=timeout_s, context=tls) if tls
                      else http.client.HTTPConnection(host, port, timeout=timeout_s))
        step, limit_s = "TCP", min(timeout_s, _TCP_S)
        try:
            connection.sock = socket.create_connection((host, port), limit_s)
            connection.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if tls:
                step, limit_s = "TLS", timeout_s
                connection.sock.settimeout(limit_s)
                connection.sock = tls.wrap_socket(connection.sock, server_hostname=host)
        except socket.gaierror as error:
            raise Failure(f"{self._name()}: cannot connect: cannot resolve the hostname: {error.strerror}",
                          was_sent=False) from None
        except TimeoutError:
            raise Failure(f"{self._name()}: cannot connect: no response to the {step} handshake within {limit_s:.3g} s",
                          was_sent=False) from None
        except ssl.SSLCertVerificationError as error:
            raise Failure(f"{self._name()}: its certificate is not trusted ({error.verify_message}): pass the site's "
                          "CA as tls_ca, and use a name that the certificate has", was_sent=False,
                          is_lasting=True) from None
        except OSError as error:
            advice = "; check that this is an HTTP port with TLS" if isinstance(error, ssl.SSLError) else ""
            raise Failure(f"{self._name()}: cannot connect: {error.strerror or error}{advice}",
                          was_sent=False) from None
        return connection

    def post(self, path: str, body: bytes, headers: dict[str, str], timeout_s: float) -> Response:
        """Send one request. The caller reads the whole response, or disconnects. Raises Failure."""
        if self._connection is None or self._connection.sock is None:
            self._connection = self._connect(timeout_s)
        connection, token = self._connection, self.settings.token
        headers = {"Content-Length": str(len(body)), "User-Agent": "python-millrace", **headers}
        headers |= {"Authorization": f"Bearer {token}"} if token else {}
        # The timeout applies to each piece, so that a slow link does not count as a silent one.
        pieces = (body[at:at + _PIECE_BYTES] for at in range(0, len(body), _PIECE_BYTES))
        try:
            connection.sock.settimeout(timeout_s)
            with contextlib.suppress(ConnectionError, ssl.SSLEOFError):  # A node may refuse before it has read all.
                connection.request("POST", path, pieces, headers)
            raw = connection.getresponse()
        except TimeoutError:
            raise Failure(f"{self._name()}: no response within {timeout_s:.3g} s", is_timeout=True) from None
        except (OSError, http.client.HTTPException) as error:
            raise Failure(f"{self._name()}: the connection ended without an HTTP response ({type(error).__name__}): "
                          "the node has stopped, or this is not its HTTP port, or it requires TLS") from None
        version = raw.getheader(_VERSION_HEADER, "")
        if not version.startswith(_VERSION_START):
            raw.close()
            # A node that demands TLS sends these without its header. A write gets 503, as from a busy proxy.
            if raw.status in (403, 503) and not self.settings.tls:
                raise Failure(f"{self._name()}: the port refuses plain HTTP ({raw.status}): if the site requires TLS, "
                              "use https:// and pass its CA as tls_ca", is_lasting=raw.status == 403)
            raise Failure(f"{self._name()}: the response ({raw.status}, {raw.headers.get_content_type()}) is not from "
                          "a Millrace node: check the address, and whether a proxy or a login page is in between",
                          is_lasting=raw.status < 500 and raw.status not in (408, 429))
        release = version.removeprefix(_VERSION_START)
        if [int(part) for part in re.findall(r"\d+", release)] < _RELEASE_MIN:
            raw.close()
            raise Failure(f"{self._name()}: the node runs release {release}, but this package needs 0.14.0 or later: "
                          "upgrade the site, or install release 0.14.0 of the package", is_lasting=True,
                          is_outdated=True)
        return Response(raw, self._name())

    @contextlib.contextmanager
    def attempt(self) -> Iterator[None]:
        """After any exception, Ctrl-C included, the connection may be in the middle of a response."""
        try:
            yield
        except BaseException as error:
            self.disconnect()
            if isinstance(error, Failure):
                self._at = (self._at + 1) % len(self.settings.nodes)
            raise

    def retry(self, work: Callable[[], _T], deadline: float,
              may_repeat: Callable[[Failure], bool] = lambda failure: True) -> _T:
        """Call `work` at one node after another, until it raises no Failure or time.monotonic() reaches `deadline`.

        Each node is tried at least once. The Failure at the end has the last reason for each node.
        """
        failures: dict[int, Failure] = {}
        count, attempts, pause_s, was_sent = len(self.settings.nodes), 0, _PAUSE_MIN_S, False
        while True:
            at = self._at
            try:
                with self.attempt():
                    return work()
            except Failure as failure:
                failures[at], attempts, was_sent = failure, attempts + 1, was_sent or failure.was_sent
                last = failure
            is_allowed, left_s = may_repeat(last), deadline - time.monotonic()
            if is_allowed and attempts % count != 0:
                continue
            if not is_allowed or left_s <= 0 or all(failure.is_lasting for failure in failures.values()):
                raise Failure("; ".join(map(str, failures.values())), was_sent=was_sent, is_timeout=last.is_timeout,
                              is_outdated=all(failure.is_outdated for failure in failures.values()))
            time.sleep(min(left_s, max(pause_s, min(failure.wait_s for failure in failures.values()))))
            pause_s = min(2 * pause_s, _PAUSE_MAX_S)

    def log_in(self) -> None:
        """Find a node, and check the token. A request without a query does that even if the site has no quorum."""
        count, limit_s = len(self.settings.nodes), self.settings.connect_timeout_s

        def work(timeout_s: float = limit_s) -> None:
            response = self.post("/query", b"", {}, timeout_s)
            error = response.error(response.json())
            if response.status == 404:
                raise Failure(f"{response.node}: this is the admin port: use the HTTP port, by default 7401",
                              is_lasting=True)
            if response.status not in (400, 403):
                raise error

        if count > 1:  # A dead node is left quickly. If none responds in that time, the link may be slow.
            with contextlib.suppress(Failure):
                return self.retry(lambda: work(limit_s / (2 * count)), 0)
        try:
            self.retry(work, time.monotonic() + limit_s)
        except Failure as failure:
            if failure.is_outdated:
                raise failure.error() from None
            raise make("unavailable", f"no node can be reached: {failure}") from None
