"""Runs controllers of Apache Kafka under faults, with the logger that the manual asks for.

    python -m tests.checker.kafka_runs        records kafka_logs.tar.xz anew
"""

import io
import random
import re
import tarfile
import tempfile
import time
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from tests.harness import cleanup
from tests.harness.cluster import Cluster
from tests.harness.programs import ROOT
from tests.harness.waiting import until

PAGE = (ROOT / "docs" / "checking" / "other-implementations.md").read_text(encoding="utf-8")
RECORDED = Path(__file__).with_name("kafka_logs.tar.xz")
# Kafka's own configuration, except that it rotates within seconds.
LOG4J = """\
Configuration:
  Appenders:
    RollingFile:
      name: file
      fileName: LOGS/server.log
      filePattern: "LOGS/server.log.%d{yyyy-MM-dd-HH-mm-ss}"
      PatternLayout: { pattern: "[%d] %p %m (%c)%n" }
      TimeBasedTriggeringPolicy: { interval: 5 }
  Loggers:
    Root: { level: INFO, AppenderRef: { ref: file } }
    Logger:
""" + re.findall(r"```yaml\n(.*?)```", PAGE, re.S)[0]


def controllers(base: Path, kinds: str, voters: Iterable[int], dynamic: bool, **properties: Any) -> Cluster:
    """Returns a cluster that logs into `base`/logs. Its leader appends a record every 50 ms."""
    quick: dict = {"metadata_max_idle_interval_ms": 50, "controller_quorum_fetch_timeout_ms": 1000, "controller_quorum_election_timeout_ms": 500}
    cluster = Cluster(base, controllers=kinds, voters=list(voters), dynamic=dynamic, **(quick | properties))
    for i, node in cluster.nodes.items():
        file = node.base / "log4j2.yaml"
        file.write_text(LOG4J.replace("LOGS", str(base / "logs" / str(i))))
        node.env["_JAVA_OPTIONS"] = f"-Dlog4j2.configurationFile={file}"
    return cluster


def replace_leader(cluster: Cluster, fault: str) -> None:
    """`fault` is kill, stop, pause, or isolate: the leader then has records that no follower fetches."""
    cluster.caught_up()
    leader, epoch = cluster.leader()
    if fault == "isolate":
        followers = [node for node in cluster.voters.values() if node is not leader]
        for node in followers:
            node.pause()
        time.sleep(0.4)
        leader.pause()
        for node in followers:
            node.resume()
    else:
        getattr(leader, fault)()
    cluster.leader(after=epoch)
    leader.resume()
    cluster.start(*cluster.voters)
    cluster.caught_up()


def run_with_faults(base: Path, seed: int) -> Path:
    """Every third seed has five controllers, and every second one dynamic voters. Returns the directory of the logs."""
    size = 5 if seed % 3 == 0 else 3
    with controllers(base, "a" * size, range(1, size + 1), dynamic=seed % 2 == 0) as cluster:
        for fault in random.Random(seed).sample(["isolate", "isolate", "kill", "stop", "pause"], 5):
            replace_leader(cluster, fault)
    return base / "logs"


def run_with_changes(base: Path) -> Path:
    """Node 4 begins with a snapshot, and replaces the leader as a voter."""
    cluster = controllers(base, "aaaa", [1, 2, 3], dynamic=True, metadata_log_max_record_bytes_between_snapshots=2000)
    cluster.start(1, 2, 3)
    for fault in ("isolate", "kill"):
        replace_leader(cluster, fault)
    until("each voter has a snapshot", lambda: all(node.snapshots() for node in cluster.voters.values()))
    cluster.start(4)
    cluster.add(4)
    leader, epoch = cluster.leader()
    cluster.remove(leader.node_id)
    cluster.leader(after=epoch)
    cluster.caught_up()
    cluster.kill()
    return base / "logs"


def record() -> None:
    """Stores the logs of a run, with a usual directory in place of the temporary one."""
    with tempfile.TemporaryDirectory() as base, cleanup.scope(), tarfile.open(RECORDED, "w:xz") as archive:
        logs = run_with_changes(Path(base))
        for file in sorted(logs.glob("*/*")):
            text = file.read_bytes().replace(base.encode(), b"/var/lib/kafka")
            member = tarfile.TarInfo(str(file.relative_to(logs)))
            member.size = len(text)
            archive.addfile(member, io.BytesIO(text))


if __name__ == "__main__":
    record()
