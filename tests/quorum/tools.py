"""Runs the tools that show the state of a quorum, and parses their output."""

import re

from tests.harness.programs import KAFKA, KRAFTIG, run

DYNAMIC_VERSION = 'KRaftVersion {"version":0,"kRaftVersion":1}'


def dump(*files, tool=KAFKA):
    """Decodes segments or snapshots of the metadata log."""
    return run(tool, "dump-log", "--cluster-metadata-decoder", "--files", ",".join(map(str, files))).stdout


def voter_sets(dumped):
    """Returns the voters of each VotersRecord in the output of `dump`: id, directory and port."""
    voter = r'"voterId":(\d+),"voterDirectoryId":"([^"]+)","endpoints":\[\{"name":"CONTROLLER","host":"127.0.0.1","port":(\d+)\}\]'
    records = re.findall(r"KRaftVoters (\{.*\})", dumped)
    return [sorted((int(i), directory, int(port)) for i, directory, port in re.findall(voter, record)) for record in records]


def as_voter(node):
    """Returns a node as `voter_sets` does."""
    return node.node_id, node.directory, node.controller_port


def explain(controllers, *flags):
    """Returns the status and the output of `kraftig quorum explain`."""
    r = run(KRAFTIG, "quorum", "explain", "--bootstrap-controller", controllers, *flags, ok=False)
    assert not r.stderr, r.stderr
    return r.returncode, r.stdout
