"""Proves that the initial state has a protocol's invariant, that each step keeps it, and that the theorems follow from it."""
import time
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from typing import NamedTuple

from z3 import BoolRef, Const, Exists, ForAll, Implies, Not, Or, substitute

from .fragment import chains, circle
from .protocol import Epoch, Lemma, Protocol, State, Step, earlier
from .solver import Elements, Undecided, solve


class Check(NamedTuple):
    name: str
    run: Callable[[], list[str]]  # returns what is wrong


def checks(protocol: Protocol) -> Iterator[Check]:
    """The proof."""
    prover = Prover(protocol)
    yield Check("the formulas are decidable", prover.undecidable)
    yield Check("the initial state has the invariant", prover.initial)
    for name in prover.steps:
        yield Check(f"'{name}' keeps the invariant", partial(prover.keeps_invariant, name))
    for name in protocol.theorems(prover.before):
        yield Check(name, partial(prover.follows, name))


def planted(protocol: Protocol) -> Iterator[Check]:
    """Without any rule of a step, an example must break the invariant, unless the protocol says that the proof does not need the rule."""
    prover = Prover(protocol)
    for name, step in prover.steps.items():
        for rule in step.rules:
            verb = "does not need" if (name, rule) in protocol.not_needed else "needs"
            yield Check(f"'{name}' {verb} the rule '{rule}'", partial(prover.needs, name, rule))


class Prover:
    def __init__(self, protocol: Protocol) -> None:
        self.protocol = protocol
        self.before, self.after = State(protocol.relations), State(protocol.relations, "_after")
        self.steps = protocol.steps(self.before, self.after)
        self.known = [*protocol.axioms, *protocol.invariant(self.before).values(), *protocol.definitions(self.before)]
        self.invariant_after, self.definitions_after = protocol.invariant(self.after), protocol.definitions(self.after)
        self.unchanged = {name: protocol.is_same(self.before, self.after, name) for name in protocol.relations if name not in protocol.defined}
        self.existentials = [part.complete() for part in protocol.existentials(self.before).values()]
        self.elements = Elements(protocol.example)

    def undecidable(self) -> list[str]:
        """Each goal is negated, and solved together with what is known."""
        steps = [formula for step in self.steps.values() for formula in (*step.rules.values(), *step.changes.values())]
        lemmas = [lemma for name in self.steps for lemma in self.protocol.lemmas(name, self.before, self.after)]
        given = [formula for lemma in lemmas for formula in (*lemma.given, ForAll(lemma.variables, lemma.statement))]
        known = chains([*self.known, *self.definitions_after, *steps, *given])
        goals = [*self.invariant_after.items(), *((lemma.name, lemma.statement) for lemma in lemmas)]
        found = [(name, circle(known | chains([Not(goal)]))) for name, goal in goals]
        return [f"'{name}' leads from {' to '.join(sorts)}" for name, sorts in found if sorts]

    def initial(self) -> list[str]:
        assumptions = [*self.protocol.axioms, *self.protocol.initial(self.before), *self.protocol.definitions(self.before)]
        return [*self.impossible(assumptions), *self.unproved(assumptions, self.protocol.invariant(self.before).items()),
                *self.unproved(assumptions, zip(self.protocol.existentials(self.before), self.existentials))]

    def keeps_invariant(self, name: str) -> list[str]:
        step = self.steps[name]
        assumptions = self.assumptions(step, step.rules.values())
        wrong = self.impossible([*assumptions, *self.existentials])
        for (part, former), (_, chosen, formula) in zip(
                self.protocol.existentials(self.before).items(), self.protocol.existentials(self.after).values()):
            wrong += self.unproved([*assumptions, former.formula], [(part, Exists(chosen, formula))])
        proved: dict[str, BoolRef] = {}
        for lemma in self.protocol.lemmas(name, self.before, self.after):
            known = assumptions if lemma.after else [*self.known, *step.rules.values()]
            wrong += self.unproved(*self.parts(lemma, [*known, *(proved[other] for other in lemma.uses)]))
            proved[lemma.name] = ForAll(lemma.variables, lemma.statement)
        return [*wrong, *self.unproved([*assumptions, *proved.values()], self.invariant_after.items())]

    def parts(self, lemma: Lemma, assumptions: list[BoolRef]) -> tuple[list[BoolRef], list[tuple[str, BoolRef]]]:
        """What is known, and what is to be proved, for a lemma."""
        given = [*assumptions, *lemma.given]
        if lemma.by_induction:
            epoch, *others = lemma.variables
            former = Const("former_epoch", Epoch)
            given.append(ForAll([former, *others], Implies(earlier(former, epoch), substitute(lemma.statement, (epoch, former)))))
        if not lemma.cases:
            return given, [(lemma.name, lemma.statement)]
        cases = [*lemma.cases, Not(Or(*lemma.cases))]
        return given, [(f"{lemma.name}, case {number}", Implies(case, lemma.statement)) for number, case in enumerate(cases, 1)]

    def follows(self, name: str) -> list[str]:
        """A theorem follows from the invariant and the theorems before it."""
        proved: list[BoolRef] = []
        for other, (variables, premise, conclusion) in self.protocol.theorems(self.before).items():
            theorem = ForAll(variables, Implies(premise, conclusion))
            if other == name:
                possible = self.impossible([*self.known, *self.existentials, Exists(variables, premise)])
                return [*possible, *self.unproved([*self.known, *proved], [(name, theorem)])]
            proved.append(theorem)
        raise KeyError(name)

    def needs(self, name: str, rule: str) -> list[str]:
        step = self.steps[name]
        assumptions = self.assumptions(step, [formula for other, formula in step.rules.items() if other != rule])
        if (name, rule) in self.protocol.not_needed:
            return [*self.unproved(assumptions, self.invariant_after.items())]
        sizes = self.protocol.other_examples.get((name, rule))
        elements = Elements(sizes) if sizes else self.elements
        example = elements.example([*assumptions, *self.existentials, Or(*map(Not, self.invariant_after.values()))])
        return ["no example needs it"] if example is None else []

    def assumptions(self, step: Step, rules: Iterable[BoolRef]) -> list[BoolRef]:
        unchanged = [formula for name, formula in self.unchanged.items() if name not in step.changes]
        return [*self.known, *self.definitions_after, *rules, *step.changes.values(), *unchanged]

    def impossible(self, assumptions: list[BoolRef]) -> list[str]:
        """Assumptions that contradict each other prove anything."""
        return ["there is no example"] if self.elements.example(assumptions) is None else []

    def unproved(self, assumptions: list[BoolRef], goals: Iterable[tuple[str, BoolRef]]) -> Iterator[str]:
        for name, goal in goals:
            try:
                if solve([*assumptions, Not(goal)]) is not None:
                    yield f"not proved: '{name}'"
            except Undecided as error:
                yield f"{error}: '{name}'"


def run(name: str, checks: Iterable[Check]) -> tuple[int, int]:
    """Prints a line for each check. Returns how many passed and failed."""
    passed = failed = 0
    for check in checks:
        started = time.monotonic()
        try:
            wrong = check.run()
        except Undecided as error:
            wrong = [str(error)]
        passed, failed = passed + (not wrong), failed + bool(wrong)
        print(f"{'FAILED' if wrong else 'ok':7} {time.monotonic() - started:5.1f} s  {name}: {check.name}{''.join(f'; {it}' for it in wrong)}", flush=True)
    return passed, failed
