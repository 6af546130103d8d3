"""Each command that changes state meets a freeze of each node at each of its steps.

While the node is frozen, the command ends and is reverted. It must have taken effect at most once, and must not do so
again when the node resumes. All links have the same delay, so a step is that much later than the one before.
"""
import itertools
import random
import signal
import subprocess
import time
from typing import NamedTuple

import pytest

from harness import BIN, SEED
from sitesim.search.clients import HttpClient
from sitesim.search.plan import Layout
from sitesim.search.running import comes_true, require, start_thread, threads
from sitesim.search.site import DATABASE
from sitesim.search.world import World

pytestmark = pytest.mark.simulated

STEP_S = 0.02
RECOVERY_S = 11  # A dropped database can be created again after 10 s.
SUCCESS = (0, 5)  # With 5, a setting is stored, but the frozen node has not applied it.
ROW = 'pump v=1,state="running" 1893456000000000000\n'
ROLLUP = "CREATE CONTINUOUS QUERY hours ON plant BEGIN SELECT count(v) INTO hours FROM pump GROUP BY time(1h), * END"
DB = ("--db", DATABASE)


class Command(NamedTuple):
    arguments: tuple
    revert: tuple  # It also prepares the first run.
    show: tuple
    word: str  # How often `show` prints it tells the states apart.
    setup: tuple = ()
    uses_http: bool = False


WRITE, SHOW_ROWS = ("write", *DB), ("query", *DB, "SELECT * FROM pump")
SHOW_CONFIG = ("config", "show", "backup.keep")
COMMANDS = {
    "delete": Command(("delete", *DB, "--table", "pump", "--all", "--yes"), WRITE, SHOW_ROWS, "running"),
    "statement": Command(("query", *DB, "DELETE FROM pump"), WRITE, SHOW_ROWS, "running"),
    "http delete": Command(("DELETE FROM pump",), WRITE, SHOW_ROWS, "running", uses_http=True),
    "http drop": Command(("DROP DATABASE old",), ("db", "create", "old"), ("db", "list"), "old", uses_http=True),
    "db drop": Command(("db", "drop", "old", "--yes"), ("db", "create", "old"), ("db", "list"), "old"),
    "db create": Command(("db", "create", "fresh"), ("db", "drop", "fresh", "--yes"), ("db", "list"), "fresh",
                         setup=("db", "create", "fresh")),
    "retention": Command(("db", "alter", DATABASE, "--retention", "77d", "--yes"),
                         ("db", "alter", DATABASE, "--retention", "0"), ("db", "list"), "77d"),
    "setting": Command(("config", "set", "backup.keep=77"), ("config", "set", "backup.keep=5"), SHOW_CONFIG, "77"),
    "undo": Command(("config", "undo"), ("config", "set", "backup.keep=5"), SHOW_CONFIG, "77",
                    setup=("config", "set", "backup.keep=77")),
    "role": Command(("role", "drop", "press"), ("role", "set", "press", "writer"), ("role", "list"), "press"),
    "token drop": Command(("token", "drop", "press"), ("token", "add", "press"), ("token", "list"), "press",
                          setup=("token", "add", "press", "--role", "writer")),
    "token add": Command(("token", "add", "press"), ("token", "drop", "press"), ("token", "list"), "press",
                         setup=("token", "add", "press", "--role", "writer")),
    "membership": Command(("cluster", "add", "3", "{third}", "--zone", "cellar"),
                          ("cluster", "add", "3", "{third}", "--zone", "roof"), ("cluster", "nodes"), "cellar"),
    "rollup": Command(("query", *DB, "DROP CONTINUOUS QUERY hours ON plant"), ("query", *DB, ROLLUP),
                      ("query", "SHOW CONTINUOUS QUERIES"), "CREATE", setup=WRITE),
    "mark": Command(("tail", *DB, "--drop", "archive"), ("tail", *DB, "--name", "archive", "--once"),
                    ("tail", *DB, "--list"), "archive", setup=WRITE),
}


class Trials:
    def __init__(self, command, broken_rule=""):
        self.command, self.world = command, World(Layout(delay_s=STEP_S))
        self.site = self.world.site
        self.helper = self.site.nodes[0]  # It is never the frozen one.
        for node in self.site.nodes if broken_rule else ():
            node.process.terminate()
            node.process.wait()
            node.environment["MILLRACE_FAULT"] = f"{broken_rule}:broken:1"
            node.start()
            time.sleep(RECOVERY_S)
        if command.setup:
            self.run_locally(command.setup)
        self.run_locally(command.revert)
        time.sleep(RECOVERY_S)
        self.before, began = self.state(), time.monotonic()
        require(self.execute(self.helper), "the command fails without a fault")
        self.steps = round((time.monotonic() - began) / STEP_S)
        self.after = self.state()
        require(self.before != self.after, "the command changes nothing")
        self.run_locally(command.revert)
        time.sleep(RECOVERY_S)

    def filled(self, arguments):
        return [each.format(third=self.site.nodes[2].host.address) for each in arguments]

    def run_locally(self, arguments):
        done = self.helper.run(*self.filled(arguments), data=ROW)
        require(done.returncode in SUCCESS, done)
        return done.stdout

    def state(self):
        return self.run_locally(self.command.show).count(self.command.word)

    def execute(self, entry):
        """Returns whether it has succeeded."""
        with self.world.writers_host:
            if self.command.uses_http:
                with HttpClient(self.site) as client:
                    return '"error"' not in (text := client.query(entry, *self.command.arguments).text) and "{" in text
            done = subprocess.run([BIN / "millrace", *self.filled(self.command.arguments)], capture_output=True,
                                  env={"MILLRACE_NODE": self.site.connection_string(entry, 30)}, check=False)
        print(done)
        return done.returncode in SUCCESS

    def violation(self, entry, frozen, step):
        results = []
        self.helper = next(node for node in self.site.nodes if node is not frozen)
        thread = start_thread(lambda: results.append(self.execute(entry)))
        time.sleep((step + 0.5) * STEP_S)
        frozen.process.send_signal(signal.SIGSTOP)
        thread.join()
        require(comes_true(lambda: self.site.leader() not in (None, frozen), 30, 0.5), "no other node leads")
        state = self.state()
        if state == self.after:
            self.run_locally(self.command.revert)
        frozen.process.send_signal(signal.SIGCONT)
        time.sleep(RECOVERY_S)
        where = f"through {entry.name}, with {frozen.name} frozen at step {step}"
        if state not in ([self.after] if results[0] else [self.before, self.after]):
            return f"{where}, the command has not taken effect exactly once"
        return None if self.state() == self.before else f"{where}, the command has taken effect after its result"

    def choose_and_try(self, role, step):
        """The command enters at a follower, since it then has the most steps. The leader changes with the trials."""
        leader = self.site.leader()
        entry, other = (node for node in self.site.nodes if node is not leader)
        return self.violation(entry, {"entry": entry, "leader": leader, "other": other}[role], step)

    def first_violation(self, sample=None):
        trials = list(itertools.product(("entry", "leader", "other"), range(self.steps)))
        if sample:
            trials = random.Random(SEED).sample(trials[:2 * self.steps], sample)
        print(f"{len(trials)} trials of {self.steps} steps")
        return next(filter(None, itertools.starmap(self.choose_and_try, trials)), None)


@pytest.mark.parametrize("name", COMMANDS)
def test_a_command_takes_effect_once_at_some_steps(name):
    assert Trials(COMMANDS[name]).first_violation(sample=2) is None


@pytest.mark.sweep
@pytest.mark.parametrize("name", COMMANDS)
def test_a_command_takes_effect_once_at_every_step(name):
    assert Trials(COMMANDS[name]).first_violation() is None


@pytest.mark.sweep
@pytest.mark.parametrize("name, rule, sign", [("delete", "rule.command_deadline,rule.command_id", "after its result"),
                                              ("token drop", "rule.command_id", "exactly once")])
def test_the_trials_fail_without_a_rule(name, rule, sign):
    assert sign in Trials(COMMANDS[name], rule.replace(",", ":broken:1,")).first_violation()


@pytest.mark.parametrize("outage_s", [0, pytest.param(5, marks=pytest.mark.sweep)])
def test_without_a_quorum_all_commands_end_in_time_and_with_one_code(outage_s):
    """Right after the loss, commands end in doubt. Those that first estimate their effect take a little longer."""
    site = World(Layout()).site
    leader, results = site.leader(), {}
    commands = [command.arguments for command in COMMANDS.values() if not command.uses_http]
    for arguments in (WRITE, ("db", "create", "old"), ("query", *DB, ROLLUP), COMMANDS["mark"].revert,
                      COMMANDS["undo"].setup, COMMANDS["token drop"].setup):
        leader.must(*arguments, data=ROW)
    for node in (each for each in site.nodes if each is not leader):
        node.process.kill()
    time.sleep(outage_s)

    def run(arguments):
        began = time.monotonic()
        done = leader.run(*(each.format(third=site.nodes[2].host.address) for each in arguments))
        results[arguments] = (done.returncode, round(time.monotonic() - began, 1))
        print(*arguments[:2], results[arguments], done.stderr)

    with threads() as start:
        for arguments in commands:
            start(run, arguments)
    assert {arguments: result for arguments, result in results.items() if result[0] != 3 or result[1] > 14} == {}
