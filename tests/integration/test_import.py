"""Files of people and of other programs through `millrace write`, `import` and `export`, on one node.
The unit test of intake.h has the forms of CSV and JSON one by one."""
import gzip
import json

import pytest

from cluster import Cluster

LINES = ('t,day=mo,time=Köln day=1i,f=2,s=" a\tb" 1769860800000000000\n'
         't,day=tu,time=Köln day=3i,f=4.125,s="" 1769860800000000000\n')
# As VictoriaMetrics 1.79.5 exports it.
VICTORIA = r'''{"metric":{"__name__":"up","job":"x"},"values":[+Inf,1],"timestamps":[1767355200000,1767355210500]}
'''


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    cluster = Cluster(tmp_path_factory.mktemp("import"), nodes=1)
    try:
        cluster.start()
        ok(cluster, "write", "--db", "start", data=LINES)
        yield cluster
    finally:
        codes = cluster.close()
    assert codes == [0]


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
            assert refused.returncode == 1 and "latin1" in refused.stderr, refused.stderr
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
    assert result.returncode == 1 and "cut off" in result.stderr, result.stderr
    assert stored(site, "cut") == ["t v=1 1", "t v=2 2"]


def test_an_export_of_victoriametrics(site):
    ok(site, "import", "--db", "victoria", "--format", "jsonl", data=VICTORIA)
    assert ok(site, "export", "--db", "victoria", "--format", "csv").stdout.split() == [
        "time,job:tag,value:float", "2026-01-02T12:00:00Z,x,inf", "2026-01-02T12:00:10.5Z,x,1"]


@pytest.mark.parametrize("command, data, code, said", [
    ("write", "t v=1 1769860800\n", 0, "like --precision s"),
    ("import --precision s", "t v=1 1769860800000\n", 1, "like --precision ms"),
    ("write", "time,v\n", 1, "--format csv"),
    ("import --table t", "PK\3\4....", 1, "save it as CSV"),
    ("import --format csv", "time,v:float\n", 2, "--table"),
    ("export --db start --table t --where dya=mo", "", 0, '"day"'),
    ("import --zone Berlin", "", 2, "Europe/Berlin")])
def test_a_slip_is_named_with_its_way_out(site, command, data, code, said):
    result = site.run(*command.split(), data=data)
    assert result.returncode == code and said in result.stderr, result.stderr
