"""Devices and Health in Chromium, for a plant with 50 machines. Screenshots are left in build/screenshots."""
import re
import time

import pytest

from harness import mqtt, must, wait_success, wait_until
from harness.problems import add_udp_port, listed, lose_a_row, wait_problem
from .browser import MARKUP

pytestmark = pytest.mark.sweep
MACHINES = [f"press-{number}" for number in range(1, 51)]


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    site = make_shared_cluster(shards=2)
    for node in site.nodes:
        add_udp_port(node)
        with node.config.open("a") as file:
            file.write(f"mqtt: {{port: {node.native + 4}, database: plant}}\n")
    return site.start()


@pytest.fixture
def page(shared_browser):
    return shared_browser.reset()


def rows(series, fields, first, last, step=10):
    return "".join(f"{series} {fields} {second}\n" for second in range(last, first - 1, -step))


def cells(page, box):
    return page.value("[...document.querySelectorAll(arguments[0] + ' tr:has(td)')]"
                      ".map(row => [...row.cells].map(cell => cell.textContent))", box)


def check(page, db=None):
    """Check the devices again, and return the state, the place and the remark of each listed series."""
    page.see("#series-summary", "silent at")
    if db:
        page.select("device-db", db)
    else:
        page.click("#check-again")
    page.see("#series-summary", "silent at")
    return {row[0]: (row[1], *row[5:]) for row in cells(page, "#series")}


def test_dead_and_garbled_devices_are_found_in_every_policy(page, site):
    node, now = site.nodes[0], int(time.time())
    start, end = now - 4 * 3600, now + 240  # The healthy ones stay so, however long the test takes.
    node.write("/write?db=hall&precision=s", "".join(
        [rows(f"press,id={name}", 'bar=6.5,state="RUN"', start, end) for name in MACHINES] +
        [rows(f"sensors,topic=room/{number}", "value=21.5", now - 600, end) for number in range(600)] + [
            rows("sensors,topic=scale", "value=80.5", start, now - 600),
            rows("sensors,topic=scale", 'value_string="#?!"', now - 590, end),
            rows("sensors,topic=json", "temp=20.5", start, now - 600),
            rows("sensors,topic=json", 'value_string="#?!"', now - 590, end),
            rows("sensors,topic=display", 'value_string="Good morning"', start, end),
            rows("sensors,topic=glitch", "value=3.5", start, end - 10),
            rows("sensors,topic=glitch", 'value_string="error"', end, end),
            rows("oven,id=1", "temp=220.5,fan=1i", start, now - 600),
            rows("oven,id=1", 'temp_string="open circuit",fan=1i', now - 590, end),
            rows("oven,id=2", "temp=220.5,fan=1i", start, end)]))
    must(site.run("query", "--db", "hall", "CREATE RETENTION POLICY fast ON hall DURATION 7d REPLICATION 3"))
    node.write("/write?db=hall&rp=fast&precision=s", rows("spindle,id=1", "mm=0.25", start, now - 7200) +
               rows("spindle,id=2", "mm=0.5", start, end))
    page.open(node, "/#devices")
    found = check(page, "hall")
    since = time.strftime("%F %T+00:00", time.gmtime(now - 600))
    assert found == {"spindle id=1": ("silent", "hall/fast", ""),
                     "oven id=1": ("garbled", "hall", f"Only text in temp_string since {since}"),
                     "sensors topic=scale": ("garbled", "hall", f"Only text in value_string since {since}"),
                     "sensors topic=json": ("garbled", "hall", f"Only text in value_string since {since}")}
    page.see("#series-summary", "1 of 658 series")
    page.see("#rejected", "No such message is kept.")
    page.shoot("devices-garbled")
    page.shoot("devices-garbled-telephone", "dark", 390)
    page.click("#series a", "spindle")
    page.see("#result td", "0.25")


def test_an_observed_upload_tells_a_logger_from_a_dead_device(page, site):
    node, now = site.nodes[0], int(time.time())

    def upload(names, first_age, last_age):
        node.write("/write?db=yard&precision=s", "".join(
            rows(f"tank,id={name}", "level=2.5", now - first_age, now - last_age) for name in names))

    upload(MACHINES, 7200, 280)
    upload(["dead-logger", "dead-sensor", "restarted", "unseen"], 7200, 1000)
    upload(["long-dead"], 7200, 4000)
    page.open(node, "/#devices")
    states = {name: state for name, (state, *_) in check(page, "yard").items()}
    assert states.pop("tank id=long-dead") == "silent"
    assert list(states.values()) == ["overdue"] * 54
    page.shoot("devices-overdue")

    upload(MACHINES, 270, 100)
    upload(["dead-logger"], 990, 820)
    upload(["dead-sensor"], 990, 970)
    upload(["restarted"], 220, 200)
    expected = {"tank id=dead-logger": ("silent", "yard", "Uploads every 3 min"),
                "tank id=unseen": ("overdue", "yard", ""),
                **{f"tank id={name}": ("silent", "yard", "") for name in ("dead-sensor", "restarted", "long-dead")}}
    assert check(page) == expected
    page.open(node, "/#devices")
    assert check(page, "yard") == expected, "the browser has forgotten the uploads"
    page.click("#all-series")
    assert check(page)["tank id=press-37"] == ("reporting", "yard", "Uploads every 3 min")
    page.shoot("devices-batches")


def test_no_noisy_sender_hides_another(page, site):
    node = site.nodes[0]

    def send(client_id, *messages):
        with mqtt.Client(node.native + 4, client_id=client_id) as device:
            device.publish_all(list(messages))

    send("scale", ("telemetry", '{"kg": ' + MARKUP))
    with mqtt.Client(node.native + 4, client_id="broken") as device:
        device.publish_all([("telemetry", '{"kg": 1}')])
        device.send(mqtt.publish(5, b"\xff", "1"))
        device.read()
    for _ in range(12):
        send("", ("door/1", "{"))
        send("", ("door/2", "{"))
    send("", *[(f"trace/{number}", "{") for number in range(1200)])
    send("camera", *[("telemetry", b"x" * (number % 150) + b"\xff") for number in range(2500)])
    wait_problem(node, "flow_warning", "camera")
    warnings = [each["cause"] for each in listed(node)[1] if each["subject"] == "node 1 port mqtt"]
    assert sorted(re.match('a message from (.*) on topic "(.*?)"', cause).groups() for cause in warnings) == [
        *(("a client without an ID", topic) for topic in ("door/1", "door/2", "trace/1199")),
        ("broken", "\\xff"), ("camera", "telemetry"), ("scale", "telemetry")]

    send("", *[("gate", "{")] * 150)
    for number in range(30):
        send(f"random-{number}", ("meter", "{"))
    page.open(node, "/#devices")
    page.see("#rejected td", "door/1")
    found = [(row[0], row[5], row[3]) for row in cells(page, "#rejected")]
    assert [row for row in found if not row[0].startswith("trace/") and not row[1].startswith("random-")] == [
        ("meter", "further senders", "20"), ("gate", "no client ID", "over 100"), ("telemetry", "camera", "over 100"),
        ("Further topics, such as trace/1099", "no client ID", "over 100"), ("door/2", "no client ID", "12"),
        ("door/1", "no client ID", "12"), ("\\xff", "broken", "1"), ("telemetry", "scale", "1")]
    page.click("#rejected tr:last-child button")
    page.see("#rejected code", MARKUP)
    page.shoot("devices-rejected")


def test_every_node_shows_the_continuous_queries(page, site):
    site.nodes[0].write("/write?db=plant", "tank level=1")
    must(site.run("query", "--db", "plant", "CREATE CONTINUOUS QUERY hourly ON plant BEGIN "
                                            "SELECT mean(level) INTO tank_1h FROM tank GROUP BY time(1h), * END"))
    for node in site.nodes:
        page.open(node, "/#health")
        page.see("#rollups td", "hourly")


def sign_in(page, node, token):
    page.open(node, "/#health")
    page.find("#token")
    page.type("token", token, page.keys.ENTER)


def test_an_admin_acknowledges_problems_where_they_are_shown(page, make_cluster):
    site = make_cluster(shards=1)
    node, other, broken = site.nodes
    add_udp_port(node)
    site.start()
    lose_a_row(node)
    loss = wait_problem(node, "flow_loss")["id"]
    path, script = f"/page/problems?id={loss}", {"X-Requested-With": "millrace"}
    assert node.post(path, b"", script)[0] == 403, "a site without authentication has no admin"
    page.open(node, "/#health")
    page.see("#problems code", f"sudo millrace acknowledge {loss}")

    tokens = {role: wait_success(lambda role=role: node.run("token", "add", role, "--role", role)).strip()
              for role in ("admin", "editor")}
    wait_success(lambda: node.run("config", "set", "--force", "access.required=true"))
    sign_in(page, node, tokens["editor"])
    page.see("#problems code", f"sudo millrace acknowledge {loss}")
    assert not page.texts("#problems button")
    admin, editor = ({"Authorization": f"Bearer {token}"} for token in tokens.values())
    assert node.post(path, b"", editor | script)[0] == node.post(path, b"", admin)[0] == 403
    assert node.post("/page/problems?id=1", b"", admin | script)[0] == 400
    assert node.post("/page/problems?id=00000000", b"", admin | script)[0] == 404
    page.click("#leave")

    def press(problem):
        page.tap(f"#problems [data-id='{problem}']")

    def is_acknowledged(problem):
        return {each["id"]: each["acknowledged"] for each in listed(other)[1]}.get(problem)

    broken.kill()
    down = wait_problem(node, "node_down")["id"]
    sign_in(page, node, tokens["admin"])
    press(down)
    page.see("#problems button", "Undo")
    wait_until(lambda: is_acknowledged(down), "the other node does not know")
    page.shoot("health-acknowledged")
    page.shoot("health-acknowledged-telephone", "dark", 390)
    press(down)
    wait_until(lambda: is_acknowledged(down) is False, "it stays acknowledged")
    press(loss)
    page.driver.switch_to.alert.accept()
    wait_until(lambda: is_acknowledged(loss) is None and loss not in page.texts("#problems")[0], "the loss stays")

    other.kill()
    page.see("#trouble", "the meta group has no leader known to this node; a majority")
    press(down)
    page.see("#problems-error", f"The problem {down} may be unchanged")
    page.shoot("health-no-quorum")
    assert "group 0" not in page.value("document.body.innerText")
