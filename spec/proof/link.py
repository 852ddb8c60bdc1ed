"""Follows the paths of the models with the formulas of the proofs, and shows that this can fail. papers/proofs.md explains the link.

`kraftig-check link` does the search. It receives the formulas as they are now, whether or not they were exported.
"""
import json
import os
import subprocess
import tempfile
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

from z3 import And, BoolRef, Const, ForAll, Not, Or

from . import export
from .protocol import Epoch, Node, Offset, Protocol, State, Step
from .prover import Check
from .transaction import Partition

CHECKER = os.environ.get("KRAFTIG_CHECK", Path(__file__).resolve().parents[2] / "target" / "release" / "kraftig-check")

Broken = tuple[str, str]  # a step and its rule, "invariant" and its part, or "" and the relation that differs


class Change(NamedTuple):
    """Another formula in a step or in the invariant, which the model does not follow within the first bounds."""
    step: str
    name: str  # the rule or part that gets the formula as a further condition, or the relation that gets it as its update
    formula: Callable[[State, State], BoolRef]


class Link(NamedTuple):
    bounds: Sequence[str]
    larger_bounds: Sequence[str]
    known_bugs: Mapping[str, Broken]  # by their flags
    changes: Sequence[Change]
    unused: Mapping[str, str] = {}  # the steps that never occur, each with the reason
    beyond_assumptions: Mapping[str, Broken] = {}  # bounds that break an assumption of the proof
    model: str = ""  # the model, unless it has the name of the proof


n, node = Const("n", Node), Const("node", Node)
e, epoch = Const("e", Epoch), Const("epoch", Epoch)
i, end = Const("i", Offset), Const("end", Offset)
p = Const("p", Partition)

TWO_LOSSY = "--brokers 2 --faults lossy"
COMPARED = f"{TWO_LOSSY} --epochs 3 --with comparisons"
COMPARE, CLEAR_BOTH, ENOUGH = "elect by comparison", "clear the ELR and the former candidates", "enough replicas are in sync"

LINKS = {
    "quorum": Link(
        bounds=[
            "--epochs 1 --values 0",
            "--nodes 2 --epochs 2 --values 1",
            "--nodes 2 --epochs 2 --values 0 --voters 1 --adds 1",
            "--nodes 2 --epochs 2 --values 0 --voters 2 --removes 1",
            "--nodes 2 --epochs 1 --values 1 --snapshots stored",
            "--nodes 2 --epochs 1 --values 1 --in-flight 1",
        ],
        larger_bounds=[
            "--epochs 1 --values 1 --snapshots --histories 1",
            "--epochs 2 --values 0 --histories 1",
            "--nodes 2 --epochs 2 --values 0 --upgrade",
            "--epochs 1 --values 0 --in-flight 1 --histories 1",
            "--nodes 2 --epochs 2 --values 0 --in-flight 1",
            "--nodes 2 --epochs 1 --values 1 --snapshots stored --in-flight 1 --histories 1",
            "--nodes 2 --epochs 1 --values 0 --voters 2 --adds 1 --removes 1 --wipes 1 --crashes 0 --in-flight 1 --histories 1",
            "--nodes 2 --epochs 2 --values 0 --voters 1 --adds 1 --in-flight 1 --histories 1",
            "--nodes 2 --epochs 2 --values 0 --voters 2 --adds 1 --removes 1 --wipes 1 --histories 1",
        ],
        known_bugs={
            "grants-twice --epochs 1 --values 0": ("vote", "the voter has not voted for another candidate"),
            "restart-forgets-vote --epochs 1 --values 0": ("", "vote"),
            "answers-before-writing --epochs 1 --values 0": ("become leader", "a majority voted for it"),
            "fetches-unflushed --epochs 1 --values 0": ("acknowledge", "it has flushed its log up to there"),
            "vote-ignores-log --nodes 2 --values 0": ("vote", "the candidate's log is up to date"),
            "commits-old-epochs --nodes 2 --values 0": ("commit", "a majority has acknowledged it"),
            "changes-twice --epochs 1 --values 0 --voters 1 --adds 2": ("change the voters", "the last change is committed"),
        },
        changes=[
            Change("commit", "a majority has acknowledged it", lambda s, _: ForAll([n], s.acknowledged(n, epoch, end))),
            Change("flush", "flushed", lambda s, t: ForAll([n, i], t.flushed(n, i) == s.flushed(n, i))),
        ],
    ),
    "partition": Link(
        bounds=[
            "--brokers 2 --epochs 3",
            "--brokers 2 --epochs 3 --min-insync 1 --faults any --with flushes",
            "--epochs 2",
        ],
        larger_bounds=[
            "--brokers 2 --epochs 3 --length 2",
            "--brokers 2 --epochs 3 --with late-answers",
            "--brokers 2 --epochs 3 --with late-alter",
            "--brokers 2 --epochs 3 --with restarts",
            "--brokers 2 --epochs 3 --with elections,replays,formers",
            "--brokers 2 --epochs 3 --min-insync 1 --with fencing,stops,small-reassignments",
        ],
        known_bugs={
            "cuts-to-high-watermark --epochs 2": ("truncate", "it keeps what it has in common with the leader"),
            "counts-what-was-sent --epochs 2": ("acknowledge", "it has flushed these records of the leader"),
            "commits-below-min-isr --epochs 2": ("commit", "all that it waits for have acknowledged it"),
            "lost-stays-in-elr --epochs 2": ("lose flushed records", "the replica is no candidate"),
            "leader-without-epoch --epochs 2": ("elect", "the epoch is new"),
            "process-is-not-compared --epochs 1": ("add a candidate", "it has not lost what it acknowledged"),
        },
        changes=[
            Change("fetch", "there is a leader", lambda s, _: s.latest(epoch)),
            Change("enter a later epoch", "left", lambda s, t: ForAll([n, e], t.left(n, e) == Or(s.left(n, e), n == node))),
        ],
    ),
    "candidates": Link(
        model="partition",
        bounds=[
            "--length 0 --epochs 2",
            "--length 0 --epochs 2 --min-insync 3",
            "--brokers 2",
            "--brokers 2 --length 0 --min-insync 1 --with reassignments",
        ],
        larger_bounds=[
            "--length 0 --min-insync 3",
            "--length 0 --with reassignments",
            "--length 0 --epochs 3 --with restarts,stops",
            "--length 0 --epochs 3 --with comparisons",
            "--brokers 2 --with late-alter,elections",
        ],
        known_bugs={
            "lost-stays-in-elr --brokers 2": ("", "eligible"),
            "registration-keeps-isr --brokers 2": ("", "in_sync"),
        },
        beyond_assumptions={
            "--brokers 2 --faults kills": ("fail", "fewer than min.insync.replicas fail"),
            "--brokers 2 --with no-elr": ("clear the ELR", ENOUGH),
            "--brokers 2 --with small-reassignments": ("remove replicas", ENOUGH),
        },
        changes=[
            Change("clear the ELR", ENOUGH, lambda s, _: ForAll([n], s.in_sync(n))),
            Change("leave the ISR", "in_sync", lambda s, t: ForAll([n], t.in_sync(n) == s.in_sync(n))),
            Change(export.INVARIANT, "fewer have failed", lambda s, _: ForAll([n], Not(s.failed(n)))),
        ],
    ),
    "comparison": Link(
        model="partition",
        bounds=[
            COMPARED,
            "--brokers 2 --epochs 3 --min-insync 1 --faults kills --with comparisons,stops --histories 1",
        ],
        larger_bounds=[
            "--brokers 2 --epochs 3 --min-insync 1 --faults kills --with comparisons,stops",
            f"{TWO_LOSSY} --epochs 4 --with comparisons --histories 2",
            f"{TWO_LOSSY} --epochs 3 --with late-reports,old-reports --histories 2",
            f"{COMPARED} --length 2 --histories 1",
            f"{COMPARED},restarts,fencing --histories 1",
            "--length 0 --epochs 3 --faults kills --with comparisons,reassignments --histories 1",
            "--epochs 3 --faults lossy --with comparisons --histories 1",
        ],
        known_bugs={
            f"compares-first-reports {COMPARED}": (COMPARE, "all former candidates have reported"),
            f"report-outlives-process {COMPARED}": (COMPARE, "the reports are from the present processes"),
            f"report-outlives-epoch {TWO_LOSSY} --length 0 --epochs 5 --with late-reports": (COMPARE, "all former candidates have reported"),
            f"shortest-log-wins {COMPARED}": (COMPARE, "this log is a prefix of the winner's"),
            f"eligible-is-no-former {COMPARED}": (COMPARE, "a former candidate has kept its log"),
        },
        beyond_assumptions={
            "--brokers 2 --epochs 3 --faults any --with comparisons": (COMPARE, "a former candidate has kept its log"),
            f"{TWO_LOSSY} --epochs 3 --with comparison-timeout": (COMPARE, "all former candidates have reported"),
        },
        changes=[
            Change(COMPARE, "a former candidate has kept its log", lambda s, _: ForAll([n], Not(s.lost(n)))),
            Change("report the log", "report", lambda s, t: ForAll([n, i, e], t.report(n, i, e) == s.report(n, i, e))),
            Change(export.INVARIANT, "only unclean replicas have lost records", lambda s, _: ForAll([n], Not(s.lost(n)))),
        ],
    ),
    "former-candidates": Link(
        model="partition",
        bounds=[
            f"{TWO_LOSSY} --with comparisons",
            "--length 0 --epochs 2 --faults kills --with comparisons",
            "--brokers 2 --length 0 --min-insync 1 --faults kills --with comparisons,reassignments",
        ],
        larger_bounds=[
            f"{TWO_LOSSY} --with comparisons,restarts,fencing",
            "--length 0 --min-insync 3 --faults kills --with comparisons",
            "--length 0 --epochs 3 --faults kills --with comparisons,reassignments",
            "--faults lossy --with comparisons --histories 1",
        ],
        known_bugs={
            f"election-forgets-former {COMPARED}": (CLEAR_BOTH, ENOUGH),
            f"eligible-is-no-former {COMPARED}": (CLEAR_BOTH, ENOUGH),
            f"lost-stays-in-elr {COMPARED}": ("", "eligible"),
        },
        beyond_assumptions={
            "--brokers 2 --faults any --with comparisons": ("lose records", "fewer than min.insync.replicas lose records"),
            f"{TWO_LOSSY} --with comparison-timeout": (CLEAR_BOTH, ENOUGH),
            f"{TWO_LOSSY} --with comparisons,small-reassignments": ("remove replicas", ENOUGH),
        },
        changes=[
            Change("lose records", "fewer than min.insync.replicas lose records", lambda _, t: ForAll([n], Not(t.lost(n)))),
            Change("register after an unclean shutdown", "former", lambda s, t: ForAll([n], t.former(n) == s.former(n))),
            Change(export.INVARIANT, "there are enough candidates", lambda s, _: ForAll([n], Not(s.former(n)))),
        ],
    ),
    "transaction": Link(
        bounds=["--producers 1 --late 0", "--producers 1 --late 1 --epochs 2", "--producers 1 --late 0 --epochs 4 --exhausted"],
        larger_bounds=["--producers 1 --late 1", "--producers 2 --late 0"],
        known_bugs={
            "epoch-stays --producers 1 --late 0": ("", "adds"),
            "begins-before-the-end --producers 1 --late 0": ("add a partition", "former transactions have all their markers"),
            "first-marker-is-enough --producers 1 --late 0 --without OpenIsKnown": ("add a partition", "former transactions have all their markers"),
        },
        changes=[
            Change("mark", "the outcome is decided", lambda s, _: ForAll([p], s.wrote(p, epoch))),
            Change("write", "wrote", lambda s, t: ForAll([p, e], t.wrote(p, e) == Or(s.wrote(p, e), e == epoch))),
        ],
        unused={"replace the coordinator": "the model commits each record at once, so that all its coordinators are one of the proof"},
    ),
}


def checks(name: str, protocol: Protocol, larger: bool) -> Iterator[Check]:
    link, formulas = LINKS[name], export.text(protocol)
    executions: Counter[str] = Counter()
    for flags in [*link.bounds, *(link.larger_bounds if larger else [])]:
        yield Check(f"the proof allows the steps of {flags}", partial(refusals, name, flags, formulas, executions))
    steps = export.Export(protocol).steps()
    for step, (rules, updates) in steps.items():
        count = executions[step]
        if step in link.unused:
            yield Check(f"'{step}' never occurs: {link.unused[step]}", lambda: ["it occurs"] if count else [])
            continue
        for what in [*([f"the updates of '{step}'"] if updates else []), *(describe((step, rule)) for rule in rules)]:
            yield Check(f"{count:,} evaluations of {what}", lambda: [] if count else ["the step never occurs"])
    for flags, broken in link.known_bugs.items():
        yield Check(f"--mutant {flags.split()[0]} breaks {describe(broken)}", partial(is_not_refused, name, f"--mutant {flags}", formulas, broken))
    for flags, broken in link.beyond_assumptions.items():
        yield Check(f"{flags} breaks {describe(broken)}", partial(is_not_refused, name, flags, formulas, broken))
    for change in link.changes:
        broken = (change.step if change.name in steps[change.step].rules else "", change.name)
        other = export.text(changed(protocol, change))
        yield Check(f"the model breaks {describe(broken)} after a change of the formula", partial(is_not_refused, name, link.bounds[0], other, broken))


def changed(protocol: Protocol, change: Change) -> Protocol:
    def steps(_: Protocol, s: State, t: State) -> Mapping[str, Step]:
        original = protocol.steps(s, t)
        rules, updates = original[change.step]
        if change.name in rules:
            rules = {**rules, change.name: And(rules[change.name], change.formula(s, t))}
        else:
            updates = {**updates, change.name: change.formula(s, t)}
        return {**original, change.step: Step(rules, updates)}

    def invariant(_: Protocol, s: State) -> Mapping[str, BoolRef]:
        parts = protocol.invariant(s)
        return {**parts, change.name: And(parts[change.name], change.formula(s, s))}

    return type("Changed", (type(protocol),), {"invariant": invariant} if change.step == export.INVARIANT else {"steps": steps})()


def refusals(name: str, flags: str, formulas: str, executions: Counter[str]) -> list[str]:
    report = search(name, flags, formulas)
    executions.update({step["name"]: step["executions"] for step in report["steps"]})
    if report["verdict"] == "linked":
        return []
    return [f"{report['counterexample']['why']} Steps: {'; '.join(report['counterexample']['steps'])}" if report["broken"] else report["verdict"]]


def is_not_refused(name: str, flags: str, formulas: str, expected: Broken) -> list[str]:
    report = search(name, flags, formulas)
    if not report["broken"]:
        return [f"the verdict is '{report['verdict']}'"]
    broken = (report["broken"]["step"], report["broken"]["rule"])
    return [] if broken == expected else [f"it breaks {describe(broken)}"]


def describe(broken: Broken) -> str:
    step, rule = broken
    if step == export.INVARIANT:
        return f"the invariant '{rule}'"
    return f"the rule '{rule}' of '{step}'" if step else f"the updates of '{rule}'"


def search(name: str, flags: str, formulas: str) -> dict[str, Any]:
    model = [LINKS[name].model, "--proof", name] if LINKS[name].model else [name]
    with tempfile.TemporaryDirectory() as directory:
        file = Path(directory) / f"{name}.txt"
        file.write_text(formulas)
        try:
            done = subprocess.run([CHECKER, "link", *model, *flags.split(), "--formulas", file, "--json"], capture_output=True, text=True, check=False)
        except OSError as error:
            raise SystemExit(f"cannot run {CHECKER}: {error}. Build it, or set KRAFTIG_CHECK") from error
    if done.returncode not in (0, 1):
        raise SystemExit(f"link {name} {flags} ended with status {done.returncode}: {done.stderr}")
    return json.loads(done.stdout.splitlines()[-1])
