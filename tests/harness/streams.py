"""Streams groups without a client library.

    member = Member(node, "app", [subtopology("0", sources=["words"], changelogs=[internal("app-store-changelog")])])
    member.await_tasks(active={("0", 0), ("0", 1)})
    assert describe(node, "app")["GroupState"] == "Stable"
"""

from collections.abc import Collection, Sequence
from typing import Any

from tests.harness.assertions import eq
from tests.harness.cluster import new_id
from tests.harness.codec import Message
from tests.harness.node import Node
from tests.harness.shares import JOIN, NOT_READY
from tests.harness.waiting import LIMIT_S, until

INVALID_REQUEST, GROUP_ID_NOT_FOUND, INVALID_TOPOLOGY = 42, 69, 130
MISSING_SOURCES, INCORRECTLY_PARTITIONED, MISSING_INTERNAL, SHUTDOWN, ASSIGNMENT_DELAYED, MISSING_TAGS = range(1, 7)  # statuses
ROLES = ("ActiveTasks", "StandbyTasks", "WarmupTasks")
NO_DELAYS: dict[str, Any] = {"group.streams.initial.rebalance.delay.ms": 0, "group.streams.assignment.interval.ms": 0}

Task = tuple[str, int]  # subtopology and partition


def session_timeout(ms: int) -> dict[str, Any]:
    """Returns the keys of a broker for this timeout, and for frequent heartbeats."""
    timeouts = {f"group.streams.{bound}session.timeout.ms": ms for bound in ("", "min.", "max.")}
    return timeouts | {f"group.streams.{bound}heartbeat.interval.ms": 500 for bound in ("", "min.")}


def internal(name: str, partitions: int = 0, **fields: Any) -> Message:
    """Returns a repartition topic or a changelog."""
    return {"Name": name, "Partitions": partitions, **fields}


def subtopology(id: str, sources: Sequence[str] = (), repartitions: Sequence[Message] = (), sinks: Sequence[str] = (), changelogs: Sequence[Message] = (),
                **fields: Any) -> Message:
    """It reads `sources` and `repartitions`, and writes the repartition topics `sinks`."""
    return {"SubtopologyId": id, "SourceTopics": sources, "RepartitionSourceTopics": repartitions, "RepartitionSinkTopics": sinks,
            "StateChangelogTopics": changelogs, **fields}


def tasks_of(lists: list[Message]) -> set[Task]:
    return {(one["SubtopologyId"], partition) for one in lists for partition in one["Partitions"]}


def describe(node: Node, group: str) -> Message:
    """Returns the group's part of a response to StreamsGroupDescribe, which may have an error."""
    with node.connect() as client:
        return client.send("StreamsGroupDescribe", 0, GroupIds=[group])["Groups"][0]


class Member:
    """A member that has each task as soon as it is assigned. The node must be the group's coordinator. `joining` replaces fields of the first heartbeat."""

    def __init__(self, node: Node, group: str, subtopologies: list[Message], **joining: Any):
        self.node, self.group, self.id, self.epoch = node, group, new_id(), JOIN
        self.joining = {"RebalanceTimeoutMs": LIMIT_S * 1000, "ProcessId": new_id(), "Topology": {"Subtopologies": subtopologies}, "ClientTags": []} | joining
        self.owned: dict[str, list[Message]] = {role: [] for role in ROLES}

    def heartbeat(self, version: int = 0, **fields: Any) -> Message:
        """Returns the first response of a coordinator that is ready. `fields` replace any of the request."""
        request = {"GroupId": self.group, "MemberId": self.id, "MemberEpoch": self.epoch, **self.owned, **(self.joining if self.epoch == JOIN else {})}

        def send() -> Message | None:
            with self.node.connect() as client:
                response = client.send("StreamsGroupHeartbeat", version, **request | fields)
                if response["ErrorCode"] not in NOT_READY:
                    return response
                client.send("FindCoordinator", 4, KeyType=0, CoordinatorKeys=[self.group])  # creates the coordinator's topic
                return None
        response = until(f"the coordinator of {self.group} is ready", send)
        if not response["ErrorCode"]:
            self.epoch = response["MemberEpoch"]
            self.owned |= {role: response[role] for role in ROLES if response[role] is not None}
        return response

    def statuses(self, **fields: Any) -> dict[int, str]:
        """Sends a heartbeat, which must succeed. Returns the text of each status."""
        response = self.heartbeat(**fields)
        eq(response["ErrorCode"], 0, f"the error of the heartbeat ({response['ErrorMessage']})")
        return {status["StatusCode"]: status["StatusDetail"] for status in response["Status"] or ()}

    def tasks(self, role: str = "ActiveTasks") -> set[Task]:
        return tasks_of(self.owned[role])

    def await_tasks(self, active: Collection[Task], standby: Collection[Task] = ()) -> None:
        """Sends heartbeats until the member has these tasks, and no status."""
        def has_them() -> bool:
            return not self.statuses() and (self.tasks(), self.tasks("StandbyTasks")) == (set(active), set(standby))
        until(f"a member of {self.group} has {active} and the standbys {standby}", has_them, 60)
