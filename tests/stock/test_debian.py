"""The sizing guide and the tutorial on a machine as Debian ships it, with four cores.

An emulator is too slow for the guide's higher rates. It then writes as fast as it can, and takes longer, so batches
get a long timeout.
"""
import json
import re

import pytest

from harness import ROOT, TIMEOUT
from integration.start.test_manual import EXAMPLE, matches

GUIDE = (ROOT / "docs/operate/sizing.md").read_text().replace(",", "").replace(" million", "000000")
ROWS = [(int(series), int(rate), int(limit) * (1024 if unit == "GiB" else 1))
        for series, rate, limit, unit in re.findall(r"(?m)^\| (\d+) \| (\d+) \| (\d+) (MiB|GiB) \|$", GUIDE)]
FIELDS = 5  # As in the guide's example.
SECONDS = 30
START = """
mkdir -p /etc/systemd/system/millraced.service.d
printf '[Service]\\nEnvironment=MILLRACE_MEMORY_LIMIT={limit}MiB\\n' >/etc/systemd/system/millraced.service.d/limit.conf
systemctl daemon-reload
if [ -e /var/lib/millrace/keys/site.key ]; then
    systemctl restart millraced
else
    millrace init --name plant --host 127.0.0.1
fi
millrace node wait --timeout 5m
"""
METERS = """
admin() { curl -sSf --cacert /etc/millrace/tls/ca.crt "https://127.0.0.1:7403$1" "${@:2}"; }
stored() {
    admin /metrics --oauth2-bearer "$metrics" |
        awk '/^millrace_shard_points_total/ { n += $2 } END { if (NR) printf "%d", n }'
}
status=/proc/$(systemctl show -P MainPID millraced)/status
own_mib() { awk '/^RssAnon:/ { print int($2 / 1024) }' "$status"; }
"""
LOAD = """
millrace db create {name}
millrace role set {name} reader,writer --db {name}
token=$(millrace token add {name})
metrics=$(millrace token add {name}-metrics --role reader)
before=$(stored)
test -n "$before"
millrace-loadgen --token "$token" --db {name} --series {series} --fields {fields} --rate {rows} --batch {batch} \\
    --nodes 'millrace://127.0.0.1:7400?timeout=15m' --duration 1h --max-failed 0 --quiet --json load.json &
while kill -0 $! && [ "$(stored)" -lt $((before + {values})) ]; do own_mib; sleep 1; done >samples
kill $!
wait $!
"""


def test_an_empty_node_takes_under_15_mib(debian):
    debian.run(START.format(limit=ROWS[0][2]))
    mib = int(debian.run(METERS + "own_mib"))
    print(f"an empty node takes {mib} MiB")
    assert mib < 15


def test_all_rows_of_the_guide_are_found():
    assert len(ROWS) == 3 and ROWS == sorted(ROWS)


@pytest.mark.parametrize("series, rate, limit", ROWS)
def test_a_row_of_the_sizing_guide_fits_its_limit(debian, series, rate, limit):
    name, rows = f"row{limit}", rate // FIELDS
    debian.run(START.format(limit=limit))
    debian.run(METERS + LOAD.format(name=name, values=rate * SECONDS, series=series, fields=FIELDS, rows=rows,
                                    batch=min(rows, 10000)), timeout=20 * TIMEOUT)
    load, peak = json.loads(debian.run("cat load.json")), max(map(int, debian.run("cat samples").split()))
    print(f"{peak} of {limit} MiB, at {load['acknowledged_points_per_s']:.0f} values a second")
    assert load["acknowledged_points"] >= rate * SECONDS >= series * FIELDS and peak < limit
    counts = debian.run(f"millrace query --db {name} 'SELECT count(*) FROM /./' --format csv").split()[-1]
    assert sum(map(int, counts.split(",")[-FIELDS:])) == load["acknowledged_points"]
    assert "memory is low" not in debian.run(
        'journalctl "_SYSTEMD_INVOCATION_ID=$(systemctl show -P InvocationID millraced)" | grep .')
    debian.run(METERS + f"admin /ready; millrace db drop {name} --yes")


def test_the_tutorial_does_what_it_says(debian):
    examples = EXAMPLE.findall((ROOT / "docs/start/quick-start.md").read_text())
    said = debian.run("trap 'cat errors >&3' ERR; exec 3>&2; systemctl stop millraced; export MILLRACE_CONFIG=\n"
                      + "".join(f"echo '--- next'\n{{\n{code}}} 2>>errors\n" for code, _ in examples))
    for (code, promised), printed in zip(examples, said.split("--- next\n")[1:], strict=True):
        assert not promised or matches(printed, promised), f"{code}\nprinted\n{printed}"
