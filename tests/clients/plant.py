"""A day of a plant: 50 presses that report every second, in the table press of the database mill."""
import math

from harness import Node

MACHINES, DAY = 50, 86400
# For each machine that has faults, the ages in seconds at which they begin, and how long they last.
FAULTS: dict[int, tuple[list[int], int]] = {
    7: ([DAY - 7000 - 14000 * n for n in range(6)], 120), 37: ([40000], 1)}
PHASES = "open", "close", "hold"


def states_of(machine: int) -> list[str]:
    """The state at each age. Each machine is idle for ten minutes of every two hours."""
    states = ["IDLE" if (age + 131 * machine) % 7200 < 600 else "RUN" for age in range(DAY + 1)]
    starts, length = FAULTS[machine] if machine in FAULTS else ([], 0)
    for start in starts:
        states[start - length + 1:start + 1] = ["FAULT"] * length
    return states


def load(node: Node, now: int) -> None:
    """`phase` changes every other second, and `kwh` counts one for every ten seconds."""
    ages = range(DAY, 0, -1)
    rests = [f',power={40000 + age * 13 % 999}i,kwh={5000 + (DAY - age) // 10}i,phase="{PHASES[age // 2 % 3]}" '
             f"{now - age}\n" for age in ages]
    for machine in range(1, MACHINES + 1):
        temps = [f"{50 + machine / 2 + 3 * math.sin(math.tau * step / 2000 + machine):.1f}" for step in range(2000)]
        head, states = f"press,machine=press-{machine} temp=", states_of(machine)
        node.write("/write?db=mill&precision=s", "".join(
            f'{head}{temps[age // 10 % 2000]},state="{states[age]}"{rest}' for age, rest in zip(ages, rests)))
