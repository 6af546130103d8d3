"""The rows that clients of InfluxDB are given, and the clients from npm."""
import json
import pathlib
from typing import Any

from harness import output_of
from .tools import node_modules

NPM_PACKAGES = ("influx@5.13.4", "@influxdata/influxdb-client@1.35.0", "@influxdata/influxdb3-client@2.3.0",
                "@questdb/nodejs-client@4.2.0")

Row = dict[str, Any]  # "time" is in milliseconds.
FIELDS = ("bar", "rpm", "open", "state")
ROWS: list[Row] = [
    {"time": 1700000000000 + 1250 * i, "hall": ("north", "Süd 2", "a,b=c")[i % 3], "bar": (i - 20) / 7,
     "rpm": (i - 50) * 10**11, "open": i % 2 == 0, "state": ("runs", 'says "no", 5 °C', "C:\\pump", "泵")[i % 4]}
    for i in range(100)]


def line_of(row: Row) -> str:
    hall = "".join("\\" + c if c in ", =" else c for c in row["hall"])
    state = json.dumps(row["state"], ensure_ascii=False)
    return f"pump,hall={hall} bar={row['bar']},rpm={row['rpm']}i,open={row['open']},state={state} {row['time']}"


def points(unit: int = 1) -> list[Row]:
    return [{"measurement": "pump", "tags": {"hall": row["hall"]}, "fields": {name: row[name] for name in FIELDS},
             "time": row["time"] * unit} for row in ROWS]


def run_javascript(file: str, *arguments: Any, data: str = "") -> str:
    return output_of("node", pathlib.Path(__file__).with_name(file), *arguments, data=data,
                     environment={"NODE_PATH": str(node_modules("influx", *NPM_PACKAGES))})
