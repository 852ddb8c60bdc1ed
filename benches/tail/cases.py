"""The cases in the order in which they run, and Kafka's warm-up."""

import itertools
import time
from collections.abc import Callable
from functools import partial
from typing import Literal, NamedTuple

from benches.measuring import Result
from benches.requests.cases import LARGE, SMALL
from benches.requests.preparing import encoded
from benches.tail import disturbances, rates
from benches.tail.data import LARGE_BYTES, LARGE_TOPIC, OLD_SEGMENTS, OLD_TOPIC, SEGMENT_BYTES, fill, reader
from benches.tail.disk import GB
from benches.tail.disturbances import Disturbance, measure_disturbed
from benches.tail.nodes import NODE_IDS, Nodes, Sizes
from benches.tail.steady import LEAD_IN_S, measure_window, undisturbed

DISTURBED_S = 30  # of steady load for which a disturbance needs disk space
RECORD_BYTES = LARGE.value_bytes + 12  # with its share of the batch header and the indexes
RESERVE_BYTES = GB
WARM_UP_REQUESTS, CLOSED_WARM_UP_S, MAX_WARM_UP_S, WARM_UP_ROUND_S = 8000, 80, 270, 10
# A server's CPU time depends on the number of requests more than on their size. So the light load has fewer batches, not smaller ones.
LIGHT_PERIOD_MS = 10
CALM_SHARE, CALM_ROUNDS = 0.1, 2  # a JVM is warm if it compiles for less than this share of its CPU time, in so many consecutive rounds


class Case(NamedTuple):
    name: str
    kind: Literal["steady", "disturbed", "rate"]
    measure: Callable[[Nodes], Result]
    topic: str | None = None  # which it shares with its neighbours
    is_compared: bool = True  # whether it also runs on Kafka and on another build

    def needed_bytes(self, sizes: Sizes) -> float:
        """Returns the disk space that the case needs."""
        load_s = {"steady": LEAD_IN_S + sizes.seconds, "disturbed": DISTURBED_S * sizes.scale, "rate": 0}[self.kind]
        stored = {LARGE_TOPIC: LARGE_BYTES, OLD_TOPIC: OLD_SEGMENTS * SEGMENT_BYTES}.get(self.topic, 0) * sizes.scale
        return len(NODE_IDS) * (load_s * sizes.rate * RECORD_BYTES + stored) + RESERVE_BYTES


def steady(partitions: int) -> Case:
    return Case(f"steady, {partitions} partitions", "steady", lambda nodes: measure_window(nodes, partitions, undisturbed(nodes.sizes.seconds)))


def light(partitions: int) -> Case:
    return Case(f"light, {partitions} partitions", "steady", lambda nodes: measure_window(nodes, partitions, undisturbed(nodes.sizes.seconds, LIGHT_PERIOD_MS)))


def disturbed(name: str, disturbance: Disturbance, topic: str | None = None) -> Case:
    return Case(f"with {name}", "disturbed", partial(measure_disturbed, disturbance), topic)


HIGHEST_RATE = Case("highest rate", "rate", rates.highest_rate, LARGE_TOPIC)
LIGHT = [light(2), light(100)]
CASES = [
    steady(2),
    steady(100),
    *LIGHT,
    disturbed("new segments", disturbances.new_segments),
    disturbed("compaction", disturbances.compaction),
    HIGHEST_RATE,
    disturbed("a deleted topic", disturbances.topic_deletion, LARGE_TOPIC),
    Case("old data alone", "rate", rates.old_data, OLD_TOPIC),
    disturbed("a consumer of old data", disturbances.old_consumer, OLD_TOPIC),
    Case("new replica alone", "rate", rates.new_replica, OLD_TOPIC),
    disturbed("a new replica", disturbances.catching_up, OLD_TOPIC),
    disturbed("a scrub", disturbances.scrub, OLD_TOPIC)._replace(is_compared=False),
    disturbed("a repair", disturbances.repair, OLD_TOPIC)._replace(is_compared=False),
    disturbed("deleted segments", disturbances.retention, OLD_TOPIC),
    disturbed("a metadata snapshot", disturbances.metadata_snapshot),  # last, because the metadata stays large
]


def warm_up(kafka: Nodes, max_s: float) -> None:
    """A JVM compiles a function only after thousands of calls. Small requests in a closed loop come first, and then the steady load."""
    started_s, scale = time.monotonic(), max_s / MAX_WARM_UP_S
    while time.monotonic() < started_s + CLOSED_WARM_UP_S * scale:
        with kafka.temporary("warm-up") as topic:
            fill(kafka, topic, WARM_UP_REQUESTS * scale * len(encoded(SMALL)), SMALL)
            with reader(kafka, topic, SMALL) as read:
                read()
    calm_rounds, partitions = 0, itertools.cycle([100, 2])
    while calm_rounds < CALM_ROUNDS and time.monotonic() < started_s + max_s:
        figures = measure_window(kafka, next(partitions), undisturbed(WARM_UP_ROUND_S * scale))
        calm_rounds = calm_rounds + 1 if figures["compiling_s"] < CALM_SHARE * (figures["cpu_s"] + figures["compiling_s"]) else 0
