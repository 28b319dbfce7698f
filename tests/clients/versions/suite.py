"""Old and new releases of each client do a day's work, on a plain broker and on a cluster with all features.

releases.txt lists the clients, clients.py what each one lacks, and driver.py the commands that they obey. The cases are in day.py, move.py
and restart.py. RINGLOG_TEST_PART chooses `plain` or `cluster`, and RINGLOG_TEST_CASE the cases whose names contain its text.
RINGLOG_TEST_CLIENT chooses the clients whose names begin with one of its words, as in `java-3.7,sarama`.
"""

import os
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parent))  # after the harness, which also has a suite.py
sys.path.append(str(Path(__file__).resolve().parents[2] / "mirror"))

import day
import evidence
import move
from clients import all_clients
from driver import ClientError, Driver
from parts import CASE, chosen
from restart import Load
from setups import FullCluster, KafkaCluster, Plain
from suite import TARGET

# So many clients run side by side, and share the brokers and their restarts.
BESIDE = 8
RESTART = "it produces and consumes during a rolling restart, and no acknowledged record is lost"


def run(t):
    clients = chosen_clients(t)
    for client in clients:
        for items, why in client.gaps:
            t.note(f"{client.name} runs without {', '.join(items)}: {why}")
    for first in range(0, len(clients), BESIDE):
        with ExitStack() as stack:
            folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="ringlog-test-versions-")))
            stack.callback(evidence.set_aside, folder)
            drivers = [stack.enter_context(Driver(folder, client)) for client in clients[first:first + BESIDE]]
            plain = stack.enter_context(Plain(t)).start()
            parts = chosen(t, ["plain", "cluster"], [])
            if "plain" in parts:
                work(t, drivers, plain)
            if "cluster" in parts:
                cluster = KafkaCluster(t) if TARGET == "kafka" else FullCluster(t, stack.enter_context(tempfile.TemporaryDirectory(dir=folder)))
                work(t, drivers, stack.enter_context(cluster).start(), source=plain)


def chosen_clients(t):
    if words := os.environ.get("RINGLOG_TEST_CLIENT"):
        return [client for client in all_clients() if client.name.startswith(tuple(words.split(",")))]
    return [client for client in all_clients() if client.is_in_gate or t.pace != "quick"]


def work(t, drivers, setup, source=None):
    def passes(driver, case, where=setup):
        with t.case(f"{driver.name}, {setup.name}: {case.__doc__}"):
            try:
                case(driver, where)
                return True
            finally:
                with suppress(ClientError):
                    driver.leave(*driver.members)
        return False

    def own_cases(driver):
        for case, item in day.CASES:
            if driver.client.has(item) and CASE in case.__doc__:
                passes(driver, case)

    # A client that cannot connect would only wait for the timeout of each further case.
    drivers = each(drivers, lambda driver: passes(driver, day.connection))
    each(drivers, own_cases)
    if source and CASE in move.after.__doc__:
        moving = each(drivers, lambda driver: passes(driver, move.before, source))
        setup.take_over(source, [move.topic_of(driver) for driver in moving])
        source.close()
        each(moving, lambda driver: passes(driver, move.after))
    if CASE in RESTART:
        rolling_restart(t, drivers, setup)
    for driver in drivers:
        with suppress(ClientError):
            driver.disconnect()


def rolling_restart(t, drivers, setup):
    def survives(load, step):
        try:
            step(load)
        except Exception as problem:  # its case reports it, and the other clients continue
            load.problem = problem
        return not load.problem

    def report(load):
        with t.case(f"{load.driver.name}, {setup.name}: {RESTART}"):
            load.check()

    loads = [Load(driver, setup) for driver in drivers]
    running = each(loads, lambda load: survives(load, Load.start))
    for node in setup.nodes:
        node.stop()
        if len(setup.nodes) > 1:
            running = each(running, lambda load: survives(load, Load.await_progress))
        node.start()
        setup.await_in_sync("__consumer_offsets", *(load.topic for load in running))
        running = each(running, lambda load: survives(load, Load.await_progress))
    each(loads, report)


def each(items, function):
    """Calls the function for all items side by side. Returns the items for which it returned True."""
    with ThreadPoolExecutor(BESIDE) as pool:
        return [item for item, result in zip(items, pool.map(function, items), strict=True) if result]
