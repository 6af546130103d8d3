"""The names of the daemon's threads, by which profiles and top tell their work apart."""
import os
import pathlib


def test_pool_threads_do_not_take_the_name_of_a_worker(make_cluster):
    cluster = make_cluster(nodes=1, workers=2, settings="pool_threads: 2\n").start()
    tasks = pathlib.Path(f"/proc/{cluster.node(1).process.pid}/task")
    names = sorted(path.read_text().strip() for path in tasks.glob("*/comm"))
    assert [name for name in names if name.startswith(("pool", "worker"))] == [
        "pool-0", "pool-1", "pool-2", "worker-0", "worker-1"]


def test_each_core_has_a_thread_of_low_priority_for_large_queries(make_cluster):
    cluster = make_cluster(nodes=1, workers=4).start()
    own = os.getpriority(os.PRIO_PROCESS, 0)
    threads = sorted((path.read_text().strip(), os.getpriority(os.PRIO_PROCESS, int(path.parent.name)))
                     for path in pathlib.Path(f"/proc/{cluster.node(1).process.pid}/task").glob("*/comm"))
    assert [thread for thread in threads if thread[0] in ("queries", "express")] == (
        [("express", own)] * 3 + [("queries", min(own + 10, 19))] * 4)
