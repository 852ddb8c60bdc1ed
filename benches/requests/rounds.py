"""Runs the rounds of a case on all sides in alternation, after Kafka's warm-up."""

import argparse
import itertools
import re
import time
from collections.abc import Callable
from dataclasses import replace
from functools import partial

from benches.measuring import Result, compiling_s, cpu_s
from benches.requests.cases import Case, Setup, warm_up_cases
from benches.requests.everyday import Everyday, Topic
from benches.requests.generator import connected, connected_by_tls
from benches.requests.preparing import prepare
from benches.requests.servers import Servers, Side, instructions_of
from tests.harness.assertions import eq

CALM_SHARE, CALM_ROUNDS = 0.1, 2  # a JVM is warm if it compiles for less than this share of its CPU time, in so many consecutive rounds
EVERYDAY_ROUND_S, EVERYDAY_CALM_ROUNDS, MAX_EVERYDAY_WARM_UP_S = 0.5, 4, 8
MIN_OPERATIONS = 3  # of an everyday round
TIMED_ROUND_S = 1  # covers the periodic work for idle partitions

Round = Callable[[], Result]
Rounds = dict[str, list[Result]]  # the figures of each round, by side


def with_costs(servers: Servers, name: str, send: Round, args: argparse.Namespace) -> Result:
    """Calls `send`, which returns at least the number of its "requests". Adds what each of them costs the nodes."""
    if args.instructions:
        servers.control_callgrind("zero")
        total, profiles = send()["requests"], servers.take_profiles()
        for node_id, profile in enumerate(profiles if args.profiles else [], 1):
            (args.profiles / re.sub(r"\W+", "-", f"{name} {servers.side.name} {node_id}")).write_text(profile)
        return {"requests": total, "instructions": sum(map(instructions_of, profiles)) / total}
    cpu_before, compiling_before = cpu_s(*servers.pids), compiling_s(*servers.pids)
    figures = send()
    cpu, compiling = cpu_s(*servers.pids) - cpu_before, compiling_s(*servers.pids) - compiling_before
    return figures | {"cpu_us": (cpu - compiling) / figures["requests"] * 1e6, "compiling_share": compiling / cpu}


def run_round(servers: Servers, case: Case, args: argparse.Namespace) -> Result:
    count = max(case.in_flight, round(case.requests * args.scale / case.connections))
    with servers.topic(case.partitions) as topic:
        load, end_offset = prepare(servers, case, topic, count)
        with connected_by_tls(servers.port, servers.tls, load) if servers.tls else connected(servers.port, load) as send:
            figures = with_costs(servers, case.name, lambda: {"requests": count * case.connections, **send()}, args)
        eq(servers.end_offsets(topic, case.partitions), [end_offset] * case.partitions, f"{servers.side.name}: the end offsets after {case.name}")
    return figures


def timed_round(servers: Servers, case: Case, args: argparse.Namespace) -> Round:
    """Each round has as many requests as the rate of the previous one allows: beside idle partitions, one side may be a hundred times slower."""
    def run() -> Result:
        nonlocal case
        figures = run_round(servers, case, args)
        if "per_s" in figures:
            case = replace(case, requests=round(figures["per_s"] * TIMED_ROUND_S))
        return figures | {"idle": sum(servers.idle.values())}
    return run


def everyday_round(topic: Topic, case: Everyday, args: argparse.Namespace) -> Round:
    operation = case.prepare(topic)
    records = sum(topic.end_offsets())

    def send() -> Result:
        count, end = 0, time.monotonic() + EVERYDAY_ROUND_S * (1 if args.instructions else args.scale)
        while count < MIN_OPERATIONS or time.monotonic() < end:
            operation()
            count += 1
        return {"requests": count}

    def run() -> Result:
        nonlocal records
        figures = with_costs(topic.servers, case.name, send, args)
        records += figures["requests"] * case.appended
        eq(sum(topic.end_offsets()), records, f"{topic.servers.side.name}: the records after {case.name}")
        return figures

    return run


def warm_up(kafka: Servers, setup: Setup, args: argparse.Namespace) -> None:
    end, cases = time.monotonic() + setup.jvm_warm_up_s * args.scale, itertools.cycle(warm_up_cases(setup))
    while time.monotonic() < end:
        run_round(kafka, next(cases), args)


def alternate(sides: dict[Side, Round], calm_rounds: int, max_warm_up_s: float, args: argparse.Namespace) -> Rounds:
    """One round of each side does not count, nor do Kafka's further rounds until it is warm."""
    for side, run in sides.items():
        end, calm = time.monotonic() + max_warm_up_s * args.scale, 0
        while True:
            calm = calm + 1 if run().get("compiling_share", 0) < CALM_SHARE else 0
            if side.program or calm == calm_rounds or time.monotonic() > end:
                break
    rounds: Rounds = {side.name: [] for side in sides}
    for number in range(args.rounds):
        for side in sides if number % 2 else reversed(sides):
            rounds[side.name].append(sides[side]())
    return rounds


def measure_prepared(running: list[Servers], case: Case, args: argparse.Namespace) -> Rounds:
    sides = {servers.side: timed_round(servers, case, args) if case.idle else partial(run_round, servers, case, args) for servers in running}
    return alternate(sides, CALM_ROUNDS, min(case.setup.jvm_warm_up_s, args.max_warm_up), args)


def measure_everyday(topics: list[Topic], case: Everyday, args: argparse.Namespace) -> Rounds:
    sides = {topic.servers.side: everyday_round(topic, case, args) for topic in topics}
    return alternate(sides, EVERYDAY_CALM_ROUNDS, min(MAX_EVERYDAY_WARM_UP_S, args.max_warm_up), args)
