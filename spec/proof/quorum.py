"""The metadata quorum never loses a committed record, while its voters change.

A node of the proof is a voter with its disk. A node that returns with an empty disk is therefore another one.
"""
from collections.abc import Mapping, Sequence

from z3 import And, BoolRef, BoolSort, Const, Consts, DeclareSort, Exists, ExprRef, ForAll, Function, If, Implies, Not, Or

from .example import Example
from .protocol import ORDERS, Epoch, Existential, Lemma, Node, Offset, Protocol, State, Step, Theorem, below, earlier, first_epoch_with, up_to

Voters, Majority = DeclareSort("Voters"), DeclareSort("Majority")
in_majority = Function("in_majority", Node, Majority, BoolSort())
majority_of = Function("majority_of", Majority, Voters, BoolSort())
near = Function("near", Voters, Voters, BoolSort())  # the sets of voters differ by at most one node
n, m, x, y = Consts("n m x y", Node)
q, r = Consts("q r", Majority)
u, v, w = Consts("u v w", Voters)
e, f, g, h = Consts("e f g h", Epoch)
i, j, k = Consts("i j k", Offset)


def by_majority(of: ExprRef, holds: BoolRef) -> BoolRef:
    """For a majority of these voters, something holds for each node `n`."""
    return Exists([q], And(majority_of(q, of), ForAll([n], Implies(in_majority(n, q), holds))))


class Quorum(Protocol):
    axioms = [
        *ORDERS,
        ForAll([v], And(near(v, v), Exists([q], majority_of(q, v)))),
        ForAll([v, w], near(v, w) == near(w, v)),
        ForAll([q, r, v, w], Implies(And(majority_of(q, v), majority_of(r, w), near(v, w)), Exists([n], And(in_majority(n, q), in_majority(n, r))))),
    ]
    relations = {
        "left": (Node, Epoch),                      # the node is in a later epoch
        "log": (Node, Offset, Epoch),               # its log has a record of this epoch at this offset
        "flushed": (Node, Offset),                  # its log is flushed up to this offset
        "vote": (Node, Epoch, Node),                # the node voted for the other one; a candidate votes for itself
        "voted": (Node, Epoch),                     # the node voted in this epoch
        "elected": (Epoch,),
        "leader_log": (Epoch, Offset, Epoch),       # all records that the leader of the epoch had
        "last_before": (Epoch, Offset, Epoch),      # the last record that it had when it was elected
        "first": (Epoch, Offset),                   # its first own record
        "voters_at": (Offset, Epoch, Voters),       # the voters of a log that ends with this record
        "elected_by": (Epoch, Voters),              # the voters when the leader was elected
        "current": (Epoch, Voters),                 # the voters that the leader uses
        "used": (Epoch, Voters),                    # the voters that it uses or has used
        "followed_by": (Epoch, Voters, Voters),     # it used the first ones before the second ones
        "replaced": (Epoch, Voters, Offset),        # it replaced these voters by the record at this offset
        "active": (Node, Epoch),                    # the node has acknowledged a record of this epoch to its leader
        "acknowledged": (Node, Epoch, Offset),      # it has acknowledged this one
        "has_later": (Node, Epoch, Voters),         # it has acknowledged the record that replaced these voters
        "committed": (Epoch, Offset),
        "dead": (Epoch, Offset),                    # this record can never be committed
        "blocked": (Epoch,),                        # no new record of this epoch can ever be committed
        "ignored": (Epoch,),                        # no record of this epoch can ever be committed
    }
    defined = ("dead", "blocked", "ignored")
    example = {Node: 3, Epoch: 3, Offset: 3, Voters: 2, Majority: 2}
    other_examples = {("change the voters", "the last change is committed"): {Node: 2, Epoch: 2, Offset: 3, Voters: 3, Majority: 2}}
    not_needed = {("vote", "the voter is not in a later epoch"): "its log, which is compared, has everything that it acknowledged in later epochs"}

    def definitions(self, s: State) -> Sequence[BoolRef]:
        """A majority that left an epoch stops it."""
        stays = And(s.left(n, e), Not(s.has_later(n, e, v)))
        return [
            ForAll([e], s.ignored(e) == Exists([v, w], And(s.elected_by(e, v), near(v, w), by_majority(w, And(s.left(n, e), Not(s.active(n, e))))))),
            ForAll([e], s.blocked(e) == Or(s.ignored(e), Exists([v], And(s.used(e, v), by_majority(v, stays))))),
            ForAll([e, i], s.dead(e, i) == Or(s.ignored(e), Exists([v], And(s.used(e, v), by_majority(v, And(stays, Not(s.acknowledged(n, e, i)))))))),
        ]

    def initial(self, s: State) -> Sequence[BoolRef]:
        """All nodes have one record, which names the first voters. The following epochs have no leader yet."""
        first, start, voters = Const("first_epoch", Epoch), Const("start", Offset), Const("first_voters", Voters)
        is_first, is_start, is_voters = e == first, i == start, v == voters
        given = {
            "elected": ForAll([e], s.elected(e) == is_first),
            "log": ForAll([n, i, e], s.log(n, i, e) == And(is_start, is_first)),
            "flushed": ForAll([n, i], s.flushed(n, i) == is_start),
            "leader_log": ForAll([e, i, f], s.leader_log(e, i, f) == And(is_first, is_start, f == first)),
            "first": ForAll([e, i], s.first(e, i) == And(is_first, is_start)),
            "voters_at": ForAll([i, e, v], s.voters_at(i, e, v) == And(is_start, is_first, is_voters)),
            **{name: ForAll([e, v], s.relations[name](e, v) == And(is_first, is_voters)) for name in ("elected_by", "current", "used")},
            "active": ForAll([n, e], s.active(n, e) == is_first),
            "acknowledged": ForAll([n, e, i], s.acknowledged(n, e, i) == And(is_first, is_start)),
            "committed": ForAll([e, i], s.committed(e, i) == And(is_first, is_start)),
        }
        others = [self.is_empty(s, name) for name in self.relations if name not in given and name not in self.defined]
        return [ForAll([e], Not(earlier(e, first))), *given.values(), *others]

    def invariant(self, s: State) -> Mapping[str, BoolRef]:
        def is_undecided(candidate: ExprRef, epoch: ExprRef) -> BoolRef:
            return And(Not(s.left(candidate, epoch)), Not(s.elected(epoch)))

        def in_each_majority(of: ExprRef, holds: BoolRef) -> BoolRef:
            return Implies(majority_of(r, of), Exists([n], And(in_majority(n, r), holds)))

        return {
            # elections
            "epochs are left in order": ForAll([n, e, f], Implies(And(s.left(n, e), earlier(f, e)), s.left(n, f))),
            "one vote per epoch": ForAll([n, e, x, y], Implies(And(s.vote(n, e, x), s.vote(n, e, y)), x == y)),
            "votes are for candidates": ForAll([n, e, x], Implies(s.vote(n, e, x), s.vote(x, e, x))),
            "voters left earlier epochs": ForAll([n, e, x, f], And(
                Implies(s.vote(n, e, x), s.voted(n, e)), Implies(And(s.voted(n, e), earlier(f, e)), s.left(n, f)))),
            "a majority elected each leader": ForAll([e, v], Implies(s.elected_by(e, v), Or(
                ForAll([f], Not(earlier(f, e))), by_majority(v, s.voted(n, e))))),
            "candidates with votes have a flushed log": ForAll([n, m, f, i, e], Implies(
                And(s.vote(n, f, m), n != m, is_undecided(m, f), s.log(m, i, e)), s.flushed(m, i))),
            "votes go to complete logs": ForAll([n, m, e, f, i], Implies(
                And(s.vote(n, f, m), is_undecided(m, f), s.acknowledged(n, e, i), earlier(e, f)), Or(s.log(m, i, e), s.dead(e, i)))),
            # logs
            "records are appended by elected leaders": ForAll([e, i, f], Implies(
                s.leader_log(e, i, f), And(s.elected(e), s.elected(f), Not(earlier(e, f)), s.leader_log(f, i, f)))),
            "leaders' logs match": ForAll([e, i, f, j, g], Implies(
                And(s.leader_log(e, i, f), up_to(j, i)), s.leader_log(e, j, g) == s.leader_log(f, j, g))),
            "a log has one record at an offset": ForAll([e, i, f, g], Implies(And(s.leader_log(e, i, f), s.leader_log(e, i, g)), f == g)),
            "epochs grow along a log": ForAll([e, i, f, j, g], Implies(
                And(s.leader_log(e, i, f), s.leader_log(e, j, g), up_to(i, j)), Not(earlier(g, f)))),
            "logs have records of leaders": ForAll([n, i, f], Implies(s.log(n, i, f), s.leader_log(f, i, f))),
            "logs match": ForAll([n, i, f, j, g], Implies(And(s.log(n, i, f), up_to(j, i)), s.log(n, j, g) == s.leader_log(f, j, g))),
            "logs have no records of later epochs": ForAll([n, i, f, g], Implies(And(s.log(n, i, f), earlier(g, f)), s.left(n, g))),
            "leaders begin with an own record": ForAll([e], Implies(s.elected(e), Exists([i], s.first(e, i)))),
            "it is their first": ForAll([e, i, j], Implies(s.first(e, i), And(s.leader_log(e, i, e), Implies(s.leader_log(e, j, e), up_to(i, j))))),
            "it follows the records of earlier epochs": ForAll([e, i, f, j, g], Implies(
                s.last_before(e, i, f), And(earlier(f, e), s.leader_log(e, i, f), Implies(And(s.leader_log(e, j, g), g != e), up_to(j, i))))),
            # acknowledgements
            "acknowledged records exist": ForAll([n, e, i], Implies(s.acknowledged(n, e, i), And(s.leader_log(e, i, e), s.active(n, e)))),
            "they are acknowledged in order": ForAll([n, e, i, j], Implies(
                And(s.acknowledged(n, e, i), s.leader_log(e, j, e), up_to(j, i)), s.acknowledged(n, e, j))),
            "active nodes acknowledged the first record": ForAll([n, e, i], Implies(And(s.active(n, e), s.first(e, i)), s.acknowledged(n, e, i))),
            "active nodes left earlier epochs": ForAll([n, e, f], Implies(s.active(n, e), And(s.elected(e), Implies(earlier(f, e), s.left(n, f))))),
            "acknowledged records stay": ForAll([n, e, i], Implies(
                s.acknowledged(n, e, i), Or(And(s.log(n, i, e), s.flushed(n, i)), s.dead(e, i)))),
            # changes of voters
            "leaders have voters": ForAll([e], Implies(s.elected(e), And(Exists([v], s.elected_by(e, v)), Exists([v], s.current(e, v))))),
            "leaders use voters": ForAll([e, v], And(
                Implies(s.used(e, v), s.elected(e)), Implies(Or(s.elected_by(e, v), s.current(e, v)), s.used(e, v)))),
            "leaders were elected by the voters in their log": ForAll([e, i, f, v, w], And(
                Implies(And(s.elected_by(e, v), s.elected_by(e, w)), v == w), Implies(And(s.last_before(e, i, f), s.elected_by(e, v)), s.voters_at(i, f, v)))),
            "a record has one set of voters": ForAll([i, f, v, w], Implies(
                s.voters_at(i, f, v), And(s.leader_log(f, i, f), s.used(f, v), Implies(s.voters_at(i, f, w), v == w)))),
            "voters follow each other": ForAll([e, v, w, u], And(
                Implies(s.followed_by(e, v, w), And(s.used(e, v), s.used(e, w), Not(s.followed_by(e, w, v)))),
                Implies(And(s.used(e, v), s.used(e, w)), Or(v == w, s.followed_by(e, v, w), s.followed_by(e, w, v))),
                Implies(And(s.followed_by(e, v, w), s.followed_by(e, w, u)), s.followed_by(e, v, u)))),
            "the current voters are the last": ForAll([e, v, w], Implies(And(s.current(e, v), s.used(e, w)), Or(v == w, s.followed_by(e, w, v)))),
            "a record replaces voters": ForAll([e, v, k, i, w], Implies(s.replaced(e, v, k), And(
                s.leader_log(e, k, e), s.used(e, v), Not(s.current(e, v)), Implies(s.voters_at(i, e, w), up_to(k, i) == s.followed_by(e, v, w))))),
            "nodes that acknowledged it have later voters": ForAll([n, e, v, k], And(
                Implies(s.has_later(n, e, v), And(s.used(e, v), Not(s.current(e, v)))),
                Implies(s.replaced(e, v, k), s.has_later(n, e, v) == s.acknowledged(n, e, k)))),
            "a change is committed before the next one": ForAll([e, v, w, k], Implies(
                And(s.replaced(e, v, k), s.followed_by(e, v, w)), Or(near(v, w), s.committed(e, k)))),
            "then each majority has later voters": ForAll([e, v, w, r], Implies(
                s.followed_by(e, v, w), Or(near(v, w), in_each_majority(v, s.has_later(n, e, v))))),
            "leaders commit a record before they change voters": ForAll([e, v, w, i], Implies(
                And(s.elected_by(e, v), s.used(e, w), v != w, s.first(e, i)), s.committed(e, i))),
            # commits
            "records are committed in order": ForAll([e, i, j], Implies(
                s.committed(e, i), And(s.leader_log(e, i, e), Implies(And(s.leader_log(e, j, e), up_to(j, i)), s.committed(e, j))))),
            "each majority has what is committed": ForAll([e, i, v, r], Implies(
                And(s.committed(e, i), s.used(e, v)), in_each_majority(v, Or(s.acknowledged(n, e, i), s.has_later(n, e, v))))),
            "each majority near the first voters was active": ForAll([e, i, v, w, r], Implies(
                And(s.committed(e, i), s.elected_by(e, v), near(v, w)), in_each_majority(w, s.active(n, e)))),
            # later leaders
            "leaders that ignore each other have near voters": ForAll([e, f, v, w, i, g], Implies(
                And(s.elected_by(e, v), s.elected_by(f, w), s.last_before(f, i, g), earlier(g, e), earlier(e, f)), near(v, w))),
            "a later leader blocks earlier epochs": ForAll([e, f], Implies(And(s.elected(e), s.elected(f), earlier(e, f)), s.blocked(e))),
            "later leaders have all records that are not dead": ForAll([e, f, i], Implies(
                And(s.elected(f), earlier(e, f), s.leader_log(e, i, e)), Or(s.leader_log(f, i, e), s.dead(e, i)))),
        }

    def existentials(self, s: State) -> Mapping[str, Existential]:
        return {
            "former voters were replaced by a record": Existential([e, v], [k], Implies(s.used(e, v), Or(s.current(e, v), s.replaced(e, v, k)))),
            "leaders had a log": Existential([e], [i, f], Implies(s.elected(e), Or(ForAll([g], Not(earlier(g, e))), s.last_before(e, i, f)))),
        }

    def steps(self, s: State, t: State) -> Mapping[str, Step]:
        node, other = Consts("node other", Node)
        majority = Const("majority", Majority)
        voters, former_voters = Consts("voters former_voters", Voters)
        epoch, former, own_epoch, other_epoch = Consts("epoch former own_epoch other_epoch", Epoch)
        end, own_end, other_end = Consts("end own_end other_end", Offset)

        def enters(who: ExprRef) -> BoolRef:
            return ForAll([n, e], t.left(n, e) == Or(s.left(n, e), And(n == who, earlier(e, epoch))))

        def is_last(who: ExprRef, offset: ExprRef, of_epoch: ExprRef) -> BoolRef:
            return And(s.log(who, offset, of_epoch), ForAll([i, f], Implies(s.log(who, i, f), up_to(i, offset))))

        def keeps(offset: ExprRef) -> dict[str, BoolRef]:
            return {"log": ForAll([n, i, f], t.log(n, i, f) == And(s.log(n, i, f), Or(n != node, up_to(i, offset)))),
                    "flushed": ForAll([n, i], t.flushed(n, i) == And(s.flushed(n, i), Or(n != node, up_to(i, offset))))}

        def adds(name: str, *values: ExprRef) -> dict[str, BoolRef]:
            """The relation holds for these values, too."""
            arguments = self.arguments(name)
            is_new = And(*(argument == value for argument, value in zip(arguments, values)))
            return {name: ForAll(arguments, t.relations[name](*arguments) == Or(s.relations[name](*arguments), is_new))}

        is_over = Or(s.left(other, epoch), s.elected(epoch))  # a request that arrives late
        candidate_is_up_to_date = Or(ForAll([i, f], Not(s.log(node, i, f))), And(
            is_last(node, own_end, own_epoch), is_last(other, other_end, other_epoch),
            Or(earlier(own_epoch, other_epoch), And(own_epoch == other_epoch, up_to(own_end, other_end)))))
        in_epoch = {"the follower is not in a later epoch": Not(s.left(node, epoch))}
        is_next = {"the offset is after the leader's last": ForAll([i, f], Implies(s.leader_log(epoch, i, f), below(i, end)))}
        appends = adds("leader_log", epoch, end, epoch) | adds("voters_at", end, epoch, voters)
        return {
            "enter an epoch": Step({}, {"left": enters(node)}),
            "campaign": Step({
                "the epoch is new to the candidate": And(earlier(former, epoch), Not(s.left(node, former))),
            }, {"left": enters(node), **adds("voted", node, epoch), **adds("vote", node, epoch, node)}),
            "vote": Step({
                "there is a candidate": s.vote(other, epoch, other),
                "the voter is not in a later epoch": Not(s.left(node, epoch)),
                "the voter has not voted for another candidate": ForAll([x], Implies(s.vote(node, epoch, x), x == other)),
                "the candidate's log is flushed": Or(is_over, ForAll([i, f], Implies(s.log(other, i, f), s.flushed(other, i)))),
                "the candidate's log is up to date": Or(is_over, candidate_is_up_to_date),
            }, {"left": enters(node), **adds("voted", node, epoch), **adds("vote", node, epoch, other)}),
            "become leader": Step({
                "the candidate is not in a later epoch": Not(s.left(node, epoch)),
                "the epoch has no leader yet": Not(s.elected(epoch)),
                "the voters are those in its log": And(is_last(node, own_end, own_epoch), s.voters_at(own_end, own_epoch, voters)),
                "a majority voted for it": And(majority_of(majority, voters), ForAll([n], Implies(in_majority(n, majority), s.vote(n, epoch, node)))),
                "its first record follows its log": below(own_end, end),
            }, {
                "leader_log": ForAll([e, i, f], t.leader_log(e, i, f) == If(
                    e == epoch, Or(s.log(node, i, f), And(i == end, f == epoch)), s.leader_log(e, i, f))),
                **adds("elected", epoch), **adds("first", epoch, end), **adds("last_before", epoch, own_end, own_epoch),
                **adds("elected_by", epoch, voters), **adds("current", epoch, voters), **adds("used", epoch, voters),
                **adds("voters_at", end, epoch, voters),
            }),
            "append": Step({"there is a leader": s.current(epoch, voters), **is_next}, appends),
            "change the voters": Step({
                "there is a leader": s.current(epoch, former_voters), **is_next,
                "the voters change by one": near(former_voters, voters),
                "this set of voters is new": ForAll([e], Not(s.used(e, voters))),
                "a record of the leader's epoch is committed": ForAll([i], Implies(s.first(epoch, i), s.committed(epoch, i))),
                "the last change is committed": ForAll([v, k], Implies(s.replaced(epoch, v, k), s.committed(epoch, k))),
                "a majority has acknowledged everything committed": And(majority_of(majority, former_voters), ForAll([n], Implies(
                    in_majority(n, majority), And(
                        ForAll([i], Implies(s.committed(epoch, i), s.acknowledged(n, epoch, i))),
                        ForAll([v], Implies(s.followed_by(epoch, v, former_voters), s.has_later(n, epoch, v))))))),
            }, {
                **appends, **adds("used", epoch, voters), **adds("replaced", epoch, former_voters, end),
                "current": ForAll([e, v], t.current(e, v) == If(e == epoch, v == voters, s.current(e, v))),
                "followed_by": ForAll([e, v, w], t.followed_by(e, v, w) == Or(s.followed_by(e, v, w), And(e == epoch, w == voters, s.used(e, v)))),
            }),
            "fetch": Step({
                **in_epoch,
                "the follower's log is part of the leader's": ForAll([i, f], Implies(s.log(node, i, f), s.leader_log(epoch, i, f))),
            }, {
                "left": enters(node),
                "log": ForAll([n, i, f], t.log(n, i, f) == Or(s.log(n, i, f), And(n == node, s.leader_log(epoch, i, f), up_to(i, end)))),
            }),
            "truncate": Step({
                "there is a leader": s.elected(epoch), **in_epoch,
                "it keeps what the leader has": ForAll([i, f], Implies(And(s.log(node, i, f), s.leader_log(epoch, i, f)), up_to(i, end))),
            }, {"left": enters(node), **keeps(end)}),
            "flush": Step({}, {"flushed": ForAll([n, i], t.flushed(n, i) == Or(s.flushed(n, i), And(n == node, up_to(i, end))))}),
            "acknowledge": Step({
                **in_epoch,
                "it has a record of the leader": And(s.log(node, end, epoch), s.voters_at(end, epoch, voters)),
                "it has flushed its log up to there": ForAll([i, f], Implies(And(s.log(node, i, f), up_to(i, end)), s.flushed(node, i))),
            }, {
                **adds("active", node, epoch),
                "acknowledged": ForAll([n, e, i], t.acknowledged(n, e, i) == Or(
                    s.acknowledged(n, e, i), And(n == node, e == epoch, s.leader_log(epoch, i, epoch), up_to(i, end)))),
                "has_later": ForAll([n, e, v], t.has_later(n, e, v) == Or(
                    s.has_later(n, e, v), And(n == node, e == epoch, s.followed_by(epoch, v, voters)))),
            }),
            "crash": Step({"it keeps what is flushed": ForAll([i, f], Implies(And(s.log(node, i, f), s.flushed(node, i)), up_to(i, end)))}, keeps(end)),
            "commit": Step({
                "there is a leader": s.current(epoch, voters),
                "a majority has acknowledged it": And(
                    majority_of(majority, voters), ForAll([n], Implies(in_majority(n, majority), s.acknowledged(n, epoch, end)))),
            }, {
                "committed": ForAll([e, i], t.committed(e, i) == Or(s.committed(e, i), And(e == epoch, s.leader_log(epoch, i, epoch), up_to(i, end)))),
            }),
        }

    def lemmas(self, step: str, s: State, t: State) -> Sequence[Lemma]:
        """Why a new leader has everything committed. Its log ends in `own_epoch`, and it ignores the epochs between this one and its own."""
        if step != "become leader":
            return []
        majority = Const("majority", Majority)
        voters, theirs = Consts("voters theirs", Voters)
        epoch, own_epoch, that, last, next_epoch = Consts("epoch own_epoch that last next_epoch", Epoch)
        own_end, at, later, change, their_change = Consts("own_end at later change their_change", Offset)
        replaced, had_log = self.existentials(s).values()
        own_change, other_change = replaced.of([own_epoch, voters], [change]), replaced.of([own_epoch, theirs], [their_change])
        is_ignored = And(earlier(own_epoch, that), earlier(that, epoch))
        where = [earlier(that, own_epoch), that == own_epoch, earlier(own_epoch, that)]
        where_last = [earlier(last, own_epoch), earlier(own_epoch, last), And(last == own_epoch, voters == theirs),
                      And(last == own_epoch, s.followed_by(own_epoch, voters, theirs)), And(last == own_epoch, s.followed_by(own_epoch, theirs, voters))]
        alive, theirs_too, own_last, silent, far, near_before, near_after, first_dead, all_dead = (
            "committed records are not dead", "other leaders have what was committed before", "it has what was committed in the last epoch of its log",
            "a voter was active in an ignored epoch only if that is dead", "ignored epochs with near voters committed nothing",
            "ignored epochs had near voters", "later epochs that ignore this one had near voters",
            "the first record of an ignored epoch is dead", "then all its records are dead")
        voters_left, near_left = "the voters of a later leader have left the epoch", "if there is a later leader, near voters have left the epoch"
        has_successor = And(s.elected(that), earlier(epoch, that))

        def has_left(of: ExprRef) -> BoolRef:
            return by_majority(of, And(s.left(n, epoch), Not(s.active(n, epoch))))

        return [
            Lemma(alive, [that, at], Implies(s.committed(that, at), Not(s.dead(that, at)))),
            Lemma(theirs_too, [that, next_epoch, at], Implies(
                And(s.committed(that, at), s.elected(next_epoch), earlier(that, next_epoch)), s.leader_log(next_epoch, at, that)), uses=[alive]),
            Lemma(own_last, [at], Implies(s.committed(own_epoch, at), up_to(at, own_end)), uses=[alive], given=[own_change]),
            Lemma(silent, [n, that, at], Implies(
                And(in_majority(n, majority), s.active(n, that), s.first(that, at), is_ignored), s.dead(that, at))),
            Lemma(far, [that, at, theirs], Implies(
                And(s.committed(that, at), is_ignored, s.elected_by(that, theirs)), Not(near(theirs, voters))), uses=[alive, silent]),
            Lemma(near_before, [that, theirs], Implies(And(s.elected_by(that, theirs), is_ignored), near(theirs, voters)),
                  uses=[theirs_too, own_last, far], given=[own_change, other_change, had_log.of([that], [at, last])], cases=where_last, by_induction=True),
            Lemma(near_after, [that, theirs, at, last], Implies(
                And(s.elected_by(that, theirs), s.last_before(that, at, last), earlier(last, epoch), earlier(epoch, that)), near(voters, theirs)),
                uses=[theirs_too, own_last, far, near_before], given=[own_change, other_change], cases=where_last),
            Lemma(first_dead, [that, at], Implies(And(s.first(that, at), is_ignored), s.dead(that, at)), uses=[silent, near_before]),
            Lemma(all_dead, [that, at, later], Implies(
                And(s.dead(that, at), s.first(that, at), s.leader_log(that, later, that)), And(s.dead(that, later), s.blocked(that)))),
            Lemma("earlier epochs are blocked", [that], Implies(And(s.elected(that), earlier(that, epoch)), t.blocked(that)),
                  after=True, uses=[first_dead, all_dead], given=[own_change], cases=where),
            Lemma(voters_left, [that, theirs], Implies(And(s.elected_by(that, theirs), earlier(epoch, that)), has_left(theirs))),
            Lemma(near_left, [that], Implies(has_successor, Exists([w], And(near(voters, w), has_left(w)))), uses=[near_after, voters_left],
                  given=[first_epoch_with(next_epoch, lambda it: And(s.elected(it), earlier(epoch, it))), had_log.of([next_epoch], [at, last])]),
            Lemma("the epoch is blocked if there is a later one", [that], Implies(has_successor, t.blocked(epoch)), after=True, uses=[near_left]),
            Lemma("it has all records that are not dead", [that, at], Implies(
                And(earlier(that, epoch), t.leader_log(that, at, that)), Or(t.leader_log(epoch, at, that), t.dead(that, at))),
                after=True, uses=[first_dead, all_dead], given=[own_change], cases=where),
        ]

    def theorems(self, s: State) -> Mapping[str, Theorem]:
        return {
            "every later leader has every committed record": Theorem(
                [e, f, i], And(s.committed(e, i), s.elected(f), earlier(e, f)), s.leader_log(f, i, e)),
            "and everything before it": Theorem(
                [e, f, i, j, g], And(s.committed(e, i), s.elected(f), earlier(e, f), up_to(j, i), s.leader_log(e, j, g)), s.leader_log(f, j, g)),
            "an offset has one committed record": Theorem([e, f, i, k, j, g, h], And(
                s.committed(e, i), up_to(j, i), s.leader_log(e, j, g),
                s.committed(f, k), up_to(j, k), s.leader_log(f, j, h), Not(earlier(f, e))), g == h),
        }


ELECTION = ["campaign", "vote", "become leader"]
ACKNOWLEDGED = ["fetch", "flush", "acknowledge"]
SIZES = {Node: 3, Epoch: 3, Offset: 3, Voters: 2, Majority: 2}
EXAMPLES = {
    "a committed record outlives its leader": Example(SIZES, [*ELECTION, *ACKNOWLEDGED, *ACKNOWLEDGED, "commit", *ELECTION]),
    "a record that was not committed is replaced": Example(SIZES, [
        *ELECTION, "fetch", "crash", "fetch", "flush", *ELECTION, "enter an epoch", "truncate", "fetch"]),
    "a voter is added": Example(SIZES, [*ELECTION, *ACKNOWLEDGED, *ACKNOWLEDGED, "commit", "change the voters", "append"]),
}
