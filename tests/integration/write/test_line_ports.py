"""Line protocol over UDP and TCP: senders that get no response."""
import concurrent.futures
import json
import re
import select
import socket

import pytest

from harness import CLOSE_TIMEOUT, must, wait_until
from harness.problems import listed, wait_problem

T = 1700000000


def address(site):
    return "127.0.0.1", site.nodes[0].native + 4


def start(site):
    with site.nodes[0].config.open("a") as config:
        for name in ("udp", "tcp"):
            config.write(f"{name}: {{port: {address(site)[1]}, database: plant, allow: [127.0.0.0/24]}}\n")
    site.start()
    return site


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    settings = "limits: {line_bytes: 512KiB, connections: 80}\nmemory: {limit: 512MiB}\n"
    return start(make_shared_cluster(shards=2, settings=settings))


def connect(site, source):
    return socket.create_connection(address(site), CLOSE_TIMEOUT, source_address=(source, 0))


def wait_closed(stream):
    try:
        assert stream.recv(1) == b""
    except ConnectionResetError:
        pass


def send_stream(site, source, text):
    """The node closes its side when all is stored or refused."""
    with connect(site, source) as stream:
        stream.sendall(text.encode())
        stream.shutdown(socket.SHUT_WR)
        wait_closed(stream)


def send_datagram(site, source, text):
    with socket.socket(type=socket.SOCK_DGRAM) as sender:
        sender.bind((source, 0))
        sender.sendto(text.encode(), address(site))


def count(site, name, label):
    lines = re.findall(rf'^millrace_lines_{name}_total\S*"{label}"\S* (\d+)', site.nodes[0].get("/metrics")[1], re.M)
    return sum(map(int, lines))


def rows(site, table):
    done = site.run("query", "--db", "plant", "--table", table, "--format", "json")
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def test_datagrams_are_stored_counted_and_their_faults_logged(site):
    source = "127.0.0.2"
    send_datagram(site, source, f'udp v=1 {T}\nudp s="open')
    send_datagram(site, source, f'udp s="b" {T}000')
    wait_until(lambda: (count(site, "rows", source), count(site, "rejected_rows", source)) == (2, 1), "not counted")
    assert [(row["v"], row["s"]) for row in rows(site, "udp")] == [(1, "b")]

    def is_logged():
        send_datagram(site, "127.0.0.3", "udp v=")
        return "port=udp source=127.0.0.3 refused=1 'udp v=': field" in site.nodes[0].log.read_text()

    wait_until(is_logged, "not logged")


def test_what_a_sender_believes_stored_is_a_loss_and_a_stray_message_a_warning(make_cluster):
    site = start(make_cluster(nodes=1, shards=1))
    node, source = site.nodes[0], "127.0.0.2"
    send_datagram(site, "127.0.1.1", "foreign v=1")
    send_datagram(site, source, "hello")
    with connect(site, source) as stream:
        stream.sendall(b"GET / HTTP/1.1\r\n\r\n")
        wait_closed(stream)
    assert wait_problem(node, "flow_warning", "'hello'")["database"] == "plant"
    wait_problem(node, "flow_warning", "HTTP request")
    wait_until(lambda: listed(node)[0] == 0, lambda: listed(node))

    send_datagram(site, source, "t v=1\nt v=\nt w=")
    send_stream(site, source, "t v=2\nt v=3")
    assert wait_problem(node, "flow_loss", "'t v='")["count"] == 2
    assert wait_problem(node, "flow_loss", "in the middle of a line")["database"] == "plant"
    assert listed(node)[0] == 1


def test_other_networks_are_kept_out(site):
    send_datagram(site, "127.0.1.1", "foreign v=1")
    with connect(site, "127.0.1.1") as stream:
        wait_closed(stream)
    wait_until(lambda: count(site, "forbidden", "udp") == count(site, "forbidden", "tcp") == 1, "not counted")
    assert count(site, "bytes", "127.0.1.1") == 0


@pytest.mark.parametrize("start", [b"POST /a HT", b"GET /", b"\x16\x03\x01\x02"])
def test_a_browsers_request_is_known_before_its_first_line_ends(site, start):
    with connect(site, "127.0.0.23") as stream:
        stream.sendall(start)
        wait_closed(stream)


def test_a_stream_may_be_cut_anywhere_and_bad_lines_harm_no_others(site):
    source, sent = "127.0.0.4", 0
    with connect(site, source) as stream:
        for part in (b"cut v=1", b'0\ncut v=11,s="a\n', b'b"\r\ncut v=\ncut v=12\ncut v=13\n'):
            stream.sendall(part)
            sent += len(part)
            wait_until(lambda: count(site, "bytes", source) == sent, "not read")
    send_stream(site, source, f'cut s="{"x" * 1500000}"\ncut v=14\ncut s="open\ncut v=15\ncut v=1')
    send_stream(site, source, "cut v=16")
    with connect(site, source) as stream:
        stream.sendall(b"POST /write HTTP/1.1\r\n\r\ncut v=99\n")
        wait_closed(stream)
    wait_until(lambda: count(site, "rows", source) == 7, "not stored")
    found = {row["v"]: row.get("s") for row in rows(site, "cut")}
    assert sorted(found) == list(range(10, 17)) and found[11] == "a\nb"


def test_long_lines_take_turns_for_their_memory(site):
    streams = [connect(site, "127.0.0.5") for _ in range(24)]

    def end(stream):
        with stream:
            stream.sendall(b"x" * 200000 + b'"\n')

    for number, stream in enumerate(streams):
        stream.sendall(b'long,n=%d s="' % number + b"x" * 70000)
    with concurrent.futures.ThreadPoolExecutor(len(streams)) as pool:
        list(pool.map(end, streams))
    wait_until(lambda: count(site, "rows", "127.0.0.5") == len(streams), "not stored")


def test_streams_leave_connections_for_others(site):
    streams = [connect(site, "127.0.0.6") for _ in range(90)]
    wait_until(lambda: len(select.select(streams, [], [], 0)[0]) >= 50, "not refused")
    assert site.nodes[0].get("/ping", site.nodes[0].http)[0] == 204
    for stream in streams:
        with stream:
            stream.shutdown(socket.SHUT_WR)
            wait_closed(stream)


@pytest.mark.parametrize("name", ["udp", "tcp"])
def test_a_second_node_cannot_share_the_port(site, make_cluster, name):
    other = make_cluster(nodes=1, settings=f"{name}: {{port: {address(site)[1]}, allow: 127.0.0.1}}\n").nodes[0]
    other.start()
    assert other.wait_exit() == 1
    assert f"{name}.port" in other.tail() and "stop the program that uses it" in other.tail()


def test_without_a_majority_streams_wait_and_datagrams_fill_a_bounded_queue(site):
    lines = "".join(f"wait v={i}i\n" for i in range(60000))
    send_stream(site, "127.0.0.7", "wait v=-1i\n")
    for node in site.nodes[1:]:
        node.kill()

    def overflows():
        for _ in range(50):
            send_datagram(site, "127.0.0.9", f"full v=1 {T}\n#".ljust(60000))
            count(site, "bytes", "127.0.0.9")  # Time to read it.
        return count(site, "dropped_bytes", "127.0.0.9") > 0

    with concurrent.futures.ThreadPoolExecutor() as pool:
        sending = pool.submit(send_stream, site, "127.0.0.8", lines)
        wait_until(overflows, "the queue has no end")
        assert count(site, "bytes", "127.0.0.8") < len(lines) / 2
        for node in site.nodes[1:]:
            node.start()
        sending.result()
    site.wait_ready()
    assert sorted(row["v"] for row in rows(site, "wait")) == list(range(-1, 60000))
    wait_until(lambda: count(site, "rows", "127.0.0.9") * 60000 + count(site, "dropped_bytes", "127.0.0.9")
               == count(site, "bytes", "127.0.0.9"), "datagrams are neither stored nor counted")


def test_a_node_that_stops_stores_what_has_come(site):
    node = site.nodes[0]
    with connect(site, "127.0.0.10") as stream:
        stream.sendall(b"stop v=1\n")
        wait_until(lambda: count(site, "rows", "127.0.0.10") == 1, "not stored")
        stream.sendall(b"stop v=2\nstop v=4")
        send_datagram(site, "127.0.0.10", "stop v=3")
        assert node.stop() == 0
    gave_up = "may not have been stored" in node.tail()  # On a machine that stalls for seconds.
    node.start()
    site.wait_ready()
    assert gave_up or sorted(row["v"] for row in rows(site, "stop")) == [1, 2, 3]


def test_a_port_has_the_permissions_and_limits_of_its_client(make_cluster):
    site = start(make_cluster(nodes=1, workers=1, settings="access: {required: true}\n"))

    def run(*arguments):
        return must(site.nodes[0].run(*arguments))

    send_datagram(site, "127.0.0.1", "m v=-1")
    advice = 'bytes: grant the port permission with "millrace role set udp writer"'
    wait_until(lambda: advice in site.nodes[0].tail(), "not refused")
    run("role", "set", "tcp", "writer", "--db", "other")
    with connect(site, "127.0.0.1") as stream:
        stream.sendall(b"m v=-1\n")
        wait_closed(stream)
    run("role", "set", "tcp", "writer", "--db", "plant", "--rows-per-second", "1000")
    send_stream(site, "127.0.0.1", "m v=1\n" * 1500)
    send_stream(site, "127.0.0.1", "m v=2\n")  # Waits for the limit.
    assert len(json.loads(run("query", "--db", "plant", "--table", "m", "--format", "json"))) == 1501
