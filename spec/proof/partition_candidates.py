"""The controller never has to elect the last known leader, which may lack records, while fewer than `min.insync.replicas` replicas have failed.

Proved for any `min.insync.replicas`, as long as the partition has that many replicas, and eligible leader replicas (ELR, KIP-966) are enabled.
"""
from collections.abc import Mapping, Sequence

from z3 import And, BoolRef, BoolSort, BoolVal, Const, Consts, DeclareSort, Exists, ForAll, Function, Implies, Not, Or

from .example import Example
from .protocol import Node, Protocol, State, Step, Theorem

Enough = DeclareSort("Enough")  # the sets of `min.insync.replicas` replicas
is_in = Function("is_in", Node, Enough, BoolSort())
n = Const("n", Node)
q, r = Consts("q r", Enough)


class Candidates(Protocol):
    axioms = [ForAll([q], Exists([n], is_in(n, q)))]
    example = {Node: 3, Enough: 2}
    exports_invariant = True
    relations = {
        "in_sync": (Node,),   # the ISR
        "eligible": (Node,),  # the ELR
        "failed": (Node,),    # the replica was killed or lost power, and has not been in the ISR since
    }

    def initial(self, s: State) -> Sequence[BoolRef]:
        return [Exists([q], ForAll([n], Implies(is_in(n, q), s.in_sync(n)))), self.is_empty(s, "eligible"), self.is_empty(s, "failed")]

    def invariant(self, s: State) -> Mapping[str, BoolRef]:
        return {
            "fewer have failed": ForAll([q], Exists([n], And(is_in(n, q), Not(s.failed(n))))),
            "the others are candidates": Exists([q], ForAll([n], Implies(is_in(n, q), Or(s.in_sync(n), s.eligible(n), s.failed(n))))),
        }

    def steps(self, s: State, t: State) -> Mapping[str, Step]:
        node = Const("node", Node)
        enough = Const("enough", Enough)
        leaves = ForAll([n], t.in_sync(n) == And(s.in_sync(n), n != node))
        leaves_elr = ForAll([n], t.eligible(n) == And(s.eligible(n), n != node))
        return {
            "leave the ISR": Step({}, {
                "in_sync": leaves,
                "eligible": ForAll([n], t.eligible(n) == Or(s.eligible(n), And(n == node, s.in_sync(n)))),
            }),
            "clear the ELR": Step({"enough replicas are in sync": ForAll([n], Implies(is_in(n, enough), s.in_sync(n)))}, {
                "eligible": self.is_empty(t, "eligible"),
            }),
            "join the ISR": Step({}, {
                "in_sync": ForAll([n], t.in_sync(n) == Or(s.in_sync(n), n == node)),
                "eligible": leaves_elr,
                "failed": ForAll([n], t.failed(n) == And(s.failed(n), n != node)),
            }),
            "elect from the ELR": Step({"the ISR is empty": self.is_empty(s, "in_sync")}, {
                "in_sync": ForAll([n], t.in_sync(n) == (n == node)),
                "eligible": leaves_elr,
            }),
            "fail": Step({"fewer than min.insync.replicas fail": ForAll([q], Exists([n], And(is_in(n, q), Not(t.failed(n)))))}, {
                "in_sync": leaves,
                "eligible": leaves_elr,
                "failed": ForAll([n], t.failed(n) == Or(s.failed(n), n == node)),
            }),
            "remove replicas": Step({"enough replicas are in sync": ForAll([n], Implies(is_in(n, enough), t.in_sync(n)))}, {
                "in_sync": ForAll([n], Implies(t.in_sync(n), s.in_sync(n))),
                "eligible": self.is_empty(t, "eligible"),
                "failed": ForAll([n], Implies(t.failed(n), s.failed(n))),
            }),
        }

    def theorems(self, s: State) -> Mapping[str, Theorem]:
        return {"the ISR or the ELR has a member": Theorem([q], BoolVal(True), Exists([n], Or(s.in_sync(n), s.eligible(n))))}


EXAMPLES = {
    "the ELR replaces an empty ISR": Example({Node: 3, Enough: 3}, [
        "leave the ISR", "clear the ELR", "fail", "join the ISR", "leave the ISR", "leave the ISR", "elect from the ELR"]),
    "replicas are removed": Example({Node: 3, Enough: 3}, ["leave the ISR", "remove replicas"]),
}
