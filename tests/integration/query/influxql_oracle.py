"""Send the same requests to Debian's influxdb and to a site, and record the responses in tests/golden/influxql.jsonl.

    MILLRACE_BIN=build/dev/bin PYTHONPATH=tests:tests/integration python3 -m query.influxql_oracle

It needs influxdb, and fails if responses differ without a reason, or are equal in spite of one.
Status and body are compared byte by byte, but for shardGroupDuration and replicaN. test_influxql.py replays the file.
"""
import contextlib
import json
import pathlib
import sys
import tempfile

from harness import Cluster
from harness.influxql import Case, influxdb, send

GOLDEN = pathlib.Path(__file__).parents[2] / "golden/influxql.jsonl"
HINT = "the same refusal, in words that name the cause"
MISSING = "not built; the error names the command that does it"

LISTS = "SHOW DATABASES; CREATE DATABASE d; SHOW USERS; SHOW CONTINUOUS QUERIES"
CASES = [
    *map(Case, [
        "SHOW DATABASES", "SHOW CONTINUOUS QUERIES", "", " ", ";", "-- nothing", "CREATE DATABASE d",
        'create database "d";', r'CREATE DATABASE "°C, \"x\"; y" WITH DURATION 1w2d3h4m5s6ms REPLICATION 1',
        r'SHOW RETENTION POLICIES ON "°C, \"x\"; y"', ";;show /* ; */ Databases -- ;\n;", LISTS, "SHOW SUBSCRIPTIONS",
        "CREATE DATABASE d WITH DURATION 1d", "CREATE DATABASE d WITH DURATION INF NAME autogen", 'CREATE DATABASE ""',
        *["CREATE RETENTION POLICY r ON d DURATION 7d REPLICATION 1 SHARD DURATION 1d"] * 2,
        "CREATE RETENTION POLICY r ON d DURATION 8d REPLICATION 1", "SHOW DATABASES", 'SHOW RETENTION POLICIES on "d"',
        "CREATE RETENTION POLICY autogen ON d DURATION 8d REPLICATION 1",
        "CREATE RETENTION POLICY r ON x DURATION 8d REPLICATION 1",
        'CREATE RETENTION POLICY "" ON d DURATION 8d REPLICATION 1',
        "ALTER RETENTION POLICY r ON d REPLICATION 1 DURATION INF", "ALTER RETENTION POLICY r ON d SHARD DURATION 2h",
        "ALTER RETENTION POLICY autogen ON d DURATION 52w DEFAULT; SHOW RETENTION POLICIES ON d",
        "ALTER RETENTION POLICY r ON x DURATION 1d", "SHOW RETENTION POLICIES", "SHOW RETENTION POLICIES ON x",
        "DROP RETENTION POLICY r ON x", "DROP DATABASE x", "pump", "SHOW pump", "CREATE pump", "DROP pump",
        "ALTER pump",
        "SHOW TAG pump", "SHOW RETENTION pump", "CREATE DATABASE", "CREATE DATABASE a b", "CREATE DATABASE a-b",
        "CREATE DATABASE a WITH", "DROP DATABASE d;\n  pump", "SHOW DATABASES SHOW USERS", "DROP RETENTION POLICY r",
        "ALTER RETENTION POLICY r ON d", "ALTER RETENTION POLICY r ON d DURATION 1d DURATION 2d",
        "ALTER RETENTION POLICY r ON d DURATION 7", "ALTER RETENTION POLICY r ON d DURATION 1.5h",
        "ALTER RETENTION POLICY r ON d REPLICATION x"]),
    *[Case(LISTS, url=url) for url in ["pretty=true", "chunked=true", "chunked=true&pretty=true&chunk_size=x",
                                       "epoch=ms&params=%7B%7D&u=&p=&rp=", "q=pump"]],
    Case("SHOW RETENTION POLICIES", url="db=d", method="GET"),
    Case("SHOW RETENTION POLICIES ON d", url="db=x"),
    Case("pump", url="pretty=true"),
    Case(LISTS, accept="text/csv"),
    Case("pump", accept="application/csv"),
    Case("SHOW RETENTION POLICIES", "InfluxDB's CSV hides the error", accept="text/csv"),
    Case("SHOW DATABASES", "InfluxDB ignores chunk_size here", url="chunked=true&chunk_size=1"),
    Case("SHOW RETENTION POLICIES; SHOW USERS", "InfluxDB loses the first error"),
    Case("CREATE DATABASE d", "no warning that GET is deprecated", method="GET"),
    *[Case(q, HINT) for q in ["CREATE DATABASE 'a'", "CREATE DATABASE 1a", 'CREATE DATABASE "a', r'DROP DATABASE "\x"',
                              "CREATE DATABASE a WITH DURATION 1y", "CREATE DATABASE a WITH DURATION 3m"]],
    Case("ALTER RETENTION POLICY x ON d DURATION 1d"),
    Case("ALTER RETENTION POLICY r ON d DURATION 9999w", "at most 100 years"),
    Case("ALTER RETENTION POLICY r ON d DURATION 0", "0 is for ever, as in the command"),
    Case("DROP DATABASE select", "no word is reserved"),
    Case("CREATE RETENTION POLICY r ON d DURATION INF", "REPLICATION is ignored, so it may be left out"),
    Case("SHOW GRANTS FOR a", "an empty list for any name"),
    Case("DROP RETENTION POLICY x ON d"),
    *[Case(q, url="db=d") for q in ["SELECT * FROM m WHERE a =~ /;'/", "SHOW MEASUREMENTS"]],
    Case("CREATE USER a WITH PASSWORD 'b'", MISSING),
    *[Case(f"{q}; SHOW RETENTION POLICIES ON d") for q in [
        "ALTER RETENTION POLICY r ON d DURATION 9d DEFAULT", "ALTER RETENTION POLICY autogen ON d DEFAULT",
        "DROP RETENTION POLICY r ON d", *["CREATE RETENTION POLICY s ON d DURATION 2d REPLICATION 1 DEFAULT"] * 2,
        "CREATE DATABASE d WITH DURATION 2d NAME s", "DROP RETENTION POLICY autogen ON d", "SHOW DATABASES",
        "CREATE RETENTION POLICY autogen ON d DURATION 3d REPLICATION 1", "DROP RETENTION POLICY s ON d",
        "DROP RETENTION POLICY autogen ON d", "CREATE DATABASE d WITH DURATION 5d NAME t"]],
    *map(Case, [
        "CREATE DATABASE e WITH DURATION 3d NAME r; SHOW RETENTION POLICIES ON e",
        "ALTER RETENTION POLICY r ON e DURATION 4d DEFAULT; SHOW RETENTION POLICIES ON e",
        "ALTER RETENTION POLICY autogen ON e DURATION 1d", "ALTER RETENTION POLICY x ON e DURATION INF DEFAULT",
        "CREATE DATABASE e WITH DURATION 4d", "CREATE DATABASE e WITH DURATION 4d NAME other",
        "CREATE RETENTION POLICY s ON e DURATION 2d REPLICATION 1",
        "CREATE RETENTION POLICY s ON e DURATION 2d REPLICATION 1 DEFAULT",
        'CREATE RETENTION POLICY "." ON e DURATION 2d REPLICATION 1', 'CREATE DATABASE ".."']),
    Case("DROP DATABASE d; SHOW DATABASES"),
]


def main() -> int:
    with tempfile.TemporaryDirectory() as folder, contextlib.closing(Cluster(folder, nodes=1, shards=1)) as cluster:
        cluster.start()
        with influxdb(pathlib.Path(folder)) as port:
            responses = [(case, send(port, case), send(cluster.nodes[0].http, case)) for case in CASES]
    wrong = [(case, theirs, ours) for case, theirs, ours in responses if (theirs != ours) != bool(case.why)]
    for found in wrong:
        print(*found, sep="\n")
    print(sum(theirs == ours for _, theirs, ours in responses), "of", len(responses), "answers are equal")
    if not wrong:
        rows = [case._asdict() | {"influxdb": theirs} | ({"millrace": ours} if case.why else {})
                for case, theirs, ours in responses]
        GOLDEN.write_text("".join(json.dumps(row) + "\n" for row in rows))
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
