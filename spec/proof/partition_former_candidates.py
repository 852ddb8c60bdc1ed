"""A member of the ISR, of the ELR or of the former candidates has kept its log, while fewer than `min.insync.replicas` replicas have lost records.

Other replicas may be killed any number of times. This is the assumption of partition_comparison.py. Proved for any `min.insync.replicas`, if the
first ISR has that many members, and eligible leader replicas are enabled.
"""
from collections.abc import Mapping, Sequence

from z3 import And, BoolRef, BoolVal, Const, Exists, ForAll, Implies, Not, Or

from .example import Example
from .partition_candidates import Candidates, Enough, is_in, n, q
from .protocol import Node, Protocol, State, Step, Theorem


def is_candidate(s: State) -> BoolRef:
    return Or(s.in_sync(n), s.eligible(n), s.former(n))


def fewer_have_lost(s: State) -> BoolRef:
    return ForAll([q], Exists([n], And(is_in(n, q), Not(s.lost(n)))))


class FormerCandidates(Protocol):
    axioms = Candidates.axioms
    example = Candidates.example
    exports_invariant = True
    relations = {
        "in_sync": (Node,),   # the ISR
        "eligible": (Node,),  # the ELR
        "former": (Node,),    # the former candidates
        "lost": (Node,),      # the replica lost records, and has not joined the ISR since
    }

    def initial(self, s: State) -> Sequence[BoolRef]:
        return [Exists([q], ForAll([n], Implies(is_in(n, q), s.in_sync(n)))), *(self.is_empty(s, name) for name in ("eligible", "former", "lost"))]

    def invariant(self, s: State) -> Mapping[str, BoolRef]:
        return {
            "fewer have lost records": fewer_have_lost(s),
            "there are enough candidates": Exists([q], ForAll([n], Implies(is_in(n, q), is_candidate(s)))),
        }

    def steps(self, s: State, t: State) -> Mapping[str, Step]:
        node = Const("node", Node)
        enough = Const("enough", Enough)

        def removes(*relations: str) -> dict[str, BoolRef]:
            return {name: ForAll([n], t.relations[name](n) == And(s.relations[name](n), n != node)) for name in relations}

        enough_in_sync = {"enough replicas are in sync": ForAll([n], Implies(is_in(n, enough), t.in_sync(n)))}
        cleared = {"eligible": self.is_empty(t, "eligible"), "former": self.is_empty(t, "former")}
        return {
            "leave the ISR": Step({}, {
                **removes("in_sync"), "eligible": ForAll([n], t.eligible(n) == Or(s.eligible(n), And(n == node, s.in_sync(n)))),
            }),
            "join the ISR, or be elected": Step({}, {
                **removes("eligible", "former", "lost"), "in_sync": ForAll([n], t.in_sync(n) == Or(s.in_sync(n), n == node)),
            }),
            "lose records": Step({"fewer than min.insync.replicas lose records": fewer_have_lost(t)}, {
                "lost": ForAll([n], t.lost(n) == Or(s.lost(n), n == node)),
            }),
            "register after an unclean shutdown": Step({}, {
                **removes("in_sync", "eligible"), "former": ForAll([n], t.former(n) == Or(s.former(n), And(n == node, is_candidate(s)))),
            }),
            "clear the ELR and the former candidates": Step(enough_in_sync, cleared),
            "remove replicas": Step(enough_in_sync, {
                **cleared, "in_sync": ForAll([n], Implies(t.in_sync(n), s.in_sync(n))), "lost": ForAll([n], Implies(t.lost(n), s.lost(n))),
            }),
        }

    def theorems(self, s: State) -> Mapping[str, Theorem]:
        return {
            "a candidate or a former candidate has kept its log": Theorem([q], BoolVal(True), Exists([n], And(is_candidate(s), Not(s.lost(n))))),
            "at each comparison, a former candidate has kept its log": Theorem(
                [q], And(self.is_empty(s, "in_sync"), self.is_empty(s, "eligible")), Exists([n], And(s.former(n), Not(s.lost(n))))),
        }


REGISTER, JOIN = "register after an unclean shutdown", "join the ISR, or be elected"
SIZES = {Node: 3, Enough: 3}
EXAMPLES = {
    "all replicas restart, and one lost records": Example(SIZES, [
        "leave the ISR", "lose records", REGISTER, REGISTER, REGISTER, JOIN, JOIN, "clear the ELR and the former candidates"]),
    "replicas are removed": Example(SIZES, [REGISTER, "remove replicas"]),
    "the former candidates are cleared too early": Example(
        SIZES, [REGISTER, "clear the ELR and the former candidates", "lose records"],
        without="enough replicas are in sync", breaks="a candidate or a former candidate has kept its log"),
}
