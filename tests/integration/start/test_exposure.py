"""A node without authentication is open to the network only by a setting, or since an earlier release.

Each test has a network of its own, in which 10.0.0.1 stands for the address that other machines use.
"""
import json

from harness import BIN, ROOT, releases, run
from .test_manual import run_alone

FUNCTIONS = """
start() { "$@" --config node.yaml 2>>node.log & millrace node wait --socket $PWD/data/admin.sock >&2; }
stop() { kill $!; wait $!; }
hosts() { ss -Hltun | awk '{sub(/:[0-9]+$/, "", $5); print $5}' | sort -u | xargs; }
"""


def configure(folder, host="127.0.0.1", **more):
    (folder / "node.yaml").write_text(json.dumps({
        "node": {"id": 1, "data_dir": str(folder / "data")}, "workers": 1,
        "cluster": {"id": "plant", "shards": 1, "nodes": [{"id": 1, "host": host}]}, **more}))


def test_all_ports_of_a_new_node_stay_on_loopback(tmp_path):
    lines = {"port": 8089, "allow": ["10.0.0.0/8"]}
    configure(tmp_path, mqtt={"port": 1883}, udp=lines, tcp=lines)
    assert run_alone(FUNCTIONS + """
        start millraced; hosts; stop
        start millraced --set access.required=true; hosts; stop
        start millraced; hosts; stop
        """, tmp_path).splitlines() == ["127.0.0.1", "0.0.0.0 127.0.0.1", "127.0.0.1"]


def test_a_new_node_that_lists_the_network_does_not_start(tmp_path):
    configure(tmp_path, "10.0.0.1")
    for more in [], ["--check"]:
        done = run(BIN / "millraced", "--config", tmp_path / "node.yaml", *more)
        assert done.returncode == 2 and done.stderr.endswith("listen.host: 0.0.0.0\n"), done.stderr
    assert not (tmp_path / "data").exists()


def test_an_upgraded_node_stays_open_with_a_problem_until_a_setting_decides(tmp_path):
    configure(tmp_path)
    assert run_alone(FUNCTIONS + f"""
        report() {{
            curl -s --noproxy '*' -o /dev/null -w '%{{http_code}} ' http://10.0.0.1:7401/ping || true
            millrace status --node $PWD/data/admin.sock --json | grep -c 'anyone on the network' || true
            stop
        }}
        start {releases.programs("0.14.0")}/millraced; stop
        start millraced; report
        start millraced; report
        start millraced --set listen.host=0.0.0.0; report
        start millraced; report
        """, tmp_path).splitlines() == ["204 1", "204 1", "204 0", "000 0"]


def test_the_entry_point_of_the_image_makes_only_an_empty_volume_a_secure_site(tmp_path):
    folder = ROOT / "node/package/container"
    assert run_alone(f"""
        mkdir -p etc/millrace && cp -a /etc/passwd /etc/ld.so.cache /etc/alternatives etc && mount --bind etc /etc
        cp {folder}/single.yaml etc/millrace/millraced.yaml
        use() {{
            mkdir $1
            export MILLRACE_IMAGE_VOLUME=$PWD/$1 MILLRACE_NODE_DATA_DIR=$PWD/$1 MILLRACE_NODE=$PWD/$1/admin.sock
        }}
        start() {{ sh {folder}/entrypoint.sh "$@" >&2 & millrace node wait >&2; }}
        stop() {{ kill $!; wait $!; }}
        ask() {{ curl -s --noproxy '*' -o /dev/null -w '%{{http_code}}\\n' -d 'a v=1' "$@" || true; }}
        use new
        start; until test -s new/setup-done; do sleep 0.1; done; stop
        start; millrace ca show >ca.crt
        ask --cacert ca.crt https://10.0.0.1:7401/write
        ask --cacert ca.crt "https://127.0.0.1:7401/write?p=$(millrace token add meter --role writer)"
        stop
        use open
        start millraced --config /etc/millrace/millraced.yaml; stop
        start; ask http://127.0.0.1:7401/write; stop
        use listed
        MILLRACE_CLUSTER_ID=plant start; ask http://127.0.0.1:7401/write; stop
        """, tmp_path).split() == ["401", "204", "204", "204"]
