"""What a seed does: its site, its writers and its list of faults.

The plan is drawn before the run and outside of its randomness, so that a fault can be left out without changing the
others.
"""
import dataclasses
import random
from typing import NamedTuple

SHORT_SECONDS = 20
LONG_SECONDS = 150

WRITERS = 3
CLIENTS = ("http", "mqtt", "library", "cli")
TIMEOUTS_S = (3, 30)  # Of the library and the CLI: one that most faults exceed, and the default.

# The nodes that a fault hits. They are looked up when it begins.
ONE_NODE = ("leader", "leader", "follower")
ANY_NODES = ("leader", "follower", "followers", "all")

# The links of those nodes that a fault of the network hits.
REACHES = ("one peer", "peers", "peers", "clients", "all")

# The requests that a fault may interrupt. A delete has the most steps.
REQUESTS = ("http write", "http new field", "http new field", "http delete", "mqtt write", "mqtt new field",
            "library write", "library new field", *["library delete"] * 3, "cli write", "cli delete")

# Some end before a timeout, some between two timeouts, and some last until the site must have adapted.
DURATIONS = (0.5, 3, 7, 16, 16)
LONG_DURATIONS = (*DURATIONS, 3, 7, 35, 80)
LASTING_DURATIONS = (3, 16, 16, 16)  # For faults that only slow a node down, which matters once they last.

CALM_S = 10  # A site serves as usual within this time after a fault has begun or ended.


class Kind(NamedTuple):
    """The values from which the faults of one kind are drawn."""
    victims: tuple[str, ...] = ONE_NODE
    amounts: tuple[float, ...] = (0,)
    unit: str = ""
    reaches: tuple[str, ...] = ("",)
    durations: tuple[float, ...] = ()  # Empty for the usual ones.
    rates: tuple[int, ...] = (0,)  # For a load: its rows each second, or its posts.


KINDS = {
    "kill": Kind(ANY_NODES),
    "restart": Kind(),
    "power cut": Kind((*ANY_NODES, "all"), (1, 2, 3, 4, 6, 9, 14), "writes from now"),
    "pause": Kind(("leader", "follower", "follower")),
    "stalls": Kind(amounts=(0.19, 1.5), unit="s each", durations=LASTING_DURATIONS),
    "slow disk": Kind(ANY_NODES, (0.02, 0.2, 3, 100, 100), "s for a sync"),
    "full disk": Kind(ANY_NODES),
    "failing syncs": Kind(),
    "wrong clock": Kind(amounts=(-86400, -2, 2, 86400), unit="s"),
    "cut": Kind(reaches=("one peer", "one peer", *REACHES)),
    "loose cable": Kind(amounts=(5, 15, 40), unit="packets at most between outages", reaches=REACHES),
    "loss": Kind(amounts=(2, 15), unit="%", reaches=REACHES, durations=LASTING_DURATIONS),
    "thin link": Kind(amounts=(16_000,), unit="bytes/s", reaches=REACHES, durations=LASTING_DURATIONS),
    "slow link": Kind(amounts=(0.1, 0.3), unit="s one way", reaches=REACHES, durations=LASTING_DURATIONS),
    "lost large packets": Kind(amounts=(1000,), unit="bytes pass", reaches=REACHES),
    "steady writer": Kind(("leader",), (0.001, 0.03, 0.3, 0.5), "s one way", durations=(7,), rates=(10, 25)),
    "burst": Kind(("leader", "follower"), (0, 16_000, 32_000), "bytes/s to the peers", durations=(28,),
                  rates=(5, 40)),
}

# A seed has the first kind of one of these families, one of its others, and a few kinds of any family.
FAMILIES = (("power cut", "kill", "restart", "slow disk"),
            ("pause", "stalls", "cut", "wrong clock"),
            ("slow disk", "full disk", "failing syncs", "power cut"),
            ("cut", "slow link", "thin link", "loss", "stalls"),
            ("loose cable", "cut", "lost large packets", "pause"))


@dataclasses.dataclass(frozen=True)
class Fault:
    kind: str
    at: float  # Seconds after the writers have started.
    seconds: float
    victims: str
    choice: int = 0  # Selects among equals, such as the followers, and seeds the fault's further choices.
    amount: float = 0  # In the unit of its kind.
    reach: str = ""
    rate: int = 0
    during: str = ""  # One of REQUESTS, several of which are in flight when the fault begins.

    def __str__(self) -> str:
        details = [f"to {self.reach}"] if self.reach else []
        details += [f"{self.amount:g} {KINDS[self.kind].unit}"] if self.amount else []
        details += [f"rate {self.rate}"] if self.rate else []
        details += [f"during a {self.during}"] if self.during else []
        return ", ".join([f"at {self.at:.1f} s for {self.seconds:.1f} s: {self.kind}", self.victims, *details])


@dataclasses.dataclass(frozen=True)
class Layout:
    """A site, and the conditions that last for the whole run."""
    data_nodes: int = 3
    has_arbiter: bool = False
    has_gateway: bool = False
    has_center: bool = False  # It needs the gateway.
    shards: int = 1
    workers: int = 1
    seal_bytes: str = "64KiB"  # So that a short run seals segments.
    delay_s: float = 0.0001  # One way, between any two hosts.
    far_s: float = 0  # The same for the last node's links, if it is farther away.
    sync_s: float = 0.0005
    has_write_budget: bool = False  # That of an SD card, but with a small burst.
    preempt_one_in: int = 0
    stall_s: float = 0


@dataclasses.dataclass(frozen=True)
class Habits:
    """How one writer behaves."""
    client: str
    pause_s: float  # The mean time between two requests.
    delete_share: float
    new_field_share: float
    timeout_s: int  # That of the library or the CLI.


@dataclasses.dataclass(frozen=True)
class Plan:
    layout: Layout
    writers: tuple[Habits, ...]
    faults: tuple[Fault, ...]


def draw_layout(rng: random.Random) -> Layout:
    shape = rng.choice(["three"] * 10 + ["arbiter"] * 3 + ["five", "gateway", "center"])
    return Layout(data_nodes={"five": 5, "arbiter": 2}.get(shape, 3), has_arbiter=shape == "arbiter",
                  has_gateway=shape in ("gateway", "center"), has_center=shape == "center",
                  shards=rng.choice([1, 1, 2, 4]), workers=rng.choice([1, 1, 2]),
                  delay_s=rng.choice([0.0001, 0.001, 0.004]), sync_s=rng.choice([0.0001, 0.001, 0.004]),
                  preempt_one_in=rng.choice([0, 0, 200, 20]), stall_s=rng.choice([0, 0.001]),
                  far_s=rng.choice([0, 0, 0, 0.015]))


def draw_habits(rng: random.Random) -> Habits:
    client = rng.choice(("http", *CLIENTS))
    return Habits(client, pause_s=6 if client == "cli" else rng.choice([0.7, 1.5]),
                  delete_share=0 if client == "mqtt" else rng.choice([0, 0.1, 0.4]),
                  new_field_share=rng.choice([0, 0.2, 0.6]), timeout_s=rng.choice(TIMEOUTS_S))


def draw_fault(rng: random.Random, name: str, at: float, is_long: bool, during: str) -> Fault:
    kind = KINDS[name]
    seconds = rng.choice(kind.durations or (LONG_DURATIONS if is_long else DURATIONS)) * rng.uniform(1, 1.2)
    rate = rng.choice(kind.rates)
    return Fault(name, at, seconds, rng.choice(kind.victims), rng.randrange(1 << 30), rng.choice(kind.amounts),
                 rng.choice(kind.reaches), rate, "" if rate else during)


def draw_faults(rng: random.Random, is_long: bool) -> tuple[Fault, ...]:
    """Each seed has only a few kinds. They then meet each other far more often than in an even mix of all."""
    first, *others = rng.choice(FAMILIES)
    names = [first, first, rng.choice(others), *rng.sample(list(KINDS), rng.randint(1, 3))]
    during = rng.choice(REQUESTS) if rng.random() < (0.7 if is_long else 0.4) else ""
    overlap_share = rng.choice([0, 0, 0.3, 0.6])
    faults: list[Fault] = []
    at = rng.uniform(1, 3)
    while at < (LONG_SECONDS if is_long else SHORT_SECONDS):
        fault = draw_fault(rng, rng.choice(names), at, is_long, during)
        calm_s = CALM_S if fault.rate else 0  # A load checks its progress only if it is alone.
        if fault.rate:
            names.remove(fault.kind)  # It takes as much CPU time as all the rest.
        faults.append(dataclasses.replace(fault, at=at + calm_s) if faults else fault)
        if rng.random() < overlap_share:
            at = faults[-1].at + rng.uniform(0, fault.seconds)
        else:
            at = faults[-1].at + fault.seconds + calm_s + rng.uniform(0.1, 4)
    return tuple(faults)


def draw(seed: int, is_long: bool) -> Plan:
    rng = random.Random(seed)
    return Plan(draw_layout(rng), tuple(draw_habits(rng) for _ in range(WRITERS)), draw_faults(rng, is_long))
