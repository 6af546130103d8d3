"""Two sites with uplinks and rollups, and their center, under a seeded sequence of what operators do.

All of them are real processes. After each step the model reads every site, and the ledgers (ledger.py) check that
nothing has disappeared. The step `settle` also repairs all links, and waits until everything has arrived or is counted.
"""
import contextlib
import copy
import dataclasses
import itertools
import json
import pathlib
import random
import re
import shutil
import time
from typing import Any, Callable, Optional, Sequence

from .cluster import Cluster
from .influxql import Case, send
from .ledger import DAY, Key, RollupLedger, UplinkLedger, Values, Violation
from .link import Link
from .modbus import Gateway
from .problems import confirm_restore
from .programs import millrace, must, wait_success
from .rollups import do, statuses, values, wait_complete
from .uplink import End
from .waiting import COMMAND_PAUSE, TIMEOUT, wait_until

TODAY = int(time.time()) // DAY * DAY
RETENTION_DAYS = 30
# No row is near the end of the retention, where the moment of its expiry would matter. The last is from a device whose
# clock is not set.
TIMES = [TODAY - day * DAY + hour * 3600 for day in (*range(1, 7), *range(50, 54)) for hour in (3, 12, 21)] + [60]
IMPORTED_DAYS = [TODAY - day * DAY for day in range(20, 24)]  # They have rollups, but never raw rows.
TABLES, DEVICES = ("pump", "valve"), "abc"
ROWS = list(itertools.product(TABLES, DEVICES, TIMES))
MODES = ("forward-except-pruning", "forward-except-pruning", "forward", "ignore")
QUERY = """CREATE CONTINUOUS QUERY sums ON {0} RESAMPLE EVERY 200ms BEGIN
           SELECT sum(v) AS v INTO year.daily FROM pump GROUP BY time(1d), * END"""


def lines_of(rows: Values) -> str:
    return "".join(f"{key.table},id={key.device}{key.site and ',site=' + key.site} {key.field}={value}i "
                   f"{key.time * 10**9}\n" for key, value in rows.items())


@dataclasses.dataclass
class Saved:
    """A backup or a copy of a data directory, and what the model knew at that time."""
    path: pathlib.Path
    name: str
    number: int
    rows: Values
    rollups: RollupLedger


class Place(End):
    """A site or the center, through all its installations."""

    def __init__(self, model: "Model", name: str, database: str):
        self.model, self.name = model, name
        self.backup: Optional[Saved] = None
        super().__init__(model.new_cluster(name), database)
        self.install()

    def install(self) -> None:
        self.rollups = RollupLedger(self.name)
        self.create_database()

    def create_database(self) -> None:
        self.start()
        self.rows: Values = {}
        self.do(f"CREATE RETENTION POLICY year ON {self.database} DURATION INF REPLICATION 1")
        self.do(QUERY.format(self.database))

    def do(self, statement: str) -> Any:
        return do(self.cluster.nodes[0], self.database, statement)

    def read(self, source: str) -> Values:
        """All values of some tables. A site's own rows have no tag `site`."""
        def respond() -> Any:
            query = Case(f"SELECT * FROM {source} GROUP BY *", url=f"db={self.database}&epoch=s")
            code, body = send(self.cluster.nodes[0].http, query).split(" ", 1)
            return code == "200" and '"error"' not in body and json.loads(body)["results"]

        results: list[Any] = wait_until(respond, f"{self.name} does not respond")
        found = values(results[0])
        return {Key(dict(tags).get("site", ""), table, dict(tags)["id"], field, moment): value
                for (table, tags, moment, field), value in found.items()}

    def store(self, rows: Values, database: Optional[str] = None) -> bool:
        return bool(self.run("write", "-", "--precision", "ns", "--db", database or self.database,
                             data=lines_of(rows)).returncode == 0)

    def lost_windows(self) -> Any:
        return statuses(self.cluster).get("sums", {}).get("lost")

    def save(self) -> Saved:
        node = self.cluster.nodes[0]
        return Saved(self.model.new_path(), self.cluster.name, node.number, dict(self.rows),
                     copy.deepcopy(self.rollups))

    def take_backup(self) -> None:
        self.backup = saved = self.save()
        wait_success(lambda: self.run("backup", self.cluster.nodes[0].dir, saved.path))

    def restore(self) -> None:
        assert self.backup
        self.cluster.close()
        self.cluster = self.model.new_cluster(f"{self.name}-{next(self.model.numbers)}")
        must(millrace("restore", "--id", 1, "--cluster", self.cluster.name, "--nodes", 1, self.backup.path,
                      self.cluster.nodes[0].dir))
        self.cluster.start()
        self.rows, self.rollups = dict(self.backup.rows), copy.deepcopy(self.backup.rollups)

    def reinstall(self) -> None:
        self.cluster.close()
        self.cluster = self.model.new_cluster(self.name)
        self.install()

    def change_members(self) -> None:
        """Grow to two nodes, or else remove the older one."""
        if len(self.cluster.nodes) == 1:
            self.cluster.add_node()
        else:
            self.cluster.remove_node(self.cluster.nodes[0], fewer_copies=True)

    def crash(self) -> None:
        node = self.model.random.choice(self.cluster.nodes)
        node.kill()
        node.start()
        self.cluster.wait_ready()


class Plant(Place):
    """A site, its gateway and its link to the center."""

    def __init__(self, model: "Model", name: str):
        super().__init__(model, name, "plant")
        self.mode = model.random.choice(model.modes)
        self.uplink = UplinkLedger(name)
        self.link = model.stack.enter_context(Link(model.center_ports()))
        self.token = model.new_path()
        self.gateway: Optional[Gateway] = None
        self.image: Optional[Saved] = None
        self.admit()
        self.connect()

    def admit(self) -> None:
        """A restored center has the tokens of its backup, and a client can have only two."""
        center = self.model.center
        center.admin("role", "set", self.name, "writer", "--db", "fleet", "--tag", f"site={self.name}")
        if "has 2 tokens" in (added := center.run("token", "add", self.name)).stderr:
            center.admin("token", "drop", self.name)
        self.token.write_text(added.stdout if added.returncode == 0 else center.admin("token", "add", self.name))

    def start_gateway(self, cluster: Cluster) -> Gateway:
        return self.model.start_gateway(cluster, name="hq", database="plant", to=self.link.address, into="fleet",
                                        tag=f"site={self.name}", token_file=str(self.token), deletes=self.mode)

    def connect(self) -> None:
        self.link.restore()
        self.gateway = self.gateway or self.start_gateway(self.cluster)

    def kill_gateway(self) -> None:
        if self.gateway:
            self.model.kill(self.gateway)
        self.gateway = None

    def change_members(self) -> None:
        """A gateway that has not joined by invitation keeps only the addresses in its file, which may all be gone."""
        super().change_members()
        if self.gateway and len(self.cluster.nodes) == 1:
            self.kill_gateway()
            self.gateway = self.start_gateway(self.cluster)

    def status(self) -> dict[str, Any]:
        return uplink_status(self)

    def has_position(self) -> bool:
        """Only from then on can the site know that rows are meant for a center."""
        return self.status().get("shards_missing") == 0

    def remove(self, covers: Callable[[Key], bool], command: Callable[[], Any], is_pruning: bool = False,
               is_local: bool = False, whole_rows: bool = True) -> None:
        """Run a command that removes exactly the values that `covers` selects, and enter what may follow from that."""
        removed = {key: value for key, value in self.rows.items() if covers(key)}
        has_position = self.has_position()
        command()
        if is_pruning or is_local:
            horizon = max((key.time for key in removed), default=-1) if is_pruning else -1
            self.rollups.discard(removed, self.rows, horizon)
        else:
            self.rollups.delete(removed, whole_rows)
        if is_local or self.mode == "ignore" or (is_pruning and self.mode != "forward"):
            self.uplink.discard(removed if has_position else {})
        else:
            self.uplink.forward(removed, next(self.model.numbers))
            at_center = [key._replace(site=self.name) for key in removed]
            if is_pruning:  # It is pruning there too.
                self.model.center.rollups.freeze(at_center)
            else:
                self.model.center.rollups.delete(at_center, whole_rows)
        self.rows = {key: value for key, value in self.rows.items() if key not in removed}

    def delete(self, *options: Any) -> Callable[[], Any]:
        return lambda: self.admin("delete", "--db", "plant", "--yes", *options)


def uplink_status(end: End) -> dict[str, Any]:
    output = end.run("uplink", "status", "--json").stdout
    return dict(next(iter(json.loads(output)["uplinks"] if output else []), {}))


class Model:
    """`environment` is that of every node and gateway. `patience` limits the wait for what must arrive.
    Each uplink's setting `deletes` is one of `modes`."""

    def __init__(self, directory: pathlib.Path, seed: int, environment: Optional[dict[str, str]] = None,
                 patience: float = TIMEOUT, modes: Sequence[str] = MODES):
        self.directory, self.environment, self.patience, self.modes = directory, environment, patience, modes
        self.random = random.Random(seed)
        self.numbers = itertools.count(1)
        self.stack = contextlib.ExitStack()
        self.gateways: list[Gateway] = []
        self.history: list[str] = []

    def run(self, steps: int, script: Sequence[Callable[["Model", Plant], None]] = ()) -> None:
        """With a `script`, the first site repeats its steps, and the seed chooses only their rows."""
        with self.stack:
            self.stack.callback(self.kill_gateways)
            self.center = Place(self, "hq", "fleet")
            self.plants = [Plant(self, name) for name in ("north", "south")]
            opening = [(step, plant) for step in (Model.fill, Model.import_rollups) for plant in self.plants]
            chosen = [(step, self.random.choice(self.plants))
                      for step in self.random.choices(list(STEPS), list(STEPS.values()), k=steps)]
            if script:
                chosen = [(script[number % len(script)], self.plants[0]) for number in range(steps)]
            for step, plant in [*opening, (Model.settle, self.plants[0]), *chosen, (Model.settle, self.plants[0])]:
                self.history.append(f"{step.__name__} {plant.name} ({plant.mode})")
                step(self, plant)
                self.observe()

    # ---- Processes ----

    def new_path(self) -> pathlib.Path:
        self.directory.mkdir(parents=True, exist_ok=True)
        return self.directory / str(next(self.numbers))

    def new_cluster(self, name: str) -> Cluster:
        cluster = Cluster(self.new_path(), nodes=1, shards=2, workers=1, name=name, environment=self.environment,
                          settings="storage: {erase_after: 1s}\n")
        self.stack.callback(cluster.close)
        return cluster

    def start_gateway(self, cluster: Cluster, **uplink: str) -> Gateway:
        config = {"site": {"nodes": cluster.natives()}, "uplinks": [{"every": "200ms", **uplink}]}
        self.gateways.append(Gateway(self.new_path().with_suffix(".yaml"), config, environment=self.environment))
        return self.gateways[-1].start()

    def kill(self, gateway: Gateway) -> None:
        self.gateways.remove(gateway)
        gateway.process.kill()
        gateway.process.wait()

    def kill_gateways(self) -> None:
        while self.gateways:
            self.kill(self.gateways[0])

    def center_ports(self) -> list[int]:
        return [node.native for node in self.center.cluster.nodes]

    def follow_center(self) -> None:
        for plant in self.plants:
            plant.link.ports = self.center_ports()

    # ---- Checks ----

    def observe(self) -> None:
        self.center.rows = self.center.read(",".join(TABLES))
        for plant in self.plants:
            found = plant.read(",".join(TABLES))
            if found != plant.rows:
                raise Violation(f"{plant.name} lacks {sorted(plant.rows.items() - found.items())[:5]}, "
                                f"and should not have {sorted(found.items() - plant.rows.items())[:5]}")
            plant.rollups.observe(plant.read("year.daily"))
            plant.uplink.observe({key._replace(site=""): value for key, value in self.center.rows.items()
                                  if key.site == plant.name})
        self.center.rollups.observe(self.center.read("year.daily"))

    def missing(self) -> list[str]:
        # The statuses come first, since what they call sent must then be at the center.
        states = [plant.status() for plant in self.plants]
        self.observe()
        found = self.center.rollups.missing(self.center.rows, self.center.lost_windows())
        for plant, status in zip(self.plants, states):
            if not status or status["state"] != "sending" or status["backlog_rows"] or status["deletes_waiting"]:
                found.append(f"the uplink of {plant.name} is not done: {status}")
            if refused := re.search(r"millrace uplink accept (\w+)", status.get("error") or ""):
                self.center.run("uplink", "accept", refused[1])
            found += plant.uplink.missing(plant.rows, status.get("lost"), status.get("refused"))
            found += plant.rollups.missing(plant.rows, plant.lost_windows())
        return found

    def wait_for_all(self) -> None:
        try:
            wait_until(lambda: not self.missing(), lambda: self.missing()[:8], self.patience, COMMAND_PAUSE)
        except AssertionError as error:
            raise Violation(str(error)) from None

    def settle(self, _: Plant) -> None:
        for plant in self.plants:
            plant.connect()
        self.wait_for_all()
        # A window that may be frozen has no sum to wait for, but a delete may still be about to change it.
        now_ns = time.time_ns()
        for place in self.center, *self.plants:
            wait_complete(place.cluster, now_ns, "sums")
        self.wait_for_all()
        for place in self.center, *self.plants:
            place.rollups.settle(place.rows)

    # ---- Writes ----

    def pick(self, plant: Plant) -> Key:
        """A value that the site has, if there is one."""
        return self.random.choice(sorted(plant.rows) or [Key("", "pump", "a", "v", TIMES[0])])

    def new_values(self, rows: list[tuple[str, str, int]]) -> Values:
        return {Key("", table, device, field, moment): next(self.numbers)
                for table, device, moment in rows for field in "vw"}

    def write_rows(self, plant: Plant, rows: list[tuple[str, str, int]]) -> None:
        new = self.new_values(rows)
        # After the retention was extended, old rows are rejected for a moment longer.
        wait_until(lambda: plant.store(new), "the rows are not stored", pause_max=COMMAND_PAUSE)
        plant.rows |= new
        plant.rollups.write(new)

    def write(self, plant: Plant) -> None:
        """New rows, late rows and overwrites."""
        self.write_rows(plant, self.random.sample(ROWS, self.random.choice((1, 2, 10, 80))))

    def fill(self, plant: Plant) -> None:
        self.write_rows(plant, self.random.sample(ROWS, 80))

    def overwrite(self, plant: Plant) -> None:
        """Corrections of the rows that were written last."""
        if rows := {(key.table, key.device, key.time) for key in sorted(plant.rows, key=plant.rows.__getitem__)[-10:]}:
            self.write_rows(plant, sorted(rows))

    def rewrite(self, plant: Plant) -> None:
        """Rows in the places of deleted ones."""
        rows = sorted({(key.table, key.device, key.time) for key in plant.uplink.covered.keys() - plant.rows.keys()})
        if rows:
            self.write_rows(plant, self.random.sample(rows, min(len(rows), 5)))

    def write_at_center(self, plant: Plant) -> None:
        """Somebody at the center enters values in the name of a site, where that has none, or has deleted them."""
        free = [key for key in plant.uplink.to_delete if key not in plant.rows and key in plant.uplink.seen]
        new = {key._replace(site=plant.name): next(self.numbers)
               for key in [*free[-5:], Key("", "pump", "a", "v", self.random.choice(TIMES) + 1)]}
        wait_until(lambda: self.center.store(new), "the rows are not stored", pause_max=COMMAND_PAUSE)

    def import_rollups(self, plant: Plant) -> None:
        sums = {Key("", "daily", device, "v", day): next(self.numbers) for device in DEVICES for day in IMPORTED_DAYS}
        wait_until(lambda: plant.store(sums, "plant/year"), "the sums are not stored", pause_max=COMMAND_PAUSE)

    # ---- Deletes, drops and retention ----

    def delete_series(self, plant: Plant, *local: str) -> None:
        one = self.pick(plant)
        command = plant.delete("--table", one.table, "--where", f"id={one.device}", *local)
        if not local and self.random.random() < 0.5:
            def command() -> Any:
                return plant.do(f"DROP SERIES FROM {one.table} WHERE id = '{one.device}'")
        plant.remove(lambda key: (key.table, key.device) == (one.table, one.device), command, is_local=bool(local))

    def delete_range(self, plant: Plant, *local: str) -> None:
        table, (first, last) = self.pick(plant).table, sorted(self.random.sample(TIMES, 2))
        plant.remove(lambda key: key.table == table and first <= key.time < last,
                     plant.delete("--table", table, "--from", f"{first}s", "--to", f"{last}s", *local),
                     is_local=bool(local))

    def delete_locally(self, plant: Plant) -> None:
        self.random.choice((self.delete_series, self.delete_range))(plant, "--local")

    def delete_by_value(self, plant: Plant) -> None:
        one = self.pick(plant)
        limit = plant.rows.get(one, 0)
        rows = {key._replace(field="") for key, value in plant.rows.items()
                if (key.table, key.field) == (one.table, one.field) and value >= limit}
        if rows:
            plant.remove(lambda key: key._replace(field="") in rows,
                         plant.delete("--table", one.table, "--if", f"{one.field}>={limit}"))

    def delete_field(self, plant: Plant) -> None:
        one = self.pick(plant)
        if plant.rows:
            plant.remove(lambda key: key[:4] == one[:4],
                         plant.delete("--table", one.table, "--field", one.field, "--where", f"id={one.device}"),
                         whole_rows=False)

    def prune(self, plant: Plant) -> None:
        table, end = self.pick(plant).table, self.random.choice(TIMES[9:])
        tables, command = self.random.choice([
            ([table], plant.delete("--table", table, "--to", f"{end}s")),
            ([table], lambda: plant.do(f"DELETE FROM {table} WHERE time < {end}s")),
            (TABLES, lambda: plant.do(f"DELETE WHERE time < {end}s"))])
        plant.remove(lambda key: key.table in tables and key.time < end, command, is_pruning=True)

    def write_and_prune(self, plant: Plant) -> None:
        """Neither the uplink nor the query has time to read the rows."""
        moment = min((moment for moment in TIMES if moment - moment % DAY > plant.rollups.horizon), default=max(TIMES))
        new = self.new_values([("pump", device, moment) for device in DEVICES])

        def command() -> None:
            plant.cluster.nodes[0].write("/write?db=plant", lines_of(new))
            plant.do(f"DELETE FROM pump WHERE time <= {moment}s")

        plant.rows |= new
        plant.rollups.write(new)
        plant.remove(lambda key: key.table == "pump" and key.time <= moment, command, is_pruning=True)

    def drop_table(self, plant: Plant) -> None:
        table = self.pick(plant).table
        plant.remove(lambda key: key.table == table, lambda: plant.do(f"DROP MEASUREMENT {table}"))

    def shorten_retention(self, plant: Plant) -> None:
        """Shorten the retention until the old rows have expired. Then rows are kept forever again."""
        def is_old(key: Key) -> bool:
            return key.time < TODAY - RETENTION_DAYS * DAY

        def command() -> None:
            plant.admin("db", "alter", "plant", "--retention", f"{RETENTION_DAYS}d", "--yes")
            wait_until(lambda: not any(map(is_old, plant.read(",".join(TABLES)))), "the old rows do not expire")
            plant.admin("db", "alter", "plant", "--retention", "0")

        plant.remove(is_old, command, is_local=True)
        plant.rollups.horizon = max(plant.rollups.horizon, TODAY - RETENTION_DAYS * DAY)

    def drop_database(self, plant: Plant) -> None:
        plant.uplink.forget_history()
        has_position = plant.has_position()
        result = plant.run("db", "drop", "plant", "--yes")
        must(result)
        if has_position and 'uplink "hq" has not sent' not in result.stderr:
            plant.uplink.discard({key: value for key, value in plant.rows.items() if key not in plant.uplink.seen})
        plant.rollups.drop_source(plant.rows)
        plant.create_database()

    # ---- Outages and members ----

    def cut_link(self, plant: Plant) -> None:
        plant.link.cut()

    def stop_gateway(self, plant: Plant) -> None:
        plant.kill_gateway()

    def reconnect(self, plant: Plant) -> None:
        plant.connect()

    def crash(self, plant: Plant) -> None:
        self.random.choice((plant, self.center)).crash()

    def change_members(self, plant: Plant) -> None:
        self.random.choice((plant, self.center)).change_members()
        self.follow_center()

    # ---- Histories ----

    def back_up(self, plant: Plant) -> None:
        self.random.choice((plant, plant, self.center)).take_backup()

    def restore_site(self, plant: Plant) -> None:
        if not plant.backup:
            return plant.take_backup()
        plant.kill_gateway()
        plant.restore()
        confirm_restore(plant.cluster.nodes[0])
        plant.uplink.forget_history()
        plant.connect()

    def reinstall_site(self, plant: Plant) -> None:
        plant.kill_gateway()
        plant.reinstall()
        plant.uplink.forget_history()
        plant.connect()

    def replace_center(self, _: Plant) -> None:
        """Replace the center with its backup, or with an empty installation."""
        if self.center.backup and self.random.random() < 0.6:
            self.center.restore()
        else:
            self.center.reinstall()
        for plant in self.plants:
            plant.uplink.forget_history()
            plant.uplink.seen, plant.uplink.refills_below = {}, next(self.numbers)
            plant.admit()
        self.follow_center()
        # The sites repeat no delete, but one that is in flight may still arrive.
        self.center.rollups.delete(key._replace(site=plant.name)
                                   for plant in self.plants for key in plant.uplink.covered)

    def clone(self, plant: Plant) -> None:
        """The first time, copy the site's disk. The next time, a second machine runs from that copy for a while."""
        if plant.image:
            image, plant.image = plant.image, None
            self.run_clone(plant, image)
        elif len(plant.cluster.nodes) == 1:
            node, plant.image = plant.cluster.nodes[0], plant.save()
            assert node.stop() == 0, node.tail()
            shutil.copytree(node.dir, plant.image.path, ignore=shutil.ignore_patterns("*.sock"))
            plant.cluster.start()

    def run_clone(self, plant: Plant, image: Saved) -> None:
        clone = End(self.new_cluster(image.name), "plant")
        node = clone.cluster.nodes[0]
        node.number = image.number
        node.configure([node])
        image.path.rename(node.dir)
        clone.start()
        clone.write(f"valve,id=clone v={next(self.numbers)}i {TIMES[0] * 10**9}")
        plant.link.restore()
        gateway = plant.start_gateway(clone.cluster)
        wait_until(lambda: (status := uplink_status(clone)) and status["sender"]
                   and (status["error"] or not status["backlog_rows"] and not status["deletes_waiting"]),
                   lambda: uplink_status(clone), pause_max=COMMAND_PAUSE)
        self.kill(gateway)
        clone.cluster.close()
        plant.uplink.to_delete.clear()  # If the clone was first, the site's waiting deletes are not forwarded.

    def close_cycle(self, plant: Plant) -> None:
        """The center sends its database back to a site. That must stop with an error, and change nothing."""
        # If a clone has taken the site's tag, there is no cycle. The uplink finds that out only when it has a row to
        # send, and the model then accepts it again.
        self.write_rows(plant, ROWS[:1])
        self.settle(plant)
        gateway = self.start_gateway(self.center.cluster, name="back", database="fleet", into="plant",
                                     to=plant.cluster.natives())

        def is_stopped() -> bool:
            self.observe()
            return "cycle" in (uplink_status(self.center).get("error") or "")

        wait_until(is_stopped, lambda: uplink_status(self.center), pause_max=COMMAND_PAUSE)
        self.kill(gateway)
        self.center.run("uplink", "forget", "back", "--db", "fleet", "--yes")


# How often each step is chosen, relative to the others.
STEPS: dict[Callable[[Model, Plant], None], int] = {
    Model.write: 18, Model.overwrite: 3, Model.rewrite: 4, Model.write_at_center: 4, Model.import_rollups: 2,
    Model.delete_series: 4, Model.delete_range: 4, Model.delete_locally: 3, Model.delete_by_value: 2,
    Model.delete_field: 2, Model.prune: 3, Model.write_and_prune: 2, Model.drop_table: 3,
    Model.shorten_retention: 2, Model.drop_database: 1,
    Model.cut_link: 3, Model.stop_gateway: 4, Model.reconnect: 3, Model.crash: 2, Model.change_members: 2,
    Model.back_up: 2, Model.restore_site: 3, Model.reinstall_site: 2, Model.replace_center: 1, Model.clone: 3,
    Model.close_cycle: 1, Model.settle: 6,
}
