"""A partition never loses a committed record, although all candidates restart and the controller has to compare their logs.

Extends partition.py: a candidate may lose any suffix of its log. It then is a former candidate: leaders still wait for it, but it is elected only
by a comparison. So `candidate` stands for the ISR, the ELR and the former candidates here.

Assumption: at each comparison, a former candidate has kept its log. partition_former_candidates.py proves when that holds.
"""
from collections.abc import Mapping, Sequence

from z3 import And, BoolRef, Const, Exists, ExprRef, ForAll, If, Implies, Not, Or

from .example import Example
from .partition import WRITE, Partition, e, end, epoch, f, former, g, h, i, j, n, node, of_epoch
from .protocol import Epoch, Node, Offset, State, Step, below, earlier, up_to

greatest = Const("greatest", Node)  # the replica with the greatest reported log

ADDED = {
    "unclean": (Node,),                 # it registered after an unclean shutdown, and has not been in the ISR since. Such a candidate is a former one
    "lost": (Node,),                    # it lost flushed records, and has not been in the ISR since. The controller cannot read this
    "reported": (Node, Epoch),          # the epoch of its last report
    "report": (Node, Offset, Epoch),    # the log in this report
    "restarted": (Node,),               # another process has replaced the sender of this report
}


class Comparison(Partition):
    relations = {**Partition.relations, **ADDED}
    other_examples = {("elect by comparison", "the greatest log is that of a former candidate"): {Node: 2, Epoch: 5, Offset: 1}}
    exports_invariant = True

    def definitions(self, s: State) -> Sequence[BoolRef]:
        """A former candidate can acknowledge less than before. A committed record remains possible nevertheless."""
        _, over = super().definitions(s)
        acknowledged = ForAll([n], Implies(And(s.candidate(e, n), s.left(n, e)), s.acknowledged(n, e, i, f)))
        return [ForAll([e, i, f], s.possible(e, i, f) == Or(s.committed(e, i, f), acknowledged)), over]

    def initial(self, s: State) -> Sequence[BoolRef]:
        return [*super().initial(s), *(self.is_empty(s, name) for name in ADDED)]

    def invariant(self, s: State) -> Mapping[str, BoolRef]:
        """The first three parts replace those of `Partition` with the same names. They exempt replicas that lost records."""
        in_epoch = And(s.candidate(e, n), Not(s.left(n, e)))
        possible_before = And(s.candidate(f, n), Not(s.left(n, f)), earlier(e, f), s.left(n, e), s.leader_log(e, i, g), s.possible(e, i, g))
        # The log of n has the record (i, g) of the leader of e, or is a prefix of the records before it.
        agrees = Implies(s.log(n, j, h), Or(s.log(n, i, g), And(s.leader_log(e, j, h), below(j, i))))
        return {
            **super().invariant(s),
            "candidates keep what they acknowledged": ForAll([n, e, i, g], Implies(
                And(in_epoch, s.acknowledged(n, e, i, g), Not(s.lost(n))), s.flushed(n, i, g))),
            "all candidates have acknowledged what is committed": ForAll([n, e, i, g], Implies(
                s.committed(e, i, g), And(s.leader_log(e, i, g), Implies(And(in_epoch, Not(s.lost(n))), s.acknowledged(n, e, i, g))))),
            "candidates have what is possible": ForAll([n, e, f, i, g], Implies(And(possible_before, Not(s.lost(n))), s.flushed(n, i, g))),
            "candidates are in the epoch of a commit": ForAll([n, e, i, g, f], Implies(
                And(s.committed(e, i, g), s.candidate(e, n), earlier(f, e)), s.left(n, f))),
            "candidates agree with what they acknowledged, and with what is committed": ForAll([n, e, i, g, j, h], Implies(
                And(in_epoch, Or(s.acknowledged(n, e, i, g), s.committed(e, i, g))), agrees)),
            "candidates agree with what is possible": ForAll([n, e, f, i, g, j, h], Implies(possible_before, agrees)),
            "only unclean replicas have lost records": ForAll([n], Implies(s.lost(n), s.unclean(n))),
            "unclean replicas do not lead": ForAll([n, e], Implies(And(s.leader(e, n), s.unclean(n)), s.left(n, e))),
            "replicas report in their epoch": ForAll([n, e, f], Implies(And(s.reported(n, f), earlier(e, f)), s.left(n, e))),
            "logs change only with a leader or a restart": ForAll([n, e, i, g], Implies(
                And(s.reported(n, e), Not(s.left(n, e)), Not(s.started(e)), Not(s.restarted(n))), s.report(n, i, g) == s.log(n, i, g))),
        }

    def steps(self, s: State, t: State) -> Mapping[str, Step]:
        steps = dict(super().steps(s, t))
        elect, loss = steps["elect"], steps.pop("lose flushed records")  # a registration includes the loss
        exists = {"the epoch exists": loss.rules["the epoch exists"]}

        def extended(name: str, rules: Mapping[str, BoolRef], changes: Mapping[str, BoolRef]) -> dict[str, Step]:
            return {name: Step({**steps[name].rules, **rules}, {**steps[name].changes, **changes})}

        def inserts(relation: str) -> dict[str, BoolRef]:
            return {relation: ForAll([n], t.relations[relation](n) == Or(s.relations[relation](n), n == node))}

        def removes(relation: str) -> dict[str, BoolRef]:
            return {relation: ForAll([n], t.relations[relation](n) == And(s.relations[relation](n), n != node))}

        def is_former(replica: ExprRef) -> BoolRef:
            return And(s.candidate(former, replica), s.unclean(replica))

        joins = removes("unclean") | removes("lost")
        loses = Exists([i, f], And(s.flushed(node, i, f), below(end, i)))
        compared = Or(And(is_former(n), Exists([e], s.reported(n, e))), n == greatest, n == node)
        is_not_greater = And(s.report(greatest, end, of_epoch), Or(earlier(f, of_epoch), And(f == of_epoch, up_to(i, end))))
        return {
            **steps,
            **extended("elect", {"the leader is no former candidate": Not(s.unclean(node))}, {}),
            **extended("add a candidate", {}, joins),
            **extended("crash", {}, inserts("restarted")),
            "register after an unclean shutdown": Step(exists | {
                "it leaves the epochs that it was elected for": ForAll([e], Implies(s.leader(e, node), earlier(e, epoch))),
            }, {
                **loss.changes, **inserts("unclean"), **inserts("restarted"),
                "lost": ForAll([n], t.lost(n) == Or(s.lost(n), And(n == node, loses))),
            }),
            "report the log": Step(exists, {
                "left": loss.changes["left"],
                "reported": ForAll([n, e], t.reported(n, e) == If(n == node, e == epoch, s.reported(n, e))),
                "report": ForAll([n, i, f], t.report(n, i, f) == If(n == node, s.log(n, i, f), s.report(n, i, f))),
                **removes("restarted"),
            }),
            "elect by comparison": Step({
                "the epoch is new": elect.rules["the epoch is new"],
                "the present epoch has no leader": ForAll([n], Not(s.leader(former, n))),
                "all former candidates have reported": ForAll([n], Implies(is_former(n), s.reported(n, former))),
                "the winner has reported in this epoch": s.reported(node, former),
                "the reports are from the present processes": ForAll([n], Implies(compared, Not(s.restarted(n)))),
                "the greatest log is that of a former candidate": is_former(greatest),
                "no former candidate reported a greater log": ForAll([n, i, f], Implies(And(is_former(n), s.report(n, i, f)), is_not_greater)),
                "this log is a prefix of the winner's": ForAll([i, f], Implies(s.report(greatest, i, f), s.report(node, i, f))),
                "the winner is a candidate": t.candidate(epoch, node),
                "no other replica becomes a candidate": ForAll([n], Implies(t.candidate(epoch, n), Or(s.candidate(former, n), n == node))),
                "a former candidate has kept its log": Exists([n], And(is_former(n), Not(s.lost(n)))),
            }, {
                **elect.changes, **joins,
                # A winner that loses a part of this log has lost records, even if it never acknowledged them.
                "flushed": ForAll([n, i, f], t.flushed(n, i, f) == If(n == node, s.log(n, i, f), s.flushed(n, i, f))),
            }),
        }


LEADERLESS, REGISTER, REPORT, COMPARE = "begin an epoch without a leader", "register after an unclean shutdown", "report the log", "elect by comparison"
THEOREM = "every later leader has every committed record"
ALONE = ["lead", "append", "fetch", "flush", "acknowledge"]
SIZES = {Node: 2, Epoch: 3, Offset: 2}
EXAMPLES = {
    "a committed record outlives the restart of all replicas": Example(SIZES, [
        *WRITE, "commit", LEADERLESS, REGISTER, REGISTER, REPORT, REPORT, COMPARE, "lead"]),
    "a leader counts the acknowledgement of a previous process": Example(SIZES, [*WRITE, REGISTER, "commit"]),
    "the winner restarts before it leads": Example({Node: 1, Epoch: 5, Offset: 1}, [
        LEADERLESS, REGISTER, REPORT, COMPARE, LEADERLESS, REGISTER, REPORT, COMPARE, "lead"]),
    "a restarted replica follows a leader and joins the ISR": Example(SIZES, [
        "lead", "append", REGISTER, "fetch", "crash", "add a candidate", "remove a candidate", "stop waiting for a replica", "wait for a replica",
        "elect", "enter a later epoch", "lead", "append", "fetch", "truncate"]),
    "the only complete log is not awaited": Example(
        SIZES, [*WRITE, "commit", LEADERLESS, REGISTER, REGISTER, REPORT, COMPARE, "lead"], without="all former candidates have reported", breaks=THEOREM),
    "the winner lost its records after its report": Example(
        SIZES, [*WRITE, "commit", LEADERLESS, REGISTER, REPORT, REPORT, REGISTER, COMPARE, "lead"],
        without="the reports are from the present processes", breaks=THEOREM),
    "a record of a later epoch replaces a committed one (Raft's figure 8)": Example({Node: 2, Epoch: 5, Offset: 1}, [
        "lead", "append", "fetch", "elect", "lead", "append", "fetch", "elect", "lead", "flush", "acknowledge", "commit",
        LEADERLESS, REGISTER, REPORT, REPORT, COMPARE, "lead"], without="the greatest log is that of a former candidate", breaks=THEOREM),
    "all former candidates lost the record": Example(
        SIZES, [*ALONE, "commit", LEADERLESS, REGISTER, REPORT, COMPARE, "lead"], without="a former candidate has kept its log", breaks=THEOREM),
}
