"""Z3, and formulas about a fixed number of nodes, epochs and offsets."""
from collections.abc import Iterable, Iterator, Mapping
from itertools import product

from z3 import (
    Z3_OP_UNINTERPRETED, And, BoolRef, Const, Context, Distinct, ExprRef, ModelRef, Or, Solver, SortRef, is_app, is_quantifier, main_ctx, sat, substitute,
    substitute_vars, unknown,
)

# Z3 counts its work. Unlike time, that does not depend on the machine.
FIRST_WORK = 1_000_000
ATTEMPTS = 40


class Undecided(Exception):
    """Z3 reached its limit. This shows nothing."""


def solve(formulas: Iterable[BoolRef]) -> ModelRef | None:
    """Returns a model of the formulas, or `None` if they contradict each other.

    Most formulas take some milliseconds, but with some seeds Z3 gets lost. So it starts again, with another seed and more work. Each attempt has a
    context of its own, because the numbering of earlier formulas would influence the search. The same formulas therefore always take the same attempts.
    """
    formulas = list(formulas)
    for attempt in range(ATTEMPTS):
        context = Context()
        solver = Solver(ctx=context)
        solver.set("random_seed", attempt)
        solver.set("rlimit", FIRST_WORK * 2 ** (attempt // 4))
        solver.add(*(formula.translate(context) for formula in formulas))
        found = solver.check()
        if found != unknown:
            return solver.model().translate(main_ctx()) if found == sat else None
    raise Undecided(f"undecided after {ATTEMPTS} attempts")


class Elements:
    """A fixed number of elements of each sort. "For all" is then a conjunction, and Z3 finds a model, or none, within a second."""

    def __init__(self, sizes: Mapping[SortRef, int]) -> None:
        self.of: dict[SortRef, list[ExprRef]] = {
            sort: [Const(f"{str(sort).lower()} {number}", sort) for number in range(1, size + 1)] for sort, size in sizes.items()}
        self.different: list[BoolRef] = [Distinct(*elements) for elements in self.of.values()]
        self.expanded: dict[int, tuple[ExprRef, ExprRef]] = {}

    def expand(self, formula: ExprRef) -> ExprRef:
        """Replaces quantifiers by the elements of their sorts."""
        if formula.get_id() not in self.expanded:
            quantifiers = [it for it in parts(formula) if is_quantifier(it)]
            expanded = substitute(formula, *((it, self.instances(it)) for it in quantifiers)) if quantifiers else formula
            self.expanded[formula.get_id()] = (formula, expanded)  # an id is valid as long as its formula exists
        return self.expanded[formula.get_id()][1]

    def instances(self, quantifier: ExprRef) -> BoolRef:
        sorts = [quantifier.var_sort(at) for at in reversed(range(quantifier.num_vars()))]
        instances = [self.expand(substitute_vars(quantifier.body(), *elements)) for elements in product(*(self.of[sort] for sort in sorts))]
        return And(*instances) if quantifier.is_forall() else Or(*instances)

    def constants(self, formula: ExprRef) -> dict[str, ExprRef]:
        """The constants of an expanded formula by name, except for the elements."""
        return {str(it): it for it in parts(formula) if is_constant(it) and not any(it.eq(element) for element in self.of[it.sort()])}

    def is_one(self, constant: ExprRef) -> BoolRef:
        return Or(*(constant == element for element in self.of[constant.sort()]))

    def example(self, formulas: Iterable[BoolRef]) -> ModelRef | None:
        """Returns a model with these elements."""
        formulas = [self.expand(formula) for formula in formulas]
        constants = {name: it for formula in formulas for name, it in self.constants(formula).items()}
        return solve([*formulas, *self.different, *map(self.is_one, constants.values())])


def is_constant(formula: ExprRef) -> bool:
    return bool(is_app(formula) and formula.num_args() == 0 and formula.decl().kind() == Z3_OP_UNINTERPRETED)


def parts(formula: ExprRef) -> Iterator[ExprRef]:
    """All different parts of a formula, except those within quantifiers."""
    seen, waiting = set(), [formula]
    while waiting:
        part = waiting.pop()
        if part.get_id() not in seen:
            seen.add(part.get_id())
            yield part
            waiting.extend([] if is_quantifier(part) else part.children())
