"""Apache Superset from conda-forge, through its REST API, as the read-only role with verify-full."""
import json
import secrets
import urllib.error
import urllib.parse
import urllib.request

import pytest

from conftest import START
from harness import ROOT, TIMEOUT, cannot_run, output_of, release_ports, reserve_ports, spawn, wait_until

PROGRAMS = ROOT / "build/superset/bin"
DAY = "2026-03-01T00:00:00 : 2026-03-02T00:00:00"
MEAN = {"expressionType": "SIMPLE", "aggregate": "AVG", "column": {"column_name": "temp"}, "label": "mean"}


class Superset:
    def __init__(self, port):
        self.url, self.headers = f"http://127.0.0.1:{port}", {"Content-Type": "application/json"}
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def is_up(self):
        try:
            return self.opener.open(f"{self.url}/health", timeout=TIMEOUT).status == 200
        except OSError:
            return False

    def attempt(self, path, body=None):
        request = urllib.request.Request(f"{self.url}/api/v1/{path}", body and json.dumps(body).encode(), self.headers)
        try:
            with self.opener.open(request, timeout=TIMEOUT) as response:
                return True, json.load(response)
        except urllib.error.HTTPError as error:
            return False, error.read().decode()

    def __call__(self, path, body=None):
        has_succeeded, response = self.attempt(path, body)
        assert has_succeeded, response
        return response


def uri(settings):
    return "postgresql+psycopg2://{user}:{password}@{host}:{port}/{dbname}?".format(**settings) + \
        urllib.parse.urlencode({name: settings[name] for name in ("sslmode", "sslrootcert")})


@pytest.fixture(scope="module")
def superset(tmp_path_factory):
    if not (PROGRAMS / "superset").exists():
        cannot_run("it needs Superset: run tests/support/install_deps.sh superset, with micromamba on the PATH")
    home, password = tmp_path_factory.mktemp("superset"), secrets.token_hex(8)
    (home / "config.py").write_text(f"SECRET_KEY = '{secrets.token_hex(32)}'\nWTF_CSRF_ENABLED = False\n")
    environment = {"SUPERSET_HOME": str(home), "SUPERSET_CONFIG_PATH": str(home / "config.py"), "PYTHONPATH": "",
                   "FLASK_APP": "superset"}
    for words in ("db upgrade", "fab create-admin --username admin --firstname a --lastname b "
                  f"--email admin@example.com --password {password}", "init"):
        output_of(PROGRAMS / "superset", *words.split(), environment=environment)
    port = reserve_ports(1)
    with spawn(PROGRAMS / "gunicorn", "--bind", f"127.0.0.1:{port}", "--timeout", 0, "superset.app:create_app()",
               environment=environment, cwd=home) as process:
        try:
            api = Superset(port)
            wait_until(api.is_up, "Superset does not start")
            login = api("security/login", {"username": "admin", "password": password, "provider": "db"})
            api.headers["Authorization"] = f"Bearer {login['access_token']}"
            yield api
        finally:
            process.terminate()
    release_ports(port)


@pytest.fixture(scope="module")
def database(superset, served):
    served.ssh("sudo millrace query --node /run/millrace/admin.sock --db plant 'CREATE RETENTION POLICY year ON plant "
               "DURATION INF REPLICATION 1'")
    served.write(f"sensor,device=d0 mean=11.5 {START}\n", "plant/year")
    served.ssh("sudo millrace sql refresh")
    return superset("database/", {"database_name": "plant", "sqlalchemy_uri": uri(served.settings())})["id"]


def test_the_certificate_is_checked(superset, served):
    stranger = served.settings(sslrootcert=str(PROGRAMS.parent / "ssl/cacert.pem"))
    has_connected, response = superset.attempt("database/test_connection/", {"sqlalchemy_uri": uri(stranger)})
    assert not has_connected and "certificate verify failed" in response


def test_schemas_and_tables_are_listed(superset, database):
    assert {"public", "year"} <= set(superset(f"database/{database}/schemas/")["result"])
    tables = superset(f"database/{database}/tables/?q=(schema_name:public)")["result"]
    assert {("sensor", "view"), ("asset", "table")} <= {(table["value"], table["type"]) for table in tables}


def test_sql_lab_reads_rollups_and_cannot_write(superset, database):
    join = "SELECT vendor, mean FROM year.sensor JOIN asset USING (device)"
    assert superset("sqllab/execute/", {"database_id": database, "sql": join})["data"] == [
        {"vendor": "even", "mean": 11.5}]
    has_run, response = superset.attempt("sqllab/execute/", {"database_id": database,
                                                             "sql": "SELECT pg_advisory_lock(1)"})
    assert not has_run and "permission denied" in response


def test_charts_are_right_and_aggregated_in_millrace(superset, database, served):
    dataset = superset("dataset/", {"database": database, "schema": "public", "table_name": "sensor"})["id"]
    assert sorted(superset(f"datasource/table/{dataset}/column/device/values/")["result"]) == ["d0", "d1", "d2", "d3"]
    for grain, means in ("PT1H", [2 + hour for hour in range(24)]), ("P1D", [13.5]):
        axis = {"columnType": "BASE_AXIS", "sqlExpression": "time", "label": "time", "timeGrain": grain}
        chart, = superset("chart/data", {"datasource": {"id": dataset, "type": "table"}, "queries": [{
            "columns": [axis, "device"], "metrics": [MEAN], "orderby": [[MEAN, True]],
            "filters": [{"col": "time", "op": "TEMPORAL_RANGE", "val": DAY},
                        {"col": "device", "op": "IN", "val": ["d2"]}]}]})["result"]
        assert [row["mean"] for row in chart["data"]] == means
        assert "sum(" in served.as_owner(f"EXPLAIN {chart['query']}").partition("InfluxQL")[2]
