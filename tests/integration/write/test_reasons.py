"""Responses have reason codes, and their messages keep the phrases that released clients match."""
import http.client
import json
import re
import socket

import pytest

from harness import ROOT, TIMEOUT, frames, must, wait_until

# For messages that a small node does not provoke: the phrase, its source, and who matches it.
SOURCES = [
    ("no birth has given its ", "client/common/payload/payload_sparkplug.h", "the readers of kept messages"),
    ("unable to find time zone ", "node/query/influxql/plan/influxql_plan.c", "browsers with the web UI"),
]

# The database, the lines, the reason of the response, that of its first line, and what released clients match.
WRITES = [
    ("d", "pump bar=", "invalid", "invalid", "unable to parse '"),
    ("d", "pump a=1,bar=true", "type conflict", "type conflict",
     'partial write: field type conflict: input field "bar" on measurement ".*, already exists as type float '),
    ("d", "pump bar=1 1", "too old", "too old", "partial write: .*(beyond the retention|does not retain older)"),
    ("few", "".join(f"t,id={n} v=1\n" for n in range(9)), "capacity", "limit", "takes no new series: .* has reached"),
    ("few", "t,id=0 v=true\nt,id=9 v=1", "capacity", "type conflict", "field type conflict"),
    ("d", "".join(f"jobs,id={10**7 + n} v=1\n" for n in range(200)), "capacity", "limit", "partial write: .*quota"),
    ("d", "".join(f"t{chr(103 + n % 20)}{chr(103 + n // 20)} v=1\n" for n in range(200)), "capacity", "limit",
     "partial write: .*takes no new series: it has reached"),
]


@pytest.fixture(scope="module")
def node(make_shared_cluster):
    node = make_shared_cluster(nodes=1, shards=1, settings="storage: {series_max: 200}\n").start().nodes[0]
    must(node.run("db", "create", "d", "--retention", "7d"))
    must(node.run("db", "create", "few", "--series-max", 4))
    must(node.run("write", "--db", "d", data="pump a=1,bar=1"))
    return node


def write(node, database, lines):
    connection = http.client.HTTPConnection("127.0.0.1", node.http, timeout=TIMEOUT)
    try:
        connection.request("POST", f"/write?db={database}", lines)
        response = connection.getresponse()
        return response.status, response.getheader("X-Millrace-Reason"), json.load(response)
    finally:
        connection.close()


def test_reasons_and_the_phrases_that_released_clients_match(node):
    for database, lines, reason, line_reason, phrase in WRITES:
        status, header, body = wait_until(lambda: (found := write(node, database, lines))[0] < 500 and found, "busy")
        assert (status, header, body["lines"][0]["reason"]) == (400, reason, line_reason), body
        assert re.search(phrase, body["error"]), body
    line, = write(node, "d", "pump a=1,bar=true")[2]["lines"]
    assert (line["field_number"], line["field_type"]) == (2, "float")

    with socket.create_connection(("127.0.0.1", node.native), TIMEOUT) as connection:
        frames.exchange(connection, frames.hello())
        assert b"are not for this port" in frames.exchange(connection, frames.frame(32, 2))[1]

    for phrase, path, reader in SOURCES:
        joined = re.sub(r'"\s+"', "", (ROOT / path).read_text())
        assert re.search(f'"[^"\\n]*{phrase}', joined.replace('\\"', "")), f"{reader} need {phrase!r} in {path}"


def test_a_row_that_can_never_fit_is_not_a_matter_of_capacity(node):
    tags = "".join(f",t{n}=1" for n in range(300))
    assert write(node, "few", f"t{tags} v=1")[1] == "limit"
