"""Names and text: NULs, encodings, backslashes and long lines in each protocol."""
import base64
import gzip
import json
import random
import socket

import pytest

from concepts import odd_lines
from harness import wait_until

MIB = 1 << 20


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    cluster = make_shared_cluster(nodes=1, shards=1, workers=1)
    cluster.nodes[0].start(*(f"--set={port}.{setting}" for port in ("udp", "tcp") for setting in (
        f"port={cluster.base + 4}", "database=port", "precision=ns", "allow=127.0.0.1")))
    cluster.wait_ready()
    return cluster


def run(cluster, *arguments, data=b"", code=0, **environment):
    """What a command prints, as bytes."""
    result = cluster.run(*arguments, data=data, text=False, environment=environment)
    assert result.returncode == code, result.stderr
    return result.stderr if code else result.stdout


def lines(cluster, database):
    return sorted(run(cluster, "export", "--db", database).splitlines())


def refusals(node, path, body):
    status, response = node.post(path, body)
    assert status == 400, response
    return {line["line_number"]: line["error_message"] for line in json.loads(response)["lines"]}


def write(node, path, body):
    wait_until(lambda: node.post(path, body)[0] == 204, "it is not taken")


def long_line(size, at=1):
    return b'm s="' + base64.b64encode(random.Random(at).randbytes(size))[:size - 8] + b'" %d' % at


def test_odd_lines_are_read_as_influxdb_does_or_for_a_reason(site):
    cases = [json.loads(line) for line in odd_lines.GOLDEN.read_text().splitlines()]
    assert [(case["line"], case["precision"]) for case in cases] == odd_lines.LINES
    for case, ours in zip(cases, odd_lines.of_millrace(site)):
        assert odd_lines.text(ours) == odd_lines.text(case.get("millrace", case["influxdb"])), case


def test_refusals_name_line_and_cause_over_http_and_in_the_library(site):
    bad = {b"a\0 v=1": 'table name "a?" must not contain a NUL', b"m,b\0=x v=1": 'tag name "b?" must not contain a NUL',
           b"m c\0=1": 'field name "c?" must not contain a NUL', b"m,t=K\xf6ln v=1": "Latin-1",
           b"m,url=%s v=1" % (b"x" * 16385): 'tag "url": its value has 16385 bytes, at most 16384',
           b"m%s v=1" % b"".join(b",t%d=%s" % (i, b"x" * (1000 + i)) for i in range(17)):
               '16384 bytes; its longest tag is "t16"'}
    body = b"\n".join([*bad, b"m v=1 1"])
    said = refusals(site.nodes[0], "/write?db=bad", body)
    printed = run(site, "write", "--db", "bad2", data=body, code=1).decode()
    for number, cause in enumerate(bad.values(), 1):
        text = said[number].replace("set encoding=latin1", "use --encoding latin1")
        assert cause in text and f"line {number}: {text}" in printed
    assert lines(site, "bad") == lines(site, "bad2") == [b"m v=1 1"]
    assert "database name is not UTF-8" in refusals(site.nodes[0], "/write?db=K%F6ln", b"m v=1")[1]


def test_every_encoding_gives_the_same_rows(site):
    node, text = site.nodes[0], 'maß,ort=Köln preis="5 €" %d'
    ways = [("utf-8-sig", "", {}), ("utf-16", "", {}), ("utf-16-be", "", {}), ("cp1252", "latin1", {}),
            ("utf-8", "latin1", {}), ("cp1252", "", {"Content-Type": 'text/plain; Charset="ISO-8859-1"'})]
    for at, (encoding, parameter, headers) in enumerate(ways):
        assert node.post(f"/write?db=same&encoding={parameter}", (text % at).encode(encoding), headers)[0] == 204
    assert node.post("/api/v3/write_lp?db=same&precision=ns&accept_partial=false",
                     gzip.compress((text % 6).encode("utf-16")), {"Content-Encoding": "gzip"})[0] == 204
    run(site, "write", "--db", "same", data=(text % 7).encode("cp1252"), MILLRACE_ENCODING="latin1")
    assert lines(site, "same") == [(text % at).encode() for at in range(8)]
    assert "invalid encoding" in node.post("/write?db=same&encoding=koi8", b"m v=1")[1]


def test_latin1_elsewhere_in_a_line_does_not_change_its_series(site, tmp_path):
    line = "oven,room=Küche ".encode() + b'unit="%sC" %d'
    write(site.nodes[0], "/write?db=mixed&encoding=latin1", line % (b"", 0))
    write(site.nodes[0], "/write?db=mixed&encoding=latin1", line % (b"\xb0", 1))
    run(site, "write", "--db", "mixed", "--encoding", "latin1", data=line % (b"\xb0", 2))
    (tmp_path / "oven.csv").write_bytes("time,room,unit\n3,Küche,".encode() + b"\xb0C\n")
    run(site, "import", "--db", "mixed", "--encoding", "latin1", "--table", "oven", "--tags", "room",
        "--precision", "ns", str(tmp_path / "oven.csv"))
    assert lines(site, "mixed") == [line % (b"", 0), *(line % ("°".encode(), at) for at in (1, 2, 3))]


def test_utf16_is_read_from_a_datagram_and_named_on_a_stream(site):
    address, text = ("127.0.0.1", site.base + 4), 'm s="温" 1\n'
    with socket.create_connection(address) as stream:
        stream.sendall(text.replace("1", "2").encode("utf-16"))
        wait_until(lambda: "received UTF-16" in site.nodes[0].tail(), "it is not named")
    with socket.socket(type=socket.SOCK_DGRAM) as sender:
        sender.sendto(text.encode("utf-16"), address)
    wait_until(lambda: site.run("export", "--db", "port").stdout == text, "it is not read")


def test_the_route_decides_on_two_backslashes(site):
    for at, path in enumerate(["/write?", "/api/v3/write_lp?precision=ns&", "/write?"]):
        assert site.nodes[0].post(path + "db=slash", rb"m,p=C:\\x v=1 %d" % at)[0] == 204
    assert lines(site, "slash") == [rb"m,p=C:\\x v=1 0", rb"m,p=C:\\x v=1 2", rb"m,p=C:\x v=1 1"]


def test_the_longest_line_is_stored_exported_and_imported(site):
    grows = b'n s="' + b"\\a" * (MIB // 2 - 3) + b'"'  # Its export has a time, and each backslash twice.
    said = refusals(site.nodes[0], "/write?db=long", b"\n".join([long_line(MIB), long_line(MIB + 1, 2), grows]))
    assert list(said) == [2] and str(MIB) in said[2]
    stored = lines(site, "long")
    assert len(stored) == 2 and stored[0] == long_line(MIB)
    for form in ("lp", "jsonl"):
        run(site, "import", "--db", form, "--format", form, "-",
            data=run(site, "export", "--db", "long", "--format", form))
        assert lines(site, form) == stored
