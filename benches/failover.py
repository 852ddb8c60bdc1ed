"""Measures how long a cluster is without an active controller, for any KRaft implementation.

    python -m benches.failover [--mode kill|term] [--rounds 10] [--controllers kak] [--broker a]     k is kraftig, a is Apache Kafka
    python -m benches.failover --format 'PROGRAM format -t {id} -c {file}' --start 'PROGRAM start {file}'

Starts three controllers and a broker on loopback with default timeouts, and creates topics through the broker at a fixed rate. Each round ends the active
controller and restarts it. Its result is the time from the signal to the first acknowledged creation that was sent after it; `floor` is the same time
without a signal. Prints one line of JSON for each round, and a summary. The exit status is 1 if a failover does not complete, or a topic is lost.
"""

import json
import shlex
import signal
import time
from argparse import Namespace
from collections.abc import Callable
from contextlib import suppress

from benches.measuring import Result, percentile
from benches.report import command_line, save
from tests.harness.cleanup import temp_dir
from tests.harness.cluster import Cluster
from tests.harness.creation_load import CreationLoad
from tests.harness.node_client import Client, Quorum
from tests.harness.waiting import LIMIT_S, until

SIGNALS = {"kill": signal.SIGKILL, "term": signal.SIGTERM}
MAX_PENDING = 5  # on a busy machine, a creation may take longer than the interval between two
MAX_LAG = 50  # of a controller that has caught up, in records


def start_cluster(args: Namespace) -> Cluster:
    cluster = Cluster(temp_dir(), controllers=args.controllers, brokers=args.broker, traced=args.replay, **dict(pair.split("=", 1) for pair in args.set))
    if args.start:
        commands = {"storage": args.format, "server": args.start}
        for node in cluster.nodes.values():
            node.command = lambda tool, *_, file=node.file: shlex.split(commands[tool].format(file=file, id=cluster.id))  # type: ignore[method-assign, misc]
    cluster.start()
    return cluster


def await_quorum(port: int, what: str, condition: Callable[[Quorum], object] = bool) -> Quorum:
    """Returns the quorum state that a broker reports, as soon as the condition holds."""
    def probe() -> object:
        with suppress(OSError, LookupError), Client(port, limit_s=3) as client:  # there may be no leader
            return condition(quorum := client.quorum()) and quorum
        return None
    return until(what, probe, every_s=0.1)


def measure(args: Namespace) -> Result:
    cluster = start_cluster(args)
    (broker,) = cluster.brokers.values()
    load = CreationLoad(broker.bootstrap, args.every_ms / 1000, MAX_PENDING)

    def seconds_until_progress(since: float) -> float:
        seconds = load.progress(since)
        assert seconds, f"no creation was acknowledged for {LIMIT_S} s: {cluster.output()}"
        return round(seconds, 4)

    def has_caught_up(quorum: Quorum) -> bool:
        return len(quorum.ends) == len(cluster.voters) and quorum.high_watermark > 0 and min(quorum.ends.values()) >= quorum.high_watermark - MAX_LAG

    time.sleep(args.settle_s)
    floor, rounds = [seconds_until_progress(time.monotonic()) for _ in range(10)], []
    for i in range(args.rounds):
        leader = cluster[await_quorum(broker.port, "there is a leader").leader]
        signalled = time.monotonic()
        leader.process.send_signal(SIGNALS[args.mode])
        rounds.append(seconds_until_progress(signalled))
        leader.process.wait(LIMIT_S)
        leader.spawn()
        time.sleep(args.settle_s)
        quorum = await_quorum(broker.port, "the restarted controller has caught up", has_caught_up)
        print(json.dumps({"round": i, "ended": leader.node_id, "leader_now": quorum.leader, "epoch": quorum.epoch, "seconds": rounds[-1]}), flush=True)
    load.stop()
    cluster.await_topics(load.acknowledged)
    if args.replay:
        cluster.kill()
        cluster.replay()
    times = {"p50_s": percentile(rounds, 50), "p90_s": percentile(rounds, 90), "max_s": max(rounds), "floor_p50_s": percentile(floor, 50), "floor_max_s": max(floor)}
    return {"mode": args.mode, "rounds": len(rounds), **times, "sent": len(load.sent), "acked": len(load.acknowledged), "failures": load.errors()}


def main() -> None:
    parser = command_line(__doc__)
    parser.add_argument("--mode", choices=SIGNALS, default="kill", help="the signal that ends the active controller")
    parser.add_argument("--rounds", type=int, default=10)
    parser.add_argument("--every-ms", type=float, default=10, help="the interval between two creations")
    parser.add_argument("--settle-s", type=float, default=3, help="the time before each round")
    parser.add_argument("--controllers", default="kkk", help="a letter for each controller")
    parser.add_argument("--broker", choices="ka", default="k")
    parser.add_argument("--format", help="the command that formats a node of another implementation")
    parser.add_argument("--start", help="the command that starts it")
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE", help="configuration of every node")
    parser.add_argument("--replay", action="store_true", help="write traces, which slows the nodes down, and replay them with the model")
    args = parser.parse_args()
    if bool(args.format) != bool(args.start):
        parser.error("--format and --start need each other")
    summary = measure(args)
    save(args.json, summary)
    print(json.dumps(summary))


if __name__ == "__main__":
    main()
