"""Reads the metadata from controllers' directories: the latest snapshots, and the logs, whose first segments may be deleted."""
import collections
import re

from tests.harness.assertions import eq
from tests.harness.programs import KRAFTIG, run

TOPIC = re.compile(r'"type":"TOPIC_RECORD","version":\d+,"data":\{"name":"([^"]+)","topicId":"([^"]+)"')


def log_start(node):
    return min((int(file.stem) for file in node.segments()), default=0)


def dump(*files):
    return run(KRAFTIG, "dump-log", "--cluster-metadata-decoder", "--files", ",".join(map(str, files))).stdout


class History:
    """The metadata history of one controller, below the high watermark."""

    def __init__(self, node, high):
        self.node_id = node.node_id
        self.batches = {}  # base offset -> its lines, without their positions in the file
        for line in dump(*node.segments()).splitlines():
            if line.startswith("baseOffset:"):
                if int(re.search(r"lastOffset: (-?\d+)", line)[1]) >= high:
                    break
                assert "isvalid: true" in line, f"node {self.node_id}: {line}"
                lines = self.batches[int(line.split()[1])] = [re.sub(r" position: \d+", "", line)]
            elif line.startswith("|") and self.batches:
                lines.append(line)
        self.snapshots = node.snapshots()
        self.end, self.topics = 0, []  # (name, topic id) of all topics, those of the snapshot first
        if self.snapshots:
            (self.end, _), file = max(self.snapshots.items())
            self.topics += TOPIC.findall(dump(file))
        after = (lines for base, lines in self.batches.items() if base >= self.end)
        self.topics += TOPIC.findall("\n".join(line for lines in after for line in lines))


def check_metadata(nodes, high, acknowledged, sent):
    """Checks that no topic is lost, duplicated or unexpected, and that all controllers have the same history."""
    histories = [History(node, high) for node in nodes]
    first = histories[0]
    for history in histories:
        node = f"node {history.node_id}"
        names = [name for name, _ in history.topics]
        twice = [name for name, times in collections.Counter(names).items() if times > 1]
        eq(twice[:5], [], f"{node}: {len(twice)} topics that were created twice")
        eq(len({topic_id for _, topic_id in history.topics}), len(names), f"{node}: distinct topic ids")
        lost = sorted(set(acknowledged) - set(names))
        eq(lost[:5], [], f"{node}: {len(lost)} acknowledged topics that are in neither snapshot nor log")
        eq(sorted(set(names) - set(sent))[:5], [], f"{node}: topics that were never requested")
        others = sorted(set(history.topics) ^ set(first.topics))
        eq(others[:5], [], f"nodes {first.node_id} and {history.node_id}: {len(others)} topics that only one has")
        common = sorted(history.batches.keys() & first.batches.keys())
        assert common, f"the logs of {first.node_id} and {history.node_id} have no batch in common"
        others = sorted(base for base in history.batches.keys() ^ first.batches.keys() if base > common[0])
        eq(others[:5], [], f"nodes {first.node_id} and {history.node_id}: batches that only one has, after offset {common[0]}")
        for base in common:
            eq(history.batches[base], first.batches[base], f"offset {base} of nodes {history.node_id} and {first.node_id}")
        for name in history.snapshots.keys() & first.snapshots.keys():
            same = history.snapshots[name].read_bytes() == first.snapshots[name].read_bytes()
            assert same, f"the snapshots {name} of nodes {first.node_id} and {history.node_id} differ"
