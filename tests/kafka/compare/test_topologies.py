"""A node decides about random topologies as Kafka's InternalTopicManager does. Other numbers of partitions would stop an application whose coordinator moves."""

import json
import random
import re
from collections import Counter

import pytest

from tests.harness.assertions import eq
from tests.harness.codec import encode
from tests.harness.node import Node
from tests.harness.programs import KAFKA, LATEST_KAFKA, kafka_tool
from tests.harness.shares import LEAVE
from tests.harness.streams import (ASSIGNMENT_DELAYED, GROUP_ID_NOT_FOUND, MISSING_INTERNAL, NO_DELAYS, Member, describe, internal, session_timeout,
                                   subtopology)
from tests.harness.waiting import LIMIT_S, until

CASES = 400
SOURCES = {f"source-{partitions}{letter}": partitions for partitions in range(1, 5) for letter in "ab"}
# The beginnings of Kafka's texts, each of which must occur.
REASONS = ("Source topics", "Following topics", "Number of partitions", "Existing topic", "Internal topics are missing", "No source topics",
           "Failed to compute number of partitions for all repartition topics.", "Failed to compute number of partitions for all repartition topics,")


def random_topology(rng, group):
    """Returns subtopologies, most of which read topics of earlier ones. The result can depend on the order of their ids in a Java HashMap."""
    count = rng.choice([1, 2, 3, 3, 4, 4, 5, 6, 14])
    flaw = 0.1 / count  # the probability of each flaw in a subtopology
    prefix = rng.choice(["", "", "part-"])
    parts = [subtopology(f"{prefix}{id}", [], [], [], [], CopartitionGroups=[]) for id in rng.sample(range(count + 3), count)]
    for i, part in enumerate(parts):
        sources, repartitions = part["SourceTopics"], part["RepartitionSourceTopics"]
        for j in range(rng.choice([0, 1, 1, 2, 3]) if i or rng.random() < flaw else 0):
            repartitions.append(internal(f"{group}-{i}-{j}-repartition", rng.randint(1, 5) if rng.random() < 0.15 else 0))
            writers = parts if not i or rng.random() < 0.1 else parts[:i]
            for writer in rng.sample(writers, 0 if rng.random() < flaw else min(len(writers), rng.choice([1, 1, 2]))):
                writer["RepartitionSinkTopics"].append(repartitions[-1]["Name"])
        if rng.random() < (0.3 if repartitions else 1 - flaw):
            first = rng.choice(list(SOURCES))
            sources += sorted({first, rng.choice([first, first[:-1] + "a", first[:-1] + "b", rng.choice(list(SOURCES))])})
        if rng.random() < flaw:
            sources += [f"missing-{j}" for j in rng.sample(range(9), rng.randint(1, 5))]
        part["StateChangelogTopics"] += [internal(f"{group}-{i}-{j}-changelog") for j in range(rng.choice([0, 0, 1, 2]))]
        for _ in range(rng.choice([0, 0, 1, 1, 2])):
            joined = {field: [j for j in range(len(part[field])) if rng.random() < 0.7] for field in ("SourceTopics", "RepartitionSourceTopics")}
            part["CopartitionGroups"].append(joined)
    rng.shuffle(parts)
    return parts


def line(parts, topics):
    request = encode("StreamsGroupHeartbeatRequest", 0, {"Topology": {"Subtopologies": parts}})
    return " ".join([request.hex(), *(f"{name}={partitions}" for name, partitions in topics.items())]) + "\n"


class Case:
    """A group with its topology, and the internal topics that exist before it."""

    def __init__(self, rng, group):
        self.group, self.parts = group, random_topology(rng, group)
        self.internal = [topic["Name"] for part in self.parts for topic in part["RepartitionSourceTopics"] + part["StateChangelogTopics"]]
        self.existing = {rng.choice(self.internal): rng.randint(1, 4)} if self.internal and rng.random() < 0.2 else {}

    def lines(self):
        """Returns the input for Topologies.java: this case, and its topology without joins in a cluster that has all its source topics."""
        unjoined = [part | {"CopartitionGroups": []} for part in self.parts]
        sources = {name: 1 for part in self.parts for name in part["SourceTopics"]}
        return line(self.parts, SOURCES | self.existing) + line(unjoined, sources)

    def decisions(self, node):
        """Returns what the node decides, in the form of Topologies.java."""
        member = Member(node, self.group, self.parts)
        decisions = [self.decision(member)]
        if decisions[0].get("status") == MISSING_INTERNAL:
            missing = set(self.internal) - self.existing.keys()
            until(f"{missing} are created", lambda: partitions_of(node, missing).keys() == missing)
            decisions[0]["created"] = partitions_of(node, missing)
            decisions.append(self.decision(member, MISSING_INTERNAL))
        else:
            eq(partitions_of(node, self.internal), self.existing, f"the topics of {self.group}")
        if "error" in decisions[0]:
            eq(describe(node, self.group)["ErrorCode"], GROUP_ID_NOT_FOUND, f"the error of describing {self.group}")
        else:
            member.heartbeat(MemberEpoch=LEAVE)
        with node.connect() as client:
            client.send("DeleteTopics", 5, TopicNames=self.internal)
        return decisions

    def decision(self, member, *outdated):
        """The coordinator may get new topics later than the broker, and has an `outdated` status until then."""
        def decided():
            response = member.heartbeat()
            if response["ErrorCode"]:
                return {"error": response["ErrorCode"], "text": response["ErrorMessage"]}
            for status in response["Status"]:
                if status["StatusCode"] not in (ASSIGNMENT_DELAYED, *outdated):
                    return {"status": status["StatusCode"], "text": status["StatusDetail"], "created": {}}
            return member.tasks() and {"tasks": dict(Counter(id for id, _ in member.tasks()))}
        return until(f"{self.group} has tasks or a status", decided)


def partitions_of(node, topics):
    with node.connect() as client:
        return {name: len(partitions) for error, name, _, partitions in client.metadata(*topics)[1] if not error}


def create_topics(node, topics):
    """Waits until the coordinator has them."""
    with node.connect() as client:
        for name, partitions in topics.items():
            eq(client.create_topic(name, partitions)["ErrorCode"], 0, f"the error of creating {name}")
        client.create_topic("last")
    Member(node, "last", [subtopology("0", ["last"])]).await_tasks({("0", 0)})


def without_hash_order(decision):
    """Kafka names the first three missing internal topics in the order of a hash table."""
    if decision.get("status") == MISSING_INTERNAL:
        return decision | {"text": re.sub(r"group-[\w-]+", "TOPIC", decision["text"])}
    return decision


@pytest.mark.slow
@pytest.mark.kafka
@pytest.mark.seeds(1)
def test_partitions_tasks_statuses_and_errors_are_kafkas(server, tmp_path, seed):
    rng = random.Random(seed)
    cases = [Case(rng, f"group-{i}") for i in range(CASES)]
    lines = "".join(case.lines() for case in cases)
    printed = kafka_tool("run", KAFKA.with_name("Topologies.java"), stdin=lines, env={"KAFKA_VERSION": LATEST_KAFKA}).stdout
    results = [json.loads(result) for result in printed.splitlines()]
    # A node refuses at once what Kafka refuses when the source topics fit.
    expected = [later if "error" in later[0] else first for first, later in zip(results[::2], results[1::2], strict=True)]
    texts = [decision.get("text", "ready") for decisions in expected for decision in decisions]
    counts = {reason: sum(text.startswith(reason) for text in texts) for reason in (*REASONS, "ready")}
    print(counts)
    assert all(counts.values()), counts

    node = Node(server, tmp_path, **NO_DELAYS, **session_timeout(LIMIT_S * 1000))
    node.format()
    create_topics(node.start(), SOURCES | {name: partitions for case in cases for name, partitions in case.existing.items()})
    for case, kafkas in zip(cases, expected, strict=True):
        assert [*map(without_hash_order, case.decisions(node))] == [*map(without_hash_order, kafkas)], (case.parts, case.existing)
    node.stop()
