"""Files of people and of other programs through `millrace write`, `import` and `export`, on one node.
The unit test of intake.h has the forms of CSV and JSON one by one."""
import csv
import gzip
import io
import json
import subprocess
import time

import pytest

from harness import BIN, TIMEOUT, spawn, wait_until

LINES = ('t,day=mo,time=Köln day=1i,f=2,s=" a\tb" 1769860800000000000\n'
         't,day=tu,time=Köln day=3i,f=4.125,s="" 1769860800000000000\n')
# As VictoriaMetrics 1.79.5 exports it.
VICTORIA = r'''{"metric":{"__name__":"up","job":"x"},"values":[+Inf,1],"timestamps":[1767355200000,1767355210500]}
'''


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    cluster = make_shared_cluster(nodes=1).start()
    ok(cluster, "write", "--db", "start", data=LINES)
    return cluster


def ok(site, *arguments, data=None):
    result = site.run(*arguments, data=data)
    assert result.returncode == 0, result.stderr
    return result


def stored(site, database):
    return sorted(ok(site, "export", "--db", database).stdout.splitlines())


@pytest.mark.parametrize("name, begins", [("a.lp.gz", "t,"), ("a.CSV", "time,"), ("a.tsv.gz", "time\t"),
                                          ("a.jsonl.gz", "{"), ("a.json", "[")])
def test_the_name_of_a_file_says_its_format(site, tmp_path, name, begins):
    path = tmp_path / name
    ok(site, "export", "--db", "start", path)
    text = (gzip.decompress(path.read_bytes()) if name.endswith(".gz") else path.read_bytes()).decode()
    assert text.startswith(begins)
    assert begins != "[" or len(json.loads(text)) == 2
    ok(site, "import", "--db", name, *(["--table", "t"] if "time" in begins else []), path)
    assert stored(site, name) == LINES.splitlines()


def test_line_protocol_under_another_name_is_read_as_before(site, tmp_path):
    (tmp_path / "old.json").write_text(LINES)
    ok(site, "import", "--db", "misnamed", tmp_path / "old.json")
    assert stored(site, "misnamed") == LINES.splitlines()


@pytest.mark.parametrize("form", ["csv", "json"])
def test_what_a_query_prints_gets_the_tags_and_types_of_the_table(site, form):
    lines = LINES.replace(",time=", ",id=7,time=")
    ok(site, "write", "--db", form, data=lines)
    text = ok(site, "query", "--db", form, "--table", "t", "--format", form).stdout
    ok(site, "import", "--db", form, "--table", "t", "--format", form, data=text.replace(":00Z", ":01Z"))
    assert stored(site, form) == sorted((lines + lines.replace("1769860800", "1769860801")).splitlines())


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "cp1252"])
def test_files_of_windows(site, tmp_path, encoding):
    files = {"a.lp": ("t,ort=Köln a=0.5 1769860800000000000\r\n", ["write"]),
             "a.csv": ("Ort;b;Time\r\nKöln;0,5;31.01.2026 13:00\r\n",
                       ["import", "--table", "t", "--tags", "ort", "--zone", "Europe/Berlin"]),
             "a.json": ('[{"time":1769860800,"ort":"Köln","c":1}]\r\n', ["import", "--table", "t"])}
    for name, (text, command) in files.items():
        (tmp_path / name).write_bytes(text.encode(encoding))
        command += ["--db", encoding, tmp_path / name]
        if encoding == "cp1252":
            refused = site.run(*command)
            assert refused.returncode == 1 and "--encoding latin1" in refused.stderr, refused.stderr
            command += ["--encoding", "latin1"]
        ok(site, *command)
    assert stored(site, encoding) == ["t,ort=Köln a=0.5,b=0.5,c=1 1769860800000000000"]


def test_bytes_that_are_no_text_come_back_and_json_stays_valid(site, tmp_path):
    line = b't\xe4,k=\xc3\xa4 s\xff="\x80" 1769860800000000000\n'
    (tmp_path / "in").write_bytes(line)
    ok(site, "write", "--db", "b1", "--encoding", "bytes", tmp_path / "in")
    for source, name, target in [("b1", "a.jsonl", "b2"), ("b2", "a.lp", "b3")]:
        ok(site, "export", "--db", source, tmp_path / name)
        ok(site, "import", "--db", target, tmp_path / name)
    assert json.loads((tmp_path / "a.jsonl").read_bytes())["encoding"] == "bytes"
    assert (tmp_path / "a.lp").read_bytes().endswith(b"\n" + line)


def test_gzip_may_have_several_members_and_half_a_line_is_not_stored(site, tmp_path):
    path = tmp_path / "cut"
    path.write_bytes(gzip.compress(b"#\n" * 200000 + b"t v=1 1\n") + gzip.compress(b"t v=2 2\nt v=3 333\n", 0)[:-10])
    result = site.run("write", "--db", "cut", path)
    assert result.returncode == 1 and "truncated" in result.stderr, result.stderr
    assert stored(site, "cut") == ["t v=1 1", "t v=2 2"]


def test_an_export_of_victoriametrics(site):
    ok(site, "import", "--db", "victoria", "--format", "jsonl", data=VICTORIA)
    assert ok(site, "export", "--db", "victoria", "--format", "csv").stdout.split() == [
        "time,job:tag,value:float", "2026-01-02T12:00:00Z,x,inf", "2026-01-02T12:00:10.5Z,x,1"]


@pytest.mark.parametrize("command, data, code, said", [
    ("write", "t v=1 1769860800\n", 1, "specify --precision s"),
    ("write --precision ms", "t v=1 1769860800\n", 0, "like --precision s"),
    ("import --precision s", "t v=1 1769860800000\n", 1, "like --precision ms"),
    ("write", "time,v\n", 1, "--format csv"),
    ("import --table t", "PK\3\4....", 1, "save it as CSV"),
    ("import --format csv", "time,v:float\n", 2, "--table"),
    ("export --db start --table t --where dya=mo", "", 0, '"day"'),
    ("import --omit a", "t v=1 1\n", 2, "does not apply to line protocol"),
    ("import --table t", '{__name__="m"} 1 1769860800000\n', 2, "--table does not apply to promtool"),
    ("import", "", 0, "the input has no rows"),
    ("import", "t v=1 1769860800\n", 1, "specify --precision s"),
    ("import /", "", 1, "promtool tsdb dump"),
    ("import", '{ "status": "success",\n"data": {"resultType": "matrix", "result": []}}', 1, "promtool tsdb dump"),
    ("import --table t", '{"results":[{"statement_id":0}]}', 1, "influx_inspect export"),
    ("import --table t --time-format %H", "", 2, "a year, a month and a day"),
    ("import --zone Berlin", "", 2, "Europe/Berlin")])
def test_a_slip_is_named_with_its_way_out(site, command, data, code, said):
    result = site.run(*command.split(), data=data)
    assert result.returncode == code and said in result.stderr, result.stderr


def test_milliseconds_without_padding_keep_their_order(site):
    def load(*stamps):
        return site.run("import", "--db", "millis", "--format", "csv", "--table", "press", "--time", "Time,Ms",
                        "--time-format", "%Y-%m-%d %H:%M:%S %f",
                        data="Time,Ms,force\n" + "".join(f"2026-01-31 00:00:00,{ms},{ms}.5\n" for ms in stamps))

    result = load(7, 77)
    assert result.returncode != 0 and "do not show their unit" in result.stderr, result.stderr
    stamps = 0, 5, 50, 105, 500
    result = load(*stamps)
    assert result.returncode == 0 and "is read as .005" in result.stderr, result.stderr
    assert site.run("export", "--db", "millis").stdout.splitlines() == [
        f"press force={ms}.5 {(1769817600000 + ms) * 10**6}" for ms in stamps]


@pytest.mark.parametrize("form", ["csv", "jsonl"])
def test_the_fractions_of_an_export_come_back_unchanged(site, form):
    lines = [f"t,id={n} v=1 1769817600{ms}000000" for n, ms in enumerate((500, 750, 375))]
    ok(site, "write", "--db", f"halves{form}", data="\n".join(lines))
    exported = ok(site, "export", "--db", f"halves{form}", "--table", "t", "--format", form).stdout
    ok(site, "import", "--db", f"again{form}", "--table", "t", "--format", form, "-", data=exported)
    assert sorted(ok(site, "export", "--db", f"again{form}").stdout.splitlines()) == lines


FORMULAS = ["=1+1", "+49 30", "-5", "@home", "\t=1", " =1", "＝1", '=A1&"a,b"', "'=1", "''-2"]
PLAIN = ["'", "'twas", "a=b", "a;=1", ""]


@pytest.fixture(scope="module")
def formulas(site):
    texts = [json.dumps(text, ensure_ascii=False).replace("\\t", "\t") for text in FORMULAS + PLAIN]
    ok(site, "write", "--db", "formulas", "--precision", "s",
       data="".join(f't,@k=-1 +s={text},n=-5 {1769860800 + i}\nt +s={text} {1769860800 + i}\n'
                    for i, text in enumerate(texts)))


@pytest.mark.parametrize("command", [["export", "--table", "t"], ["query", "--table", "t"],
                                     ["query", "SELECT * FROM t"]])
def test_csv_escapes_formulas_and_only_those(site, formulas, command):
    def cells(*more):
        text = ok(site, *command, "--db", "formulas", "--format", "csv", *more).stdout
        assert more or '"a;=1"' in text
        return {cell.split(":")[0] for row in csv.reader(io.StringIO(text)) for cell in row}

    texts = {*FORMULAS, "@k", "+s", "-1"}
    raw = cells("--raw")
    assert raw >= texts | set(PLAIN)
    assert cells() == raw - texts | {"'" + text for text in texts} | {"-5"}


@pytest.mark.parametrize("command", ["export", "export --raw", "query", "query --raw"])
def test_escaped_formulas_come_back_unchanged(site, formulas, command):
    text = ok(site, *command.split(), "--db", "formulas", "--table", "t", "--format", "csv").stdout
    ok(site, "import", "--db", command, "--table", "t", "--tags", "@k", data=text)
    assert stored(site, command) == stored(site, "formulas")


@pytest.mark.parametrize("zone, code", [("Europe/London", 2), ("Nowhere/Known", 2), ("Etc/UTC", 0)])
def test_local_times_need_a_zone_unless_the_machine_is_in_utc(site, monkeypatch, zone, code):
    monkeypatch.setenv("TZ", zone)
    result = site.run("import", "--table", "t", "--dry-run", data="time,v\n2026-01-31 12:00,1\n")
    assert result.returncode == code and ("specify its zone" in result.stderr) == bool(code), result.stderr


@pytest.mark.parametrize("short_first", [True, False])
def test_short_rows_are_judged_by_the_whole_file(site, tmp_path, short_first):
    """The first 4 MiB have rows of only one width."""
    name, short, full = "x" * 1000, "", ",20.5"
    ends = [short] * 4500 + [full] * 2 if short_first else [full] * 4500 + [short] * 2
    (tmp_path / "a.csv").write_text("name,changed,temp\n" + "".join(
        f"{name},2026-01-31T00:00:00.{at:06}Z{end}\n" for at, end in enumerate(ends)))
    assert "4502 rows" in ok(site, "import", "--table", "short", "--dry-run", tmp_path / "a.csv").stdout


def test_an_empty_text_is_a_value_of_a_string_field(site):
    ok(site, "write", "--db", "cleared", data='t fault="E42" 1\n')
    ok(site, "import", "--db", "cleared", "--table", "t", data='time,fault,new\n2026-01-31T00:00Z,"",""\n')
    assert fields(site, "cleared") == ['fault="E42"', 'fault="",new=""']


def test_files_of_loggers_need_no_options(site, tmp_path):
    (tmp_path / "mast.dat").write_bytes(
        b'"TOA5","mast","CR300","77","CR300.Std.10","CPU:wind.CR300","512","Hourly"\r\n"TIMESTAMP","Air","Wind"\r\n'
        b'"TS","\xb0C","m/s"\r\n"","Avg","Smp"\r\n"2026-01-31 12:00:00",3.5,"NAN"\r\n')
    (tmp_path / "cellar.csv").write_text(
        '"Plot Title: cellar"\n"#","Date Time, GMT+01:00","Temp, °C"\n1,01/31/26 01:00:00 PM,8.5\n', "utf-8-sig")
    ok(site, "import", "--db", "loggers", tmp_path / "mast.dat", tmp_path / "cellar.csv")
    ok(site, "import", "--db", "loggers", "--table", "named", "--time", "Date Time, GMT+01:00", tmp_path / "cellar.csv")
    assert stored(site, "loggers") == [f"{row} 1769860800000000000" for row in (
        "Hourly,station=mast Air=3.5", r"cellar Temp\,\ °C=8.5", r"named Temp\,\ °C=8.5")]


def meters(tmp_path):
    for n in (1, 2):
        (tmp_path / f"{n}.csv").write_text(f"Zeit,kW\n2026-01-31 12:00,{n}\n2026-01-31 12:15,5\n")
    return tmp_path / "1.csv", tmp_path / "2.csv"


def test_files_that_replace_each_other_store_nothing_until_each_has_a_tag(site, tmp_path):
    files = meters(tmp_path)
    result = site.run("import", "--db", "meters", "--table", "t", *files)
    assert result.returncode == 2 and "--tag NAME=VALUE" in result.stderr, result.stderr
    for path in files:
        result = ok(site, "import", "--db", "meters", "--table", "t", "--tag", f"meter={path.stem}", path)
        assert result.stdout == "" and result.stderr.splitlines()[-1].startswith("2 rows (2 points) stored in")
        assert 'column "Zeit": zone UTC' in result.stderr
    assert [row.split()[0] for row in stored(site, "meters")] == ["t,meter=1"] * 2 + ["t,meter=2"] * 2


def test_rows_replace_each_other_only_on_request_and_are_not_counted_as_stored(site):
    load = ("import", "--db", "replaced", "--table", "t", "--json", "--tag", "host")
    text = "time,host,v\n" + "".join(f"2026-01-31,a,{v}\n" for v in (1, 2, 2))
    result = site.run(*load, data=text)
    assert result.returncode == 2 and json.loads(result.stdout)["stored"] == 0, result.stderr
    for _ in range(2):
        result = ok(site, *load, "--tags", "", data=text)
        said = json.loads(result.stdout)
        assert [said[key] for key in "rows stored points failed replaced duplicates".split()] == [3, 1, 1, 0, 1, 1]
        assert result.stderr == "" and stored(site, "replaced") == ["t,host=a v=2 1769817600000000000"]


NOON = 1769860800
FORMS = {  # The first line, and a line for a time and a value. Each gives rows of the series power,hall=a|b.
    "csv": ("time,hall:tag,value\n", lambda at, value: f"{at},a|b,{value}\n"),
    "jsonl": ("", lambda at, value: json.dumps(
        {"time": at, "table": "power", "tags": {"hall": "a|b"}, "fields": {"value": value}}) + "\n"),
    "json": ("", lambda at, value: json.dumps(
        {"metric": {"__name__": "power", "hall": "a|b"}, "values": [value], "timestamps": [at * 1000]}) + "\n"),
    "lp": ("", lambda at, value: f"power,hall=a|b value={value} {at}000000000\n"),
    "dump": ("# CONTEXT-DATABASE:d\n", lambda at, value: f"power,hall=a|b value={value} {at}000000000\n"),
    "prom": ("", lambda at, value: f'{{__name__="power", hall="a|b"}} {value} {at}000\n')}


@pytest.mark.parametrize("form", FORMS)
@pytest.mark.parametrize("piped", [False, True])
def test_only_replace_changes_a_stored_value(site, tmp_path, form, piped):
    database = f"guard-{form}-{piped}"

    def load(values, *options):
        head, line = FORMS[form]
        text = head + "".join(line(NOON + at, value) for at, value in values.items())
        path = tmp_path / f"rows.{form}"
        path.write_text(text)
        source = ["--format", form] * (form in ("csv", "json", "jsonl")) if piped else [path]
        return site.run("import", "--db", database, *["--table", "power"] * (form == "csv"), *options, *source,
                        data=text if piped else None)

    def values():
        return [line.split()[1] for line in stored(site, database)]

    for rows in {1: 1.5}, {2: 2.5}, {1: 1.5, 2: 2.5, 3: 3.5}:
        assert load(rows).returncode == 0
    for options in [], ["--dry-run"]:
        result = load({0: 0.5, 1: 1.5, 2: 7.5, 3: 8.5}, *options)
        assert result.returncode == 2 and "at least 2 stored values" in result.stderr, result.stderr
        assert (f'line {3 + bool(FORMS[form][0])}: power,hall=a|b at 2026-01-31T12:00:02Z: "value" is stored as 2.5, '
                "but the input has 7.5") in result.stderr
    assert values() == ["value=1.5", "value=2.5", "value=3.5"]
    assert load({2: 7.5}, "--replace").returncode == 0 and load({2: 9.5}, "--tag", "meter=2").returncode == 0
    assert values() == ["value=1.5", "value=3.5", "value=7.5", "value=9.5"]


def test_values_of_each_type_are_compared_in_their_own_series(site):
    line = 't,a=1,b=Köln\\ (2) f=1,i=-2i,u=3u,b=true,s="x" 5\n'
    ok(site, "import", "--db", "typed", data=line + 't,a=1 f=9,s="" 5\nt f=8 5\n')
    ok(site, "import", "--db", "typed",
       data=line.replace("f=1", "new=4,f=1i") + 't,a=1 s="" 5\nt,a=2 f=7 5\nt f=8 5\n')
    for tag in "A", "f":  # A query would take these names for slips.
        ok(site, "import", "--db", "typed", data=f"t,{tag}=1 f=6 5\n")
    for old, new in ("f=1", "f=1.5"), ("-2i", "2i"), ("3u", "4u"), ("true", "false"), ('"x"', '""'):
        result = site.run("import", "--db", "typed", data=line.replace(old, new))
        assert result.returncode == 2 and "at least 1 stored value," in result.stderr, result.stderr
    assert site.run("import", "--db", "typed", data="t,a=1 f=9 5\nt f=7 5\n").returncode == 2


def test_a_dump_whose_rows_replace_each_other_can_be_repeated(site, tmp_path):
    """Each file is a batch of its own, and so is each context, like InfluxDB's files and its log."""
    def part(policy, *rows):
        return f"# CONTEXT-DATABASE:twice\n# CONTEXT-RETENTION-POLICY:{policy}\n" + "".join(f"{row}\n" for row in rows)

    text = part("autogen", "t v=1 1", "t v=5 2") + part("other", "t v=3 1") + part("autogen", "t v=2 1")
    (tmp_path / "a").write_text(text)
    (tmp_path / "b").write_text(part("other", "t v=4 1"))
    for source in "-", tmp_path / "a", "-":
        ok(site, "import", source, data=text)
    for changed in text + "t v=9 1\n", part("autogen", "t v=2 1", "t v=9 1"), text.replace("v=5", "v=9"):
        (tmp_path / "c").write_text(changed)
        for source in "-", tmp_path / "c":
            result = site.run("import", source, data=changed)
            assert result.returncode == 2 and "at least 1 stored value," in result.stderr, result.stderr
    assert "earlier file" in site.run("import", tmp_path / "a", tmp_path / "b").stderr
    (tmp_path / "a").write_text(text.replace("v=5", "v=6") + "t v=7 3\n")
    with open(tmp_path / "a") as redirected:
        result = subprocess.run([BIN / "millrace", "import", "--node", site.natives()], stdin=redirected,
                                capture_output=True, text=True, timeout=TIMEOUT)
    assert result.returncode == 2 and "line 4: t at " in result.stderr and "as 5, but" in result.stderr, result.stderr
    assert stored(site, "twice/autogen") == ["t v=2 1", "t v=5 2"] and stored(site, "twice/other") == ["t v=3 1"]


def test_an_open_pipe_is_stored_until_a_value_differs(site):
    ok(site, "write", "--db", "open", data="t v=1 1\n")
    with spawn(BIN / "millrace", "import", "--node", site.natives(), "--db", "open", stdin=subprocess.PIPE,
               stderr=subprocess.PIPE, text=True, bufsize=1) as command:
        for at in 2, 3:
            command.stdin.write(f"t v={at} {at}\n")
            wait_until(lambda: len(stored(site, "open")) == at, "the row is not stored")
        said = command.communicate("t v=4 1\n", timeout=TIMEOUT)[1]
    assert command.returncode == 2 and "line 3: " in said and stored(site, "open")[0] == "t v=1 1", said


@pytest.mark.parametrize("form", ["lp", "jsonl", "prom"])
def test_joined_files_replace_each_other_only_on_request(site, tmp_path, form):
    text = "".join(FORMS[form][1](NOON, value) for value in (1.5, 2.5))
    (tmp_path / "joined").write_text(text)
    load = "import", "--db", f"joined-{form}", *["--format", form] * (form == "jsonl")
    for source in "-", tmp_path / "joined":
        result = site.run(*load, source, data=text)
        assert result.returncode == 2 and "as line 1" in result.stderr and "0 rows" in result.stderr, result.stderr
    ok(site, *load, "--replace", data=text)
    assert fields(site, f"joined-{form}") == ["value=2.5"]


def test_a_conflict_with_a_forgotten_row_is_found(site, tmp_path):
    """The check within an import remembers groups of 8 fields, so each of these rows takes 25 of its entries."""
    first = "t " + ",".join(f"f{n}=1" for n in range(200))
    later = "t " + ",".join(f"f{n}=1" for n in range(0, 200, 8))
    (tmp_path / "a.lp").write_text("".join(f"{later if at else first} {at}\n" for at in (*range(27000), 3))
                                   + "t f0=2 5\n")
    result = site.run("import", "--db", "distant", tmp_path / "a.lp")
    assert result.returncode == 2 and "line 27002: t at" in result.stderr, result.stderr
    assert json.loads(ok(site, "query", "--db", "distant", "--json", "SELECT max(f0) FROM t").stdout)[0]["max"] == 1


@pytest.mark.parametrize("end, code", [("t v=12", 1), ("t v=1 176986080100000000", 1), ("t v=1,v=2 5\n", 1),
                                       (f"t v=1 {NOON - 1}000000000", 0)])
def test_a_line_that_has_lost_a_part_fails_the_import(site, end, code):
    result = site.run("import", "--db", "ends", "--dry-run", data=f"t v=1 {NOON}000000000\n{end}")
    assert result.returncode == code and ("line 2: " in result.stderr) == bool(code), result.stderr


def test_a_file_that_is_cut_or_missing_is_named(site, tmp_path):
    (tmp_path / "cut.lp.gz").write_bytes(gzip.compress(b"t,a=1 v=1 1\nt,a=1 v=2 2\n", 0)[:-12])
    assert "No such file" in site.run("import", "--db", "unread", tmp_path / "cut.lp.gz", tmp_path / "no").stderr
    assert "unread" not in ok(site, "db", "list").stdout
    assert "gzip: the file is truncated" in site.run("import", "--db", "unread", tmp_path / "cut.lp.gz").stderr


@pytest.mark.parametrize("piped", [False, True])
def test_a_dump_keeps_the_values_of_a_field_whose_type_has_changed(site, tmp_path, piped):
    database = f"changed-{piped}"
    ok(site, "write", "--db", database, data="live n=1i 1\n")
    text = ("# CONTEXT-DATABASE:d\ntank v=20i 1\ntank v=21.5 2\ntank v=9007199254740993i 3\n"
            'door v="1" 1\ndoor v=0 2\nlive n=2 2\nlive n=2.5,n=3.5 3\n')
    (tmp_path / "dump").write_text(text)
    load = ("import", "--db", database, "--json", "-" if piped else tmp_path / "dump")
    dry, real, again = (json.loads(ok(site, *load, *more, data=text).stdout) for more in (["--dry-run"], [], []))
    assert dry["understood"] == real["understood"] == again["understood"] and real["stored"] == 7
    assert stored(site, database) == [
        "door v=0 2", 'door v_string="1" 1', "live n=1i 1", "live n=2i 2", "live n_float=3.5 3", "tank v=20 1",
        "tank v=21.5 2", "tank v_integer=9007199254740993i 3"]


@pytest.mark.parametrize("piped", [False, True])
def test_a_second_field_takes_no_name_that_the_input_has(site, tmp_path, piped):
    text = 't s=1 1\nt s="x" 2\nt s_string="real" 2\n'
    (tmp_path / "a.lp").write_text(text)
    ok(site, "import", "--db", f"taken-{piped}", "-" if piped else tmp_path / "a.lp", data=text)
    assert fields(site, f"taken-{piped}") == ["s=1", 's_string="real",s_string_string="x"']


def test_a_series_of_prometheus_keeps_its_own_label(site):
    ok(site, "import", "--db", "external", "--tag", "job=ext",
       data=f'{{__name__="m", job="own"}} 1 {NOON}000\n{{__name__="m"}} 2 {NOON}000\n')
    assert [row.split()[0] for row in stored(site, "external")] == ["m,job=ext", "m,job=own"]


def test_stated_types_of_csv_follow_the_same_rule(site, tmp_path):
    ok(site, "write", "--db", "stated", data="t n=1i 1\n")
    files = [tmp_path / "1.csv", tmp_path / "2.csv"]
    files[0].write_text(f"time,v:integer,n:float\n{NOON},20,2\n")
    files[1].write_text(f"time,v:float,n:float\n{NOON + 1},21.5,2.5\n")
    ok(site, "import", "--db", "stated", "--table", "t", *files)
    assert fields(site, "stated") == ["n=1i", "n=2i,v=20", "n_float=2.5,v=21.5"]


def test_each_policy_of_a_dump_has_its_own_types(site):
    ok(site, "import", data=dump(("own", "autogen"), ("own", "words")).replace("v=1", 'v="x"'))
    assert stored(site, "own/autogen") == ["t v=0 1000"] and stored(site, "own/words") == ['t v="x" 1000']


def test_a_nan_of_promtool_leaves_a_stored_nan_as_it_is(site, tmp_path):
    ok(site, "import", "--db", "nans", "--format", "jsonl", data=json.dumps(
        {"time": NOON + 1, "table": "m", "tags": {}, "fields": {"value": {"float": "nan"}}}))
    (tmp_path / "dump").write_text("".join(f"m{{}} {value} {NOON + at}.000\n" for at, value in enumerate(
        [1, "NaN", "+Inf", "NaN"])) + "# EOF\n")
    ok(site, "import", "--db", "nans", tmp_path / "dump")
    rows = ok(site, "export", "--db", "nans", "--format", "csv").stdout.split()[1:]
    assert [row.split(",")[1] for row in rows] == ["1", "nan", "inf", "0x7ff0000000000002"]


def test_a_dry_run_shows_the_tags_and_types_of_the_table_and_changes_nothing(site, tmp_path):
    ok(site, "write", "--db", "dry", data="t,host=a n=1i 1\n")
    text = "time,host,n,new,spare\n2026-01-31,a,1.5,x,0\n"
    said = json.loads(ok(site, "import", "--db", "dry", "--table", "t", "--omit", "5", "--dry-run", "--json",
                         data=text).stdout)
    assert said["stored"] == 0 and said["understood"]["omitted"] == ["spare"]
    assert {column["name"]: column.get("type") for column in said["understood"]["columns"]} == {
        "host": None, "n": "integer", "new": "string", "n_float": "float"}
    assert "1 row (4 points) would be" in ok(site, "import", "--db", "absent", "--table", "t", "--dry-run",
                                             data=text).stdout
    assert "1 row (1 point) would be" in ok(site, "import", "--dry-run", data=dump(("absent", "year"))).stdout
    assert "absent" not in ok(site, "db", "list").stdout
    ok(site, "write", "--db", "dry", data="t,host=a new=2i,n_float=3i 1\n")
    assert stored(site, "dry") == ["t,host=a n=1i,n_float=3i,new=2i 1"]


def test_a_tag_has_to_occur_in_one_of_the_files(site, tmp_path):
    files = [tmp_path / "1.jsonl", tmp_path / "2.jsonl"]
    files[0].write_text('{"time":"2026-01-31","v":1}\n')
    files[1].write_text('{"time":"2026-01-31","v":2,"dev":{"id":"a"}}\n')
    for dry in ([], ["--dry-run"]):
        result = site.run("import", "--db", "paths", "--table", "t", "--tags", "dev.di", *dry, *files)
        assert result.returncode == 2 and '"dev.di"' in result.stderr, result.stderr
        assert "0 rows (0 points)" in result.stdout + result.stderr
    ok(site, "import", "--db", "paths", "--table", "t", "--tags", "dev.id", *files)
    assert sorted(row.rsplit(" ", 1)[0] for row in stored(site, "paths")) == ["t v=1", "t,dev_id=a v=2"]


def test_a_long_file_stores_nothing_without_its_tag(site, tmp_path):
    path = tmp_path / "long.jsonl"
    path.write_text("".join(json.dumps({"time": 1769817600 + at, "s": "x" * 1000}) + "\n" for at in range(4500))
                    + '{"time":1769817600,"host":"a","s":"y"}\n')
    load = "import", "--table", "long", "--dry-run", path, "--tags"
    result = site.run(*load, "hots")
    assert result.returncode == 2 and "0 rows (0 points)" in result.stdout, result.stderr
    assert ok(site, *load, "host").stderr == ""


def test_the_summary_has_other_times_and_skipped_lines(site):
    said = json.loads(ok(site, "import", "--table", "t", "--dry-run", "--json",
                         data="time,sent\n2026-01-31,2026-02-01\n# one\n# two\n").stdout)["understood"]
    assert said["other_times"] == ["sent"] and said["skipped_lines"] == 2


def test_a_value_that_is_lost_fails_the_import_and_one_that_is_kept_does_not(site):
    ok(site, "import", "--db", "cells", "--table", "t", data="time,a\n2026-01-31,1\n2026-02-01,Bad Input\n")
    result = site.run("import", "--db", "cells", "--table", "t", data="time;a;b\n2026-02-02T00:00Z;1,034;5\n")
    assert result.returncode == 1 and "1 invalid value was skipped" in result.stderr, result.stderr
    assert [row.rsplit(" ", 1)[0] for row in stored(site, "cells")] == ["t a=1", 't a_string="Bad Input"', "t b=5"]


def points(site, database):
    rows = [line.split(" ") for line in stored(site, database)]
    return {(series, field, time) for series, fields, time in rows for field in fields.split(",")}


@pytest.fixture(scope="module")
def wide(site):
    """Tables whose rows have more fields or bytes than one write can carry, and one that exceeds a result."""
    lines = [f"plc,line={line} " + ",".join(f"s{i}={i}i" for i in range(first, first + 500)) + " 1\n"
             for line, count in (("a", 1500), ("b", 500)) for first in range(0, count, 500)]
    lines += ["wider " + ",".join(f"s{i}={i}" for i in range(first, first + 700)) + f" {first % 1400}\n"
              for first in range(0, 3500, 700)]
    lines += [f'texts s{i}="{"x" * 60000}" 1\n' for i in range(80)]
    ok(site, "write", "--db", "wide", data="".join(lines))
    return points(site, "wide")


@pytest.mark.parametrize("form", ["lp", "csv", "jsonl"])
def test_a_wide_table_comes_back(site, wide, tmp_path, form):
    for table in ("plc", "wider", "texts"):
        ok(site, "export", "--db", "wide", "--table", table, tmp_path / f"a.{form}")
        ok(site, "import", "--db", f"wide-{form}", *(["--table", table] * (form == "csv")), tmp_path / f"a.{form}")
    assert len(wide) == 5580 and points(site, f"wide-{form}") == wide


def test_each_part_of_a_wide_row_is_compared(site, wide):
    text = ok(site, "export", "--db", "wide", "--table", "wider").stdout
    ok(site, "import", "--db", "wide", data=text)
    result = site.run("import", "--db", "wide", data=text.replace("s1=1,", "s1=0,").replace("s999=999", "s999=0"))
    assert result.returncode == 2 and "at least 2 stored values" in result.stderr, result.stderr


def test_lines_with_one_head_keep_their_series_around_a_bad_line(site):
    result = site.run("import", "--db", "heads", data="".join(f"{line} {at}\n" for at, line in enumerate([
        "t,a=1 v=0", "t,a=1 v=1", "t,a=2,b=2 v=x", "t,a=1 v=3", "t,a=1 v=x", "t,a=1 v=5", "t,a=12 v=6", r"t,a=\ 1 v=7",
        r't,a=\ 1 w="\""', "t v=9"])))
    assert result.returncode == 1 and stored(site, "heads") == [
        "t v=9 9", "t,a=1 v=0 0", "t,a=1 v=1 1", "t,a=1 v=3 3", "t,a=1 v=5 5", "t,a=12 v=6 6", r"t,a=\ 1 v=7 7",
        r't,a=\ 1 w="\"" 8']


def dump(*contexts, ddl=None):
    """A file as influx_inspect export writes it. Each context has one row, whose value is its position."""
    if ddl is None:
        ddl = [f'CREATE DATABASE "{database}" WITH NAME "{policy}"' for database, policy in contexts]
    rows = [f"# CONTEXT-DATABASE:{database}\n# CONTEXT-RETENTION-POLICY:{policy}\n# writing tsm data\nt v={i} 1000"
            for i, (database, policy) in enumerate(contexts)]
    return "\n".join(["# INFLUXDB EXPORT: 1677-09-21T00:12:43Z - 2262-04-11T23:47:16Z", "# DDL", *ddl, "# DML",
                      *rows, ""])


def policies(site, database):
    shown = json.loads(ok(site, "query", "--json", f'SHOW RETENTION POLICIES ON "{database}"').stdout)
    return {row["name"]: (row["duration"], row["default"]) for row in shown}


def test_a_dump_keeps_its_databases_and_policies_apart(site, tmp_path):
    (tmp_path / "dump").write_text(dump(("mill", "year"), ("my shop", "raw"), ("mill", "autogen")))
    (tmp_path / "plain").write_text("t v=9 1000\n")
    for _ in range(2):
        assert json.loads(ok(site, "import", "--json", tmp_path / "dump", tmp_path / "plain").stdout)["stored"] == 4
    assert [stored(site, name) for name in ("mill/year", "my shop", "mill/autogen")] == [
        [f"t v={i} 1000"] for i in range(3)]
    assert "t v=9 1000" in stored(site, "default")
    assert policies(site, "mill") == {"autogen": ("0s", True), "year": ("0s", False)}
    assert policies(site, "my shop") == {"raw": ("0s", True)}


def test_db_renames_the_only_database_of_a_dump(site):
    ok(site, "import", "--db", "new", data=dump(("old", "autogen"), ("_internal", "monitor"), ("old", "year"), ddl=[]))
    assert [stored(site, name) for name in ("new/autogen", "_internal", "new/year")] == [
        [f"t v={i} 1000"] for i in range(3)]
    ok(site, "import", "--db", "new/year", "--replace", data=dump(("old", "month")))
    assert stored(site, "new/year") == ["t v=0 1000"] and len(policies(site, "new")) == 2


@pytest.mark.parametrize("database, second", [("merged", ("b", "autogen")), ("merged/all", ("a", "year"))])
def test_db_never_merges_the_rows_of_a_dump(site, database, second):
    result = site.run("import", "--db", database, data=dump(("a", "autogen"), second))
    assert result.returncode == 2 and "would merge" in result.stderr
    assert "merged" not in ok(site, "db", "list").stdout


def test_the_ddl_of_a_dump_changes_nothing_that_exists(site):
    ok(site, "write", "--db", "kept", data="old v=1 1\n")
    result = ok(site, "import", data=dump(("kept", "autogen"), ddl=[
        "DROP DATABASE kept", "CREATE DATABASE kept WITH DURATION 1d",
        "CREATE RETENTION POLICY day ON kept DURATION 1d REPLICATION 1 DEFAULT"]))
    assert '"DROP DATABASE kept" is not executed' in result.stderr
    assert policies(site, "kept") == {"autogen": ("0s", True), "day": ("24h0m0s", False)}
    assert stored(site, "kept/autogen") == ["old v=1 1", "t v=0 1000"]
    assert "expire at the age of 24h" in site.run("import", data=dump(("kept", "day"))).stderr


def test_expired_rows_fail_an_import_and_the_others_are_stored(site, tmp_path):
    recent = f"t v=2 {time.time_ns()}"
    ok(site, "write", "--db", "unlimited", data=f"t v=1 1000\n{recent}\n")
    ok(site, "export", "--db", "unlimited", tmp_path / "rows.jsonl.gz")
    ok(site, "db", "create", "week", "--retention", "7d")
    result = site.run("import", "--db", "week", tmp_path / "rows.jsonl.gz")
    assert result.returncode == 1 and "retention" in result.stderr
    assert stored(site, "week") == [recent]


def test_write_says_that_it_ignores_the_contexts_of_a_dump(site):
    result = ok(site, "write", "--db", "flat", data=dump(("elsewhere", "autogen"), ddl=[]))
    assert "millrace import keeps them apart" in result.stderr and stored(site, "flat") == ["t v=0 1000"]
    for ddl in [], None:
        result = site.run("write", "--db", "flat", data=dump(("elsewhere", "autogen"), ("elsewhere", "year"), ddl=ddl))
        assert result.returncode == 2 and "use millrace import" in result.stderr, result.stderr
    assert stored(site, "flat") == ["t v=0 1000"]


@pytest.mark.parametrize("dates, date, decimal, row", [
    ("dmy", "01/02/2026", "comma", "2026-02-01T00:00:00Z,1234,5.678"),
    ("mdy", "01/02/2026", "point", "2026-01-02T00:00:00Z,1.234,5678"),
    ("ymd", "26/02/03", "comma", "2026-02-03T00:00:00Z,1234,5.678")])
def test_options_decide_how_ambiguous_dates_and_numbers_are_read(site, dates, date, decimal, row):
    ok(site, "import", "--db", dates, "--table", "t", "--format", "csv", "--dates", dates, "--decimal", decimal,
       "--zone", "UTC", data=f"time;a;b\n{date};1.234;5,678\n")
    assert ok(site, "export", "--db", dates, "--format", "csv").stdout.split() == ["time,a:float,b:float", row]


@pytest.mark.parametrize("option, value, advice", [("--dates", "dym", "dmy, mdy or ymd"),
                                                   ("--decimal", "period", "point or comma")])
def test_an_unknown_notation_is_refused(site, option, value, advice):
    result = site.run("import", "--table", "t", "--format", "csv", option, value, data="time,v\n2026-01-31,1\n")
    assert result.returncode == 2 and advice in result.stderr, result.stderr


def test_an_export_to_a_full_disk_fails(site):
    with open("/dev/full", "w") as full:
        result = subprocess.run([BIN / "millrace", "export", "--node", site.natives(), "--db", "start"],
                                stdout=full, stderr=subprocess.PIPE, text=True, timeout=TIMEOUT)
    assert result.returncode == 1 and "standard output cannot be written: No space" in result.stderr, result.stderr


def month(number, cells):
    return "time,flow\n" + "".join(f"2026-0{number}-{day:02}T12:00:00Z,{cell}\n" for day, cell in enumerate(cells, 1))


def fields(site, database):
    return [row.split(" ", 1)[1].rsplit(" ", 1)[0] for row in ok(site, "export", "--db", database).stdout.splitlines()]


def test_words_do_not_outvote_numbers(site):
    ok(site, "import", "--db", "faulty", "--table", "t", "-", data=month(1, ["I/O Timeout"] * 3 + [1.25]))
    assert fields(site, "faulty") == ['flow_string="I/O Timeout"'] * 3 + ["flow=1.25"]


def test_a_string_field_keeps_no_readings_of_a_later_import(site):
    load = ("import", "--db", "texts", "--table", "t", "-")
    ok(site, *load, data=month(1, ["Bad"]))
    assert ok(site, *load, data=month(2, [1.25, 2])).stderr.count('kept in "flow_float"') == 1
    ok(site, *load, "--decimal", "comma", data=month(3, ["1.234"]))
    assert fields(site, "texts") == ['flow="Bad"', "flow_float=1.25", "flow_float=2", "flow_float=1234"]
    assert "look like identifiers" in ok(site, "import", "--db", "advice", "--table", "ids", "-",
                                         data=month(1, ["0316", "0998"])).stderr


def readings(first, count, value):
    return "".join(f"{1767225600 + second},{value}\n" for second in range(first, first + count))


def types_of(site, database):
    return ok(site, "export", "--db", database, "--format", "csv").stdout.partition("\n")[0]


def test_readings_are_numbers_however_many_words_come_first(site, tmp_path):
    """The words fill more than the first 4 MiB of the first file."""
    words = "time,flow\n" + readings(0, 45000, "Pt Created" + " " * 90)
    (tmp_path / "01.csv").write_text(words)
    (tmp_path / "02.csv.gz").write_bytes(gzip.compress(("time,flow\n" + readings(45000, 2, 4.25)).encode()))
    (tmp_path / "both.csv").write_text(words + readings(45000, 2, 4.25))
    ok(site, "import", "--db", "files", "--table", "t", tmp_path / "01.csv", tmp_path / "02.csv.gz")
    ok(site, "import", "--db", "file", "--table", "t", tmp_path / "both.csv")
    assert types_of(site, "files") == types_of(site, "file") == "time,flow:float,flow_string:string"
    ok(site, "import", "--db", "pipe", "--table", "t", data=words + readings(45000, 2, 4.25))
    assert types_of(site, "pipe") == "time,flow:string,flow_float:float"


def test_a_string_field_keeps_its_texts_but_no_readings(site):
    ok(site, "write", "--db", "words_kept", data='t name="x",lot="x",flow="Bad",said="x" 1\n')
    names = ["Ann", "Bo", "Cy", "Di", "Ed", "42"]
    ok(site, "import", "--db", "words_kept", "--table", "t", data="time,name,lot,flow,said:string\n" + "".join(
        f"{1767225600 + at},{name},031{at},{at},7\n" for at, name in enumerate(names)))
    assert types_of(site, "words_kept") == "time,flow:string,flow_float:float,lot:string,name:string,said:string"
