"""The settings of a client, from the same sources and with the same precedence as in client/lib/login.c.

No error quotes a connection string or a line of the file, because either may hold a token.
"""
import codecs
import dataclasses
import os
import re
import ssl
import urllib.parse

from .._errors import Error, InvalidError, make

_NATIVE_PORT, _HTTP_PORT = 7400, 7401
_NODES_MAX = 16
_FILE_MAX = 16 * 1024
_SHARED = ("node", "tls-ca", "tls-cert", "tls-key", "token")  # The environment and the file can set these too.
_PARAMETERS = (*_SHARED[1:], "token-file", "timeout", "connect-timeout", "linger", "buffer")
_SECONDS = {"ms": 0.001, "s": 1, "sec": 1, "m": 60, "min": 60, "h": 3600, "d": 86400}
_BYTES = {"": 1, "b": 1, "kb": 10**3, "mb": 10**6, "gb": 10**9, "kib": 2**10, "mib": 2**20, "gib": 2**30}
_URL = re.compile(r"(millrace|https?)://([^/?]*)(?:/([^?]*))?(?:\?(.*))?", re.DOTALL)
_HTTP = re.compile(r"https?://")
_NODE = re.compile(r"(?:\[([\da-fA-F:.]+(?:%\w+)?)\]|((?:[\w-]{1,63}\.)*[\w-]{1,63}\.?))(?::(\d{1,5}))?", re.ASCII)
_TOKEN = re.compile(r"mrt_[0-9a-fA-F]{16}")


@dataclasses.dataclass(frozen=True)
class Settings:
    nodes: list[tuple[str, int]]
    database: str
    tls: ssl.SSLContext | None
    token: str = dataclasses.field(repr=False)
    timeout_s: float
    connect_timeout_s: float
    linger_s: float
    buffer_bytes: int


def _bad_url(text: str) -> Error:
    return InvalidError(f"connection string: {text}")


def _parse(text: str) -> dict[str, str]:
    """The parts that a connection string or a list of addresses has."""
    if text.startswith("/") or not (":/" in text or set(text) & set("?=@") or _TOKEN.search(text)):
        return {"node": text} if text else {}
    start, mark, parameters = text.partition("?")
    start = start.replace(f",{start.partition('://')[0]}://", ",")  # Each node may repeat the scheme.
    if not (url := _URL.fullmatch(start + mark + parameters)):
        raise _bad_url("expected millrace://, http:// or https://, followed by HOST:PORT,.../DATABASE?NAME=VALUE&...")
    if "@" in url[2]:
        raise _bad_url("there is no USER:PASSWORD@: use ?token= or ?token-file=")
    if url[2].endswith(":") and (url[3] or "").startswith("/"):
        raise _bad_url("all nodes must have the same scheme")
    parts = {name: value for name, value in (("node", url[2]), ("database", url[3])) if value}
    for number, parameter in enumerate((url[4] or "").split("&"), 1):
        name, equals, value = parameter.partition("=")
        if parameter and (not equals or name not in _PARAMETERS):
            raise _bad_url(f"parameter {number} is unknown: expected {', '.join(_PARAMETERS)}, followed by =VALUE")
        if parameter and name in parts:
            raise _bad_url(f"{name} is given twice")
        parts |= {name: value} if parameter else {}
    for name, value in parts.items():
        if re.search(r"[?&=]|%(?![0-9a-fA-F]{2})|%00", value):
            raise _bad_url(f"{name} contains ?, &, = or a % without two hex digits: write %3F, %26, %3D or %25")
        parts[name] = os.fsdecode(urllib.parse.unquote_to_bytes(value))
        if name != "token" and _TOKEN.search(parts[name]):
            raise _bad_url(f"{name} contains a token: pass it as ?token=")
    if "token" in parts and "token-file" in parts:
        raise _bad_url("token and token-file are mutually exclusive")
    return parts | ({} if url[1] == "millrace" else {"scheme": url[1]})


def _read_text(path: str) -> str:
    with open(path, "rb") as file:
        data = file.read(_FILE_MAX + 1)
    if len(data) > _FILE_MAX:
        raise InvalidError(f"{path}: more than {_FILE_MAX} bytes")
    is_wide = data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))  # As PowerShell writes files.
    return data.decode("utf-16" if is_wide else "utf-8-sig", "replace")


def _read_file() -> dict[str, str]:
    named = os.environ.get("MILLRACE_CONFIG")
    usual = [os.path.expanduser("~/.config/millrace/client.conf"), "/etc/millrace/client.conf"]
    for path in usual if named is None else filter(None, [named]):
        try:
            text = _read_text(path)
        except OSError as error:
            if named:
                raise InvalidError(f"{path}: {error.strerror}") from None
            continue
        values: dict[str, str] = {}
        for number, line in enumerate(map(str.strip, text.split("\n")), 1):
            name, equals, value = map(str.strip, line.partition("="))
            if equals and name in _SHARED:
                values.setdefault(name, value)
            elif line and not line.startswith("#"):
                raise InvalidError(f"{path}:{number}: expected node, tls-ca, tls-cert, tls-key or token = value")
        return values
    return {}


def _gather(address: str) -> dict[str, str]:
    parts = _parse(address)
    variables = {name: os.environ.get("MILLRACE_" + name.upper().replace("-", "_")) for name in _SHARED}
    configured = _read_file() | {name: value for name, value in variables.items() if value is not None}
    node = configured.pop("node", "")
    fallback = {} if "node" in parts else _parse(node)
    if "token" in parts or "token-file" in parts:
        fallback = {name: value for name, value in fallback.items() if not name.startswith("token")}
    return configured | fallback | parts


def names_http(address: str) -> bool:
    """Whether the address is an HTTP URL, or leaves the nodes to a setting that is one. Raises InvalidError."""
    return bool(_HTTP.match(address)) or "scheme" in _gather(address)


def _nodes(parts: dict[str, str]) -> list[tuple[str, int]]:
    """Without an HTTP scheme, the addresses are probably those that the other clients of the site use."""
    text = parts.get("node", "127.0.0.1")
    nodes: list[tuple[str, int]] = []
    if text.startswith("/"):
        raise InvalidError(f"{text} is an admin socket, which needs the extension module: connect to http://HOST:7401 "
                           "or https://HOST:7401")
    for node in text.split(","):
        if not (found := _NODE.fullmatch(node.strip())) or not 0 < (port := int(found[3] or _HTTP_PORT)) < 2**16:
            raise _bad_url(f"node {len(nodes) + 1} must be HOST or HOST:PORT, with an IPv6 address in brackets")
        nodes.append((found[1] or found[2], _HTTP_PORT if port == _NATIVE_PORT and "scheme" not in parts else port))
    if len(nodes) > _NODES_MAX:
        raise _bad_url(f"at most {_NODES_MAX} nodes are allowed")
    return nodes


def _tls(parts: dict[str, str]) -> ssl.SSLContext | None:
    ca, cert, key = (parts.get(name) or None for name in ("tls-ca", "tls-cert", "tls-key"))
    if (cert is None) != (key is None):
        raise InvalidError("a certificate and its key must be given together")
    if ca and parts.get("scheme") == "http":
        raise InvalidError('a CA is configured, but http:// has no TLS: use https://, or pass tls_ca=""')
    if not ca and parts.get("scheme") != "https":
        if cert:
            raise InvalidError("a certificate requires tls-ca, the CA of the nodes, or https://")
        return None
    context, path = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT), ca
    try:
        if ca:
            context.load_verify_locations(ca)
        else:
            context.load_default_certs()
        if path := cert:
            context.load_cert_chain(path, key, password="")
    except OSError as error:
        raise make("i/o", f"cannot use {path} for TLS: {error.strerror}") from None
    return context


def _token(parts: dict[str, str]) -> str:
    token = parts.get("token", "")
    if (path := parts.get("token-file")) is not None:
        try:
            token = next(iter(_read_text(path).split()), "")
        except OSError as error:
            raise make("i/o", f"token-file: {path}: {error.strerror}") from None
        if not token:
            raise InvalidError(f"token-file: {path} has no token")
    if not (token.isascii() and token.isprintable()):  # The error of http.client would quote it.
        raise InvalidError("the token contains a line break or another character that no token has")
    return token


def _amount(text: str, units: dict[str, float] | dict[str, int]) -> float:
    """The sum of numbers with units, as in 1h30m, or 0 if the text is something else."""
    terms = re.findall(r"(\d+(?:\.\d+)?)([a-z]*)", text := text.lower().replace(" ", ""))
    if "".join(map("".join, terms)) != text or any(unit not in units for _, unit in terms):
        return 0
    return sum(float(number) * units[unit] for number, unit in terms)


def _seconds(parts: dict[str, str], name: str, default: str) -> float:
    if not 0.001 <= (seconds := _amount(parts.get(name, default), _SECONDS)) <= 86400:
        raise _bad_url(f"{name} must be a duration from 1ms to 24h, such as 30s")
    return seconds


def read(address: str, database: str | None) -> Settings:
    parts = _gather(address)
    if not 2**16 <= (buffer := int(_amount(parts.get("buffer", "64MiB"), _BYTES))) < 2**31:
        raise _bad_url("buffer must be a size from 64KiB to under 2GiB")
    return Settings(_nodes(parts), database or parts.get("database") or "default", _tls(parts), _token(parts),
                    _seconds(parts, "timeout", "30s"), _seconds(parts, "connect-timeout", "8s"),
                    _seconds(parts, "linger", "5ms"), buffer)
