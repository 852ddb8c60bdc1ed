"""How a proof describes a protocol: relations, steps with their rules, and an invariant.

After a change of relations or steps, run `spec/prove --export`: the model checker evaluates these formulas, too.

Formulas must stay in EPR, a fragment of logic that Z3 decides: functions, and "for every x there is a y", may lead from epochs and offsets
to sets of nodes, and from there to nodes, but never back. Outside of it, Z3 may not terminate instead of finding a counterexample.
"""
from collections.abc import Callable, Mapping, Sequence
from typing import NamedTuple

from z3 import And, BoolRef, BoolSort, Const, Consts, DeclareSort, Exists, ExprRef, ForAll, Function, Implies, Not, Or, SortRef, substitute

Node, Epoch, Offset = DeclareSort("Node"), DeclareSort("Epoch"), DeclareSort("Offset")
earlier = Function("earlier", Epoch, Epoch, BoolSort())
below = Function("below", Offset, Offset, BoolSort())

Relation = Callable[..., BoolRef]


def total_order(less: Relation, sort: SortRef) -> list[BoolRef]:
    a, b, c = Consts("a b c", sort)
    return [ForAll([a], Not(less(a, a))), ForAll([a, b, c], Implies(And(less(a, b), less(b, c)), less(a, c))),
            ForAll([a, b], Or(less(a, b), less(b, a), a == b))]


ORDERS = [*total_order(earlier, Epoch), *total_order(below, Offset)]


def up_to(a: ExprRef, b: ExprRef) -> BoolRef:
    return Or(below(a, b), a == b)


class State:
    """The relations as functions: `state.vote(node, epoch, candidate)` is true if the node voted for this candidate."""

    def __init__(self, relations: Mapping[str, Sequence[SortRef]], suffix: str = "") -> None:
        self.relations: dict[str, Relation] = {name: Function(name + suffix, *sorts, BoolSort()) for name, sorts in relations.items()}

    def __getattr__(self, name: str) -> Relation:
        return self.relations[name]


class Step(NamedTuple):
    rules: Mapping[str, BoolRef]  # the conditions of the step, by name
    changes: Mapping[str, BoolRef]  # the relations that it changes, each with its new content


class Theorem(NamedTuple):
    variables: Sequence[ExprRef]
    premise: BoolRef
    conclusion: BoolRef


class Existential(NamedTuple):
    """A part of the invariant that says "there is a y", where this would leave the fragment. It is proved like the others, but only lemmas use it,
    each for given values."""
    variables: Sequence[ExprRef]
    chosen: Sequence[ExprRef]
    formula: BoolRef

    def of(self, values: Sequence[ExprRef], chosen: Sequence[ExprRef]) -> BoolRef:
        return substitute(self.formula, *zip([*self.variables, *self.chosen], [*values, *chosen]))

    def complete(self) -> BoolRef:
        return ForAll(self.variables, Exists(self.chosen, self.formula))


class Lemma(NamedTuple):
    """An intermediate result on the way to the invariant after a step."""
    name: str
    variables: Sequence[ExprRef]
    statement: BoolRef
    after: bool = False  # whether it is about the state after the step
    uses: Sequence[str] = ()  # earlier lemmas
    given: Sequence[BoolRef] = ()  # instances of existentials, and the first epochs with a property
    cases: Sequence[BoolRef] = ()  # to be proved one by one; it is also proved that there are no others
    by_induction: bool = False  # the first variable is an epoch, and the statement may be used for earlier ones


def first_epoch_with(first: ExprRef, holds: Callable[[ExprRef], BoolRef]) -> BoolRef:
    """If something holds for any epoch, there is a first one. This is true because epochs are numbers."""
    any_epoch = Const("any_epoch", Epoch)
    return Or(ForAll([any_epoch], Not(holds(any_epoch))), And(holds(first), ForAll([any_epoch], Implies(holds(any_epoch), Not(earlier(any_epoch, first))))))


class Protocol:
    """A proof consists of the parts below. Each state is given as `s`, and the state after a step as `t`."""

    relations: Mapping[str, Sequence[SortRef]]
    defined: Sequence[str] = ()  # relations that `definitions` derives from the others
    axioms: Sequence[BoolRef] = ORDERS
    example: Mapping[SortRef, int] = {Node: 3, Epoch: 3, Offset: 2}  # the number of values in examples, which show that steps are possible
    other_examples: Mapping[tuple[str, str], Mapping[SortRef, int]] = {}  # (step, rule): the sizes of the example that needs this rule
    not_needed: Mapping[tuple[str, str], str] = {}  # (step, rule): why the invariant holds without this rule
    exports_invariant = False  # whether `kraftig-check link` also evaluates the invariant

    def definitions(self, s: State) -> Sequence[BoolRef]:
        return []

    def initial(self, s: State) -> Sequence[BoolRef]:
        """All relations are empty, unless a protocol overrides this."""
        return [self.is_empty(s, name) for name in self.relations if name not in self.defined]

    def invariant(self, s: State) -> Mapping[str, BoolRef]:
        """The parts of the invariant by name."""
        raise NotImplementedError

    def existentials(self, s: State) -> Mapping[str, Existential]:
        return {}

    def steps(self, s: State, t: State) -> Mapping[str, Step]:
        raise NotImplementedError

    def lemmas(self, step: str, s: State, t: State) -> Sequence[Lemma]:
        return []

    def theorems(self, s: State) -> Mapping[str, Theorem]:
        """What follows from the invariant."""
        raise NotImplementedError

    def arguments(self, relation: str) -> list[ExprRef]:
        return [Const(f"argument{at}", sort) for at, sort in enumerate(self.relations[relation])]

    def is_empty(self, s: State, relation: str) -> BoolRef:
        arguments = self.arguments(relation)
        return ForAll(arguments, Not(s.relations[relation](*arguments)))

    def is_same(self, s: State, t: State, relation: str) -> BoolRef:
        arguments = self.arguments(relation)
        return ForAll(arguments, t.relations[relation](*arguments) == s.relations[relation](*arguments))
