"""Lets a fault begin between two steps of a request. By the clock alone, it would hardly ever hit such a moment."""
import threading
import time
from typing import Callable

from .plan import TIMEOUTS_S, Habits
from .running import comes_true
from .site import Node
from .world import World
from .writer import Writer

SIZE, CLI_SIZE = 6, 2
PREPARE_S = 1


class Crowd:
    """Writers that make the same kind of request one shortly after the other, so that each is at another step."""

    def __init__(self, world: World, request: str, seed: int) -> None:
        self.world = world
        client, action = request.split(" ", 1)
        self.idle = [Writer(world, f"{request.replace(' ', '-')}{number}",
                            Habits(client, pause_s=0, delete_share=action == "delete",
                                   new_field_share=action == "new field", timeout_s=TIMEOUTS_S[number % 2]), seed)
                     for number in range(CLI_SIZE if client == "cli" else SIZE)]
        round_trips = 16 if client == "cli" else 6  # The CLI has to connect first.
        self.request_s = round_trips * 2 * world.layout.delay_s + 3 * world.sync_s()

    def begin_requests(self, node: Node, start: Callable[..., None]) -> None:
        """Return when the first request is about to end, and the last has just begun."""
        writers, self.idle = self.idle, []
        prepared: list[Writer] = []
        turns = {writer: threading.Event() for writer in writers}

        def work(writer: Writer) -> None:
            with self.world.writers_host:
                writer.prepare(node)
                prepared.append(writer)
                turns[writer].wait()
                writer.change(node)
            self.idle.append(writer)

        for writer in writers:
            start(work, writer)
        comes_true(lambda: len(prepared) == len(writers), PREPARE_S, 0.05)
        for writer in writers:
            turns[writer].set()
            time.sleep(self.request_s / len(writers))
