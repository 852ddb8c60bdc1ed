#!/usr/bin/env python3
"""Backward compatibility: compares the commands, APIs and files of an earlier commit with those of the build under test.

    promises.py [--since COMMIT] [--break commands|apis|data]

Builds the commit in target/promises from the history of this clone, and then compares commands and flags, fields of JSON output, configuration keys with
their defaults, and the APIs of both listeners. It also opens a directory, a trace and a checkpoint that the earlier build wrote. Additions are allowed,
removals are failures. With --break the earlier build has an additional feature, which must be detected as missing.

Environment: KRAFTIG and KRAFTIG_CHECK name the binaries under test (default: target/release).
"""
import json
import os
import re
import socket
import struct
import subprocess
from pathlib import Path

from tests.harness import node as nodes
from tests.harness.contents import Contents
from tests.harness.assertions import eq
from tests.harness.node import Checks, Node, arguments
from tests.harness.programs import KRAFTIG, ROOT, run
from tests.harness.waiting import LIMIT_S

from confluent_kafka.admin import AdminClient, ConfigResource

FORMAT_1 = "a96cf1c"  # the first commit whose files and commands must remain compatible
TARGET = Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "target")).absolute()
KRAFTIG_CHECK = Path(os.environ.get("KRAFTIG_CHECK", ROOT / "target" / "release" / "kraftig-check")).absolute()
SMALL = ("--nodes", "2", "--epochs", "1", "--values", "1")
MACHINE_OUTPUT = (
    ("check", "quorum", *SMALL, "--json"),
    ("check", "quorum", "--mutant", "half-is-majority", "--epochs", "1", "--values", "0", "--json"),
    ("mutants", "quorum", "--mutant", "grants-twice", "--json"),
    ("crosscheck", "quorum", "--rows", "quick", "--mutant", "empty-log-has-no-epoch", "--json"),
    ("live", "quorum", "--values", "0", "--json"),
    ("live", "--values", "0", "--json", "quorum"),
)

a = arguments(__doc__, since={"default": FORMAT_1, "metavar": "COMMIT"}, **{"break": {"choices": ["commands", "apis", "data"]}})
check = Checks()
broken = getattr(a, "break")


class Build:
    """The binaries of one build."""

    def __init__(self, kraftig, checker):
        self.kraftig, self.checker = kraftig, checker


def build_earlier():
    """Builds the binaries of the commit."""
    commit = run("git", "-C", ROOT, "rev-parse", "--verify", f"{a.since}^{{commit}}", ok=False)
    assert commit.returncode == 0, f"commit {a.since} is not in this clone: `git fetch --unshallow` brings it"
    base = TARGET / "promises" / commit.stdout.strip()
    source = base / "source"
    if not source.exists():
        source.mkdir(parents=True)
        archive = subprocess.run(["git", "-C", ROOT, "archive", commit.stdout.strip()], stdout=subprocess.PIPE, check=True).stdout
        subprocess.run(["tar", "-x", "-C", source], input=archive, check=True)
    for package in ("kraftig", "kraftig-checker"):
        run("cargo", "build", "-q", "--manifest-path", source / "Cargo.toml", "-p", package, limit=1800,
            env={"CARGO_TARGET_DIR": str(base / "target"), "CARGO_PROFILE_DEV_DEBUG": "0", "CARGO_PROFILE_DEV_OPT_LEVEL": "2"})
    return Build(base / "target" / "debug" / "kraftig", base / "target" / "debug" / "kraftig-check")


# ---------- commands and their output
def commands(program, *path):
    """Returns every command of a binary with its flags, from its help text."""
    text = run(program, *path, "--help").stdout
    found = {(path, flag) for flag in re.findall(r"^\s+(?:-\w, )?--([\w-]+)", text, re.M)} | {(path, None)}
    listed = re.search(r"^Commands:\n((?: {2,}.*\n|\n(?= ))*)", text, re.M)
    for name in re.findall(r"^  (\S+)", listed[1] if listed else "", re.M):
        if name != "help":
            found |= commands(program, *path, name)
    return found


def same_commands(earlier, later):
    was, now = commands(earlier), commands(later)
    assert len(was) > 20, f"only {len(was)} commands and flags were found"
    if broken == "commands":
        was.add((("storage", "format"), "never-promised"))
    # The model may also follow its flags (checker/src/arguments.rs).
    gone = {(path, flag) for path, flag in was - now if ((*path, "quorum"), flag) not in now}
    eq(sorted(map(str, gone)), [], "commands and flags that are gone")


def shape(value):
    """Returns the fields of a JSON value, as paths with their types."""
    if isinstance(value, dict):
        return {f".{key}{path}" for key, inner in value.items() for path in shape(inner)}
    if isinstance(value, list):
        return {f"[]{path}" for inner in value for path in shape(inner)} | {": list"}
    number = isinstance(value, (int, float)) and not isinstance(value, bool)
    return {f": {'number' if number else type(value).__name__}"}


def fields(program, arguments_):
    r = run(program, *arguments_, ok=False)
    return shape(json.loads(r.stdout.splitlines()[-1])), r.returncode


def same_machine_output(earlier, later, arguments_):
    (was, status), (now, status_now) = fields(earlier, arguments_), fields(later, arguments_)
    eq(status_now, status, "status")
    eq(sorted(was - now), [], "fields that are gone")


# ---------- APIs and configuration keys
def api_versions(port):
    """Returns {API key: (lowest, highest version)} of a listener, from ApiVersions v0."""
    with socket.create_connection(("127.0.0.1", port), LIMIT_S) as s:
        s.sendall(struct.pack(">ihhih", 10, 18, 0, 1, -1))
        stream = s.makefile("rb")
        answer = stream.read(struct.unpack(">i", stream.read(4))[0])
    error, count = struct.unpack_from(">hi", answer, 4)
    eq(error, 0, "error of ApiVersions")
    rows = [struct.unpack_from(">hhh", answer, 10 + 6 * i) for i in range(count)]
    return {key: (low, high) for key, low, high in rows}


def configurations(node):
    admin = AdminClient({"bootstrap.servers": node.bootstrap, "log_level": 0})
    resource = ConfigResource(ConfigResource.Type.BROKER, str(node.node_id))
    return {name: entry.value for name, entry in admin.describe_configs([resource])[resource].result(LIMIT_S).items()}


def seen_by_clients(node):
    return api_versions(node.port), api_versions(node.controller_port), configurations(node)


def same_apis(was, now):
    if broken == "apis":
        was = {**was, 9999: (0, 0)}
    gone = {key: versions for key, versions in was.items() if key not in now or now[key][0] > versions[0] or now[key][1] < versions[1]}
    eq(gone, {}, "APIs or versions that are gone")


def same_configurations(was, now):
    assert len(was) > 100, f"only {len(was)} configurations were found"
    eq({name: (value, now.get(name, "gone")) for name, value in was.items() if now.get(name, "gone") != value}, {}, "configurations (before, after)")


# ---------- files
def run_by(binary, node, *args):
    nodes.KRAFTIG = binary
    node.start(*args)


def life(node, contents, binary, trace):
    """Runs a node on the directory, checks that all data is there, and writes more."""
    run_by(binary, node, "--trace", trace)
    contents.connect()
    if contents.records:
        contents.verify()
    contents.write()


def same_directory(earlier, later):
    """The earlier build writes, stops, writes and is killed; this build takes the directory over and adds data."""
    node = Node("kraftig", a.dir / "node", dirs=("data", "more"), metadata_log_max_record_bytes_between_snapshots=2000)
    contents, trace = Contents(node), a.dir / "trace.jsonl"
    nodes.KRAFTIG = earlier.kraftig
    node.format()
    life(node, contents, earlier.kraftig, trace)
    seen = seen_by_clients(node)
    node.stop()
    life(node, contents, earlier.kraftig, trace)
    node.kill()
    if broken == "data":
        next(iter(contents.records.values()))[0] = (b"never", b"written")
    life(node, contents, later.kraftig, trace)
    now = seen_by_clients(node)
    node.stop()
    run(later.checker, "replay", trace, "--dir", node.metadata_log.parent)
    return seen, now


def same_checkpoint(earlier, later):
    """This build continues a search of the earlier build, with the same result."""
    bounds = ("check", "quorum", "--nodes", "3", "--epochs", "1", "--values", "1", "--json")
    whole = run(later.checker, *bounds).stdout.splitlines()[-1]
    partial = run(earlier.checker, *bounds, "--max-depth", "8", "--checkpoint", a.dir / "checkpoint", ok=False)
    eq(partial.returncode, 3, "status of a search that was cut")
    resumed = run(later.checker, *bounds, "--checkpoint", a.dir / "checkpoint").stdout.splitlines()[-1]
    eq(json.loads(resumed)["unique"], json.loads(whole)["unique"], "states")


earlier, later = check("the earlier build", build_earlier), Build(KRAFTIG, KRAFTIG_CHECK)
if earlier:
    check("commands and flags of kraftig", same_commands, earlier.kraftig, later.kraftig)
    check("commands and flags of kraftig-check", same_commands, earlier.checker, later.checker)
    for arguments_ in MACHINE_OUTPUT:
        check(f"fields of kraftig-check {' '.join(arguments_)}", same_machine_output, earlier.checker, later.checker, arguments_)
    seen = check("a directory and a trace", same_directory, earlier, later)
    if seen:
        was, now = seen
        check("APIs of the clients' listener", same_apis, was[0], now[0])
        check("APIs of the controllers' listener", same_apis, was[1], now[1])
        check("configuration keys and defaults", same_configurations, was[2], now[2])
    check("a checkpoint", same_checkpoint, earlier, later)
check.finish()
