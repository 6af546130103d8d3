"""Odd lines of line protocol, written to InfluxDB and to Millrace, and read back from both.

    MILLRACE_BIN=build/dev/bin PYTHONPATH=tests:tests/integration python3 -m concepts.odd_lines

runs Debian's influxdb on loopback, and writes tests/golden/odd_lines.jsonl. It fails if a
line differs without a reason, or has a reason and does not differ. test_text.py checks Millrace against that file.

In a line, @ stands for a table of its own, and \\udcXX for the byte XX.
"""
import collections
import datetime
import http.client
import json
import pathlib
import re
import sys
import tempfile
import time
import urllib.parse
from typing import Any

from harness import TIMEOUT, Cluster
from harness.influxql import influxdb

GOLDEN = pathlib.Path(__file__).parents[2] / "golden" / "odd_lines.jsonl"
UNITS = {"n": 1, "u": 10**3, "ms": 10**6, "s": 10**9, "m": 60 * 10**9, "h": 3600 * 10**9}

NAMES = [r"a\ b", r"a\,b", r"a\=b", "a=b", r"a\b", r"a\\b", r"a\\\ b", r"a\\ b", r"a\\=b", "a\\", r'a\"b', 'a"b', '"a"',
         "'a'", "a#b", "a\tb", "a\rb", "a\x01b", "a\x7f", "a\0b", r"a\nb", "größe", "温度", "🌡", "a\xa0b", "K\udcf6ln",
         "time", "Time", "_field", "1", "a.b/c:d", "a;b|{c}", "%20", r"\ ", "", "a b", "a,b"]
VALUES = r"""0 -0 1 -1 +1 01 1. .5 -.5 . - -. 1.0.0 1e3 1E3 1e+3 1e-3 1.e3 .1e1 1e e1 1e+ 1e1.5 1e308 1e309 -1e309
    1.7976931348623157e308 1.7976931348623159e308 4.9e-324 2e-324 1e-999 2.2250738585072011e-308 0.30000000000000004
    9007199254740993 123456789012345678901234567890 0.000000000000000000000000000001 1,5 1_000 0x10 1f 1d 1L 5% --1 1-
    NaN nan Inf -Inf inf Infinity null None ١ 0i -0i 1i -1i +1i 007i 1I i -i 1ii 1i1 1.0i 1e3i 9223372036854775807i
    9223372036854775808i -9223372036854775808i -9223372036854775809i 0000000000000000000000001i 0u 1u -1u 1U 1.0u
    18446744073709551615u 18446744073709551616u t T true True TRUE f F false False FALSE tRUE tr truee yes on fALSE
    "" "a" "1" "true" "a,b=c" "a\"b" "a\\" "a\\b" "a\b" "a\nb" "\\\"" "a\" "a a" " 'a' "a"b "a""b" "#" "°C" "\u00e4"
    =1 1=2""".split() + ['"a b"', '" "', '"a\nb"', '"a\r\nb"', '"\n#a\n"', '"\t"', '"a\0b"', '"\udcb0C"', "", " 1"]
TIMES = """0 -0 -1 +1 01 1.0 1e9 1i 1s - "1" 0x1 1,2 now 2026-01-31T12:00:00Z 1700000000123456789 9223372036854775806
    9223372036854775807 9223372036854775808 -9223372036854775806 -9223372036854775807 -9223372036854775808""".split()
SHAPES = [
    "@", "@ ", "@ 1", "@,t=a", "@,t=a 1", "@, v=1 1", "@,t=a, v=1 1", "@,,t=a v=1 1", "@,t v=1 1", ",t=a v=1 1",
    "@ v=1, 1", "@ ,v=1 1", "@ v=1,,w=2 1", "@ v=1, w=2 1", "@ v=1 w=2 1", "@ v=1,w 1", "@ v =1 1", "@ v=1 1 2",
    "  @ v=1 1", "\t@ v=1 1", "@   v=1   1", "@ v=1 1  ", "@ v=1 1\t", "@\tv=1\t1", "@ \tv=1 \t1", "@ v=1\t1", "@ v=1 ",
    "@ v=1 1\r\n", "@ v=1\r\n", '@ v="a"\r\n', "@ v=1 1\r@ v=2 2", "\n\n@ v=1 1\n\n", "\r\n@ v=1 1", "\ufeff@ v=1 1",
    "#@ v=1 1", " # a\n@ v=1 1", '# a="\n@ v=1 1', "@ v=1 1 # a", "\\#@ v=1 1", "\0@ v=1 1", "@ v=1 1\0", " ",
    "@,b=1,a=2 v=1 1\n@,a=2,b=1 w=2 1", "@,a=1,a=2 v=1 1", "@,b=1,a=1,b=1 v=1 1", "@,a=1,A=2 v=1,V=2 1",
    "@ v=1,v=2 1", "@ v=1,v=2i 1", "@,v=a v=1 1", "@ time=1,v=2 1", "@ v=1 1\n@ v=2 1", "@ v=1 2\n@ v=2 1",
    "@ v=1 1\n@ v=2i 2", "@ v=1 1\n@ v= 2\n@ v=3 3", '@ v="a 1\n@ w=2 2', '@ v="a 1\n@ v="b" 2', "@,t=a\\\n@ v=1 1",
    f"@,t={'a' * 1024} v=1 1", f"@,t={'a' * 1025} v=1 1", f"@ {'a' * 1025}=1 1",
    *("@" + "".join(f",t{i}=a" for i in range(count)) + " v=1 1" for count in (64, 65)),
]
LINES = list(dict.fromkeys([
    *((form % name, "n") for name in NAMES for form in ("@%s v=1 1", "@,%s=x v=1 1", "@,t=%s v=1 1", "@ %s=1 1")),
    *((f"@ v={value} 1", "n") for value in VALUES), *((f"@ v=1 {at}", "n") for at in TIMES),
    *((line, "n") for line in SHAPES), *((f"@ v=1{at}", unit) for unit in UNITS for at in ("", " -7", " 9223372037")),
]))

REASONS = {
    "a NUL in a name is refused": ["@a\0b v=1 1", "@,a\0b=x v=1 1", "@ a\0b=1 1", "\0@ v=1 1"],
    "what is not UTF-8 is refused; InfluxDB gives U+FFFD back": [
        "@,K\udcf6ln=x v=1 1", "@,t=K\udcf6ln v=1 1", '@ v="\udcb0C" 1'],
    "names have at most 1024 bytes, and a row has at most 64 tags": [SHAPES[-3], SHAPES[-1]],
    "text after a closing quote is refused; InfluxDB stores a garbled string": ['@ v="a"b 1', '@ v="a""b" 1'],
    "a tag or field named time is kept; InfluxDB refuses or drops it": [
        "@,time=x v=1 1", "@ time=1 1", "@ time=1,v=2 1"],
    "InfluxDB 1.6 has no unsigned integers": ["@ v=0u 1", "@ v=1u 1", "@ v=18446744073709551615u 1"],
    "CR LF and a byte order mark are not part of a line": [
        "@ v=1 1\r\n", "@ v=1\r\n", '@ v="a"\r\n', "\r\n@ v=1 1", "\ufeff@ v=1 1"],
    "a bad line or a comment takes no good line with it": [
        '# a="\n@ v=1 1', '@ v="a 1\n@ w=2 2', '@ v="a 1\n@ v="b" 2', "@,t=a\\\n@ v=1 1"],
    "an integer that a float field holds exactly is stored in it": ["@ v=1,v=2i 1", "@ v=1 1\n@ v=2i 2"],
    "a backslash before an escape is read as in tags; InfluxDB loses the row or refuses it": [
        r"@a\\\ b v=1 1", r"@a\\ b v=1 1", r"@a\\=b v=1 1", r"@ a\\ b=1 1", r"@ a\\=b=1 1"],
}


def post(port: int, path: str, body: bytes = b"") -> tuple[int, bytes]:
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=TIMEOUT)
    try:
        connection.request("POST", path, body)
        response = connection.getresponse()
        return response.status, response.read()
    finally:
        connection.close()


def write(port: int, database: str, number: int) -> bool:
    """Whether all of it was accepted."""
    line, unit = LINES[number]
    body = line.replace("@", f"t{number:03}_").encode(errors="surrogateescape")
    status, response = post(port, f"/write?db={database}&precision={unit}", body)
    assert status in (204, 400, 422) or database != "odd", (line, status, response)
    assert status == 204 or json.loads(response.decode())["error"]
    return status == 204


def row(number: int, table: str, tags: dict[str, str], fields: dict[str, Any], time_ns: int) -> list[Any]:
    now = abs(time_ns - time.time_ns()) < 2 * UNITS["h"]
    return [table.replace(f"t{number:03}_", "@"), tags, fields, "now" if now else time_ns]


def text(outcome: Any) -> str:
    """For comparing: as text, 1, 1.0 and true differ."""
    return json.dumps(outcome, sort_keys=True)


def of_millrace(cluster: Cluster) -> list[dict[str, Any]]:
    outcomes: list[dict[str, Any]] = [
        {"ok": write(cluster.nodes[0].http, "odd", number), "rows": []} for number in range(len(LINES))]
    export = cluster.run("export", "--db", "odd", "--format", "jsonl", timeout=TIMEOUT)
    assert export.returncode == 0, export.stderr
    for one in map(json.loads, export.stdout.split("\n")[:-1]):
        number = int(re.findall(r"t(\d{3})_", one["table"])[0])
        whole, _, part = one["time"].rstrip("Z").partition(".")
        time_ns = int(datetime.datetime.fromisoformat(whole + "+00:00").timestamp()) * 10**9 + int(part.ljust(9, "0"))
        outcomes[number]["rows"].append(row(number, one["table"], one["tags"], one["fields"], time_ns))
    return outcomes


def run_query(port: int, statement: str, database: str = "") -> list[Any]:
    """Numbers come as text, since -0 is written like an integer."""
    query = urllib.parse.urlencode({"q": statement, "db": database, "epoch": "ns"})
    return json.loads(post(port, "/query?" + query)[1], parse_int=str)["results"][0].get("series", [])


def of_influxdb(port: int, number: int) -> dict[str, Any]:
    database, rows = f"d{number}", []
    run_query(port, f"CREATE DATABASE {database}")
    ok = write(port, database, number)
    kinds = {"float": float, "integer": int, "string": str, "boolean": bool}
    types = {name: kinds[kind] for table in run_query(port, "SHOW FIELD KEYS", database)
             for name, kind in table["values"]}
    for series in run_query(port, "SELECT *::field FROM /.*/ GROUP BY *", database):
        for at, *values in series["values"]:
            fields = {name: types[name](v) for name, v in zip(series["columns"][1:], values) if v is not None}
            rows.append(row(number, series["name"], series.get("tags", {}), fields, int(at)))
    tables = [name for series in run_query(port, "SHOW MEASUREMENTS", database) for name, in series["values"]]
    run_query(port, f"DROP DATABASE {database}")
    return {"ok": ok, "rows": rows, **({"tables": tables} if ok and tables and not rows else {})}


def run_influxdb(folder: pathlib.Path) -> list[dict[str, Any]]:
    with influxdb(folder) as port:
        return [of_influxdb(port, number) for number in range(len(LINES))]


def main() -> int:
    with tempfile.TemporaryDirectory() as folder:
        cluster = Cluster(folder, nodes=1, shards=1)
        try:
            cluster.start()
            both = zip(LINES, of_millrace(cluster), run_influxdb(pathlib.Path(folder)))
        finally:
            cluster.close()
    reasons = {line: reason for reason, lines in REASONS.items() for line in lines}
    cases: list[dict[str, Any]] = []
    wrong = 0
    for (line, unit), ours, theirs in both:
        cases.append({"line": line, "precision": unit, "influxdb": theirs})
        if line in reasons:
            cases[-1].update(millrace=ours, reason=reasons[line])
        if (text(ours) != text(theirs)) != (line in reasons):
            print(f"{line!r:.80} ({unit})\n    influxdb {text(theirs):.160}\n    millrace {text(ours):.160}")
            wrong += 1
    if wrong:
        return 1
    GOLDEN.write_text("".join(json.dumps(case) + "\n" for case in cases))
    for reason, count in collections.Counter(case.get("reason", "the same") for case in cases).most_common():
        print(f"{count:4} {reason}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
