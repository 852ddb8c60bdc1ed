------------------------------- MODULE Quorum -------------------------------
(***************************************************************************)
(* The quorum of spec/src/quorum with the simplified environment of        *)
(* spec/src/model/quorum: KIP-595 with pre-votes (KIP-996), specified a    *)
(* second time, in another language and for another checker.               *)
(* `compare_quorum` runs TLC on this module, and requires the same numbers *)
(* of states as from `kraftig-check check quorum`. The two models were not *)
(* written independently, so both may contain the same misunderstanding of *)
(* the protocol; the comparison detects mistakes in the implementation,    *)
(* encoding, symmetry reduction and search.                                *)
(*                                                                         *)
(* The abstraction is that of `--network rpc`: at least two nodes, all of  *)
(* them static voters, without snapshots and full disks.                   *)
(*  - A request takes effect on its receiver, and its response arrives or  *)
(*    is lost, in one step. Requests are not stored: they are computed     *)
(*    from the sender's current state. Only the pre-vote that completes a  *)
(*    majority is delayed (`preVoted`), as voters do not store pre-votes.  *)
(*  - A fetch response contains any number of entries, at least one.       *)
(*  - A flush is a step; a crash loses any part of the unflushed entries,  *)
(*    and may occur at any point of a step. A crashed node restarts        *)
(*    immediately.                                                         *)
(*  - Timers fire and leaders resign at any time. State that only affects  *)
(*    the timing of messages is therefore omitted: received messages,      *)
(*    rejected votes, acknowledgements, and whether a follower has lost    *)
(*    its leader. A vote is omitted once the leader of its epoch is known, *)
(*    as no rule reads it.                                                 *)
(*  - States that differ only in the ids of nodes or values are equal      *)
(*    (Symmetry).                                                          *)
(***************************************************************************)
EXTENDS Integers, Sequences, FiniteSets, TLC

CONSTANTS
    Nodes,      \* model values
    Values,     \* model values; the number of proposals
    Epochs,     \* the last epoch
    Crashes,    \* maximum number; Uncounted: no limit
    Uncounted,
    Nil,
    Assumed,    \* whether a node may get a majority of pre-votes at any time (`--assume-pre-votes`)
    Mutant      \* one of Mutants

VARIABLES
    nodes,      \* the state of each node
    committed,  \* all entries that any node ever considered committed
    used,       \* number of proposed values
    crashes     \* number of remaining crashes

vars == <<nodes, committed, used, crashes>>
Symmetry == Permutations(Nodes) \cup Permutations(Values)

\* Bugs that can be enabled, with their names in `kraftig-check mutants quorum --list`.
Mutants == {"none", "grants-twice", "vote-ignores-log", "records-pre-votes", "vote-claims-unflushed",
            "fetches-unflushed", "counts-unflushed", "commits-at-epoch-start", "commits-old-epochs",
            "no-divergence", "truncation-does-nothing", "restart-forgets-vote", "answers-before-writing"}
ASSUME Mutant \in Mutants
Bug(name) == Mutant = name

Larger(a, b) == IF a > b THEN a ELSE b
Smaller(a, b) == IF a < b THEN a ELSE b
Max(set) == CHOOSE x \in set : \A y \in set : x >= y
Majority(some) == 2 * Cardinality(some) > Cardinality(Nodes)

-----------------------------------------------------------------------------
(* Logs: sequences of entries [epoch, holds]. The first entry of an epoch  *)
(* contains its leader, all others contain a value.                        *)

First(log, k) == SubSeq(log, 1, k)
Starts(log, with) == Len(with) <= Len(log) /\ First(log, Len(with)) = with
LastEpoch(log) == IF log = <<>> THEN 0 ELSE log[Len(log)].epoch

\* The largest epoch up to `epoch` that has entries, and its end offset; if there is none, `epoch` and 0.
EndOfEpoch(log, epoch) ==
    LET upTo == {k \in 1..Len(log) : log[k].epoch <= epoch}
    IN IF upTo = {} THEN [epoch |-> epoch, end |-> 0]
       ELSE LET k == Max(upTo) IN [epoch |-> log[k].epoch, end |-> k]

-----------------------------------------------------------------------------
(* Nodes. Epoch, leader, voted and the log are on disk; log entries up to  *)
(* `flushed` survive a crash. `votes` belong to a campaign, `ends` are the *)
(* log end offsets of other nodes that a leader knows; hw 0 means none.    *)

NoEnds == [node \in Nodes |-> 0]
Blank == [role |-> "Unattached", epoch |-> 0, leader |-> Nil, voted |-> Nil, log |-> <<>>,
          flushed |-> 0, hw |-> 0, votes |-> {}, preVoted |-> FALSE, ends |-> NoEnds]

As(n, role) == [n EXCEPT !.role = role, !.votes = {}, !.preVoted = FALSE, !.ends = NoEnds]
In(n, epoch, leader, voted) == [n EXCEPT !.epoch = epoch, !.leader = leader, !.voted = voted]
AllFlushed(n) == n.flushed = Len(n.log)

Enter(n, epoch) == In(As(n, "Unattached"), epoch, Nil, Nil)
Follow(n, epoch, leader) == In(As(n, "Follower"), epoch, leader, Nil)
AskAround(n, i) == [As(n, "Prospective") EXCEPT !.votes = {i}]
GiveUp(n) == As(n, IF n.leader = Nil THEN "Unattached" ELSE "Follower")
Campaign(n, i) == [In(As(n, "Candidate"), n.epoch + 1, Nil, i) EXCEPT !.votes = {i}]
Lead(n, i) == [In(As(n, "Leader"), n.epoch, i, Nil) EXCEPT
    !.hw = 0, !.log = Append(@, [epoch |-> n.epoch, holds |-> i])]
StepDown(n) == [As(n, "Resigned") EXCEPT !.hw = 0]

\* The state after a crash that retains the election state and `kept` entries of the log.
Restart(i, left, kept) ==
    LET disk == IF Bug("restart-forgets-vote") THEN In(left, left.epoch, Nil, Nil) ELSE left
        role == IF disk.leader = i THEN "Resigned" ELSE IF disk.voted = i THEN "Candidate"
                ELSE IF disk.leader = Nil THEN "Unattached" ELSE "Follower"
    IN [As(disk, role) EXCEPT !.log = First(@, kept), !.flushed = kept, !.hw = 0,
                              !.votes = IF role = "Candidate" THEN {i} ELSE {}]

\* A leader commits the entries that a majority has flushed, once they include an entry of its own epoch.
Advance(n, i) ==
    LET end == IF Bug("counts-unflushed") THEN Len(n.log) ELSE n.flushed
        holders(k) == {v \in Nodes : k <= IF v = i THEN end ELSE n.ends[v]}
        to == Max({k \in 0..Len(n.log) : Majority(holders(k))})
        own(k) == n.log[k].epoch = n.epoch \/ Bug("commits-old-epochs")
                  \/ (Bug("commits-at-epoch-start") /\ n.log[k + 1].epoch = n.epoch)
    IN IF to > n.hw /\ own(to) THEN [n EXCEPT !.hw = to] ELSE n

\* Whether `leader` can be the leader of `epoch`, according to the state of node i.
CanBe(n, i, epoch, leader) ==
    /\ ~(epoch = n.epoch /\ n.leader \notin {Nil, leader})
    /\ leader = i => n.leader = i /\ epoch <= n.epoch

-----------------------------------------------------------------------------
(* The requests that a node sends, and their receivers.                    *)

RequestOf(n, i) ==
    LET kind == CASE n.role = "Prospective" -> "PreVote" [] n.role = "Candidate" -> "Vote"
                  [] n.role = "Leader" -> "BeginQuorumEpoch" [] n.role = "Resigned" -> "EndQuorumEpoch"
                  [] OTHER -> "Fetch"
        \* Candidates and followers report their log end offset, so their logs must be flushed.
        silent == /\ ~AllFlushed(n)
                  /\ \/ n.role = "Follower" /\ ~Bug("fetches-unflushed")
                     \/ n.role \in {"Prospective", "Candidate"} /\ ~Bug("vote-claims-unflushed")
        to == IF silent \/ n.role = "Unattached" THEN {}
              ELSE IF n.role = "Follower" THEN {n.leader} ELSE Nodes \ ({i} \cup n.votes)
    IN [to |-> to, kind |-> kind, from |-> i, epoch |-> n.epoch,
        lastEpoch |-> LastEpoch(n.log), end |-> Len(n.log)]

(* The effect of a request on node j: its new state, and the response.     *)
(* `yes` means that a vote is granted or a fetch is served.                *)

Answer(n, yes) == [node |-> n, yes |-> yes, epoch |-> n.epoch, leader |-> n.leader,
                   cut |-> [epoch |-> 0, end |-> -1], follow |-> <<>>, hw |-> 0]

UpToDate(m, log) ==
    \/ Bug("vote-ignores-log")
    \/ m.lastEpoch > LastEpoch(log)
    \/ m.lastEpoch = LastEpoch(log) /\ m.end >= Len(log)

Grants(n, m) ==
    IF m.kind = "PreVote" THEN n.role # "Leader" /\ UpToDate(m, n.log)
    ELSE /\ n.role \in {"Unattached", "Prospective"}
         /\ n.leader = Nil
         /\ IF n.voted = Nil THEN UpToDate(m, n.log)
            ELSE n.voted = m.from \/ Bug("grants-twice")

AskedForVote(n, m) ==
    \* An epoch with entries already has a leader.
    IF m.epoch < n.epoch \/ (m.kind = "Vote" /\ m.lastEpoch = m.epoch) THEN Answer(n, FALSE)
    ELSE LET at == IF m.epoch > n.epoch THEN Enter(n, m.epoch) ELSE n
             yes == Grants(at, m)
             records == yes /\ (m.kind = "Vote" \/ (Bug("records-pre-votes") /\ at.leader = Nil))
         IN Answer(IF records THEN [at EXCEPT !.voted = m.from] ELSE at, yes)

LearnLeader(n, j, m) ==
    LET heeds == /\ m.epoch >= n.epoch
                 /\ CanBe(n, j, m.epoch, m.from)
                 /\ m.epoch > n.epoch \/ n.leader = Nil
    IN Answer(IF heeds THEN Follow(n, m.epoch, m.from) ELSE n, FALSE)

AskedForEntries(n, j, m) ==
    IF n.role # "Leader" \/ m.epoch # n.epoch THEN Answer(n, FALSE)
    ELSE LET agreed == EndOfEpoch(n.log, m.lastEpoch)
             strays == m.end > 0 /\ (agreed.epoch # m.lastEpoch \/ agreed.end < m.end)
             after == Advance([n EXCEPT !.ends[m.from] = Larger(@, m.end)], j)
         IN IF strays /\ ~Bug("no-divergence")
            THEN [Answer(n, TRUE) EXCEPT !.cut = agreed, !.hw = n.hw]
            ELSE [Answer(after, TRUE) EXCEPT !.hw = after.hw, !.follow = SubSeq(n.log, m.end + 1, Len(n.log))]

Asked(n, j, m) ==
    CASE m.kind \in {"PreVote", "Vote"} -> AskedForVote(n, m)
      [] m.kind \in {"BeginQuorumEpoch", "EndQuorumEpoch"} -> LearnLeader(n, j, m)
      [] OTHER -> AskedForEntries(n, j, m)

(* The effect of the response of j on node i, the sender of the request.   *)
(* The response contains `taken` entries.                                  *)

Voted(n, i, j, m, a) ==
    LET votes == n.votes \cup {j}
        hopeful == {v \in Nodes : v \in n.votes \/ v \notin {j, n.leader}}
    IN IF a.yes THEN IF m.kind = "Vote" /\ Majority(votes) THEN Lead(n, i) ELSE [n EXCEPT !.votes = votes]
       ELSE IF m.kind = "PreVote" /\ ~Majority(hopeful) THEN GiveUp(n) ELSE n

Cut(n, diverging) ==
    LET own == EndOfEpoch(n.log, diverging.epoch)
        to == IF own.epoch = diverging.epoch THEN Smaller(own.end, diverging.end) ELSE own.end
    IN IF to < n.hw \/ to >= Len(n.log) \/ Bug("truncation-does-nothing") THEN n
       ELSE [n EXCEPT !.log = First(@, to), !.flushed = Smaller(@, to)]

Fetched(n, a, taken) ==
    IF ~a.yes THEN n
    ELSE IF a.cut.end >= 0 THEN Cut(n, a.cut)
    ELSE LET log == n.log \o First(a.follow, taken)
         IN [n EXCEPT !.log = log, !.hw = Larger(@, Smaller(a.hw, Len(log)))]

Answered(n, i, j, m, a, taken) ==
    IF a.epoch < n.epoch \/ (a.leader # Nil /\ ~CanBe(n, i, a.epoch, a.leader)) THEN n
    ELSE IF a.leader # Nil /\ (a.epoch > n.epoch \/ n.leader = Nil) THEN Follow(n, a.epoch, a.leader)
    ELSE IF a.epoch > n.epoch THEN Enter(n, a.epoch)
    ELSE CASE m.kind \in {"PreVote", "Vote"} -> Voted(n, i, j, m, a)
           [] m.kind = "Fetch" -> Fetched(n, a, taken)
           [] OTHER -> n

\* Whether the response grants a pre-vote, and whether it completes the majority of node n. A repeated one has no effect.
Favours(n, m, a) ==
    m.kind = "PreVote" /\ a.yes /\ a.epoch = n.epoch /\ a.leader \in {Nil, n.leader}
Completes(n, j, m, a) == Favours(n, m, a) /\ ~Assumed /\ Majority(n.votes \cup {j})
IsReceived(n, j, m, a) == ~Completes(n, j, m, a) /\ ~(Favours(n, m, a) /\ Assumed)

-----------------------------------------------------------------------------
(* The possible results of a step of node i from `old` to `new`: it        *)
(* completes, or the node crashes. The order of effects is: the election   *)
(* state is written, the log is extended, the high watermark is published, *)
(* the response is sent (`replied`).                                       *)

Learn(known, n) == IF n.hw > Len(known) /\ Starts(n.log, known) THEN First(n.log, n.hw) ELSE known

Dies(i, disk, known, replied) ==
    {[node |-> Restart(i, disk, k), committed |-> known, died |-> TRUE, replied |-> replied] :
        k \in disk.flushed..Len(disk.log)}

Ways(i, old, new, known) ==
    LET late == Bug("answers-before-writing")
        half == IF late THEN In(new, old.epoch, old.leader, old.voted)
                ELSE In(old, new.epoch, new.leader, new.voted)
        wrote == <<old.epoch, old.leader, old.voted>> # <<new.epoch, new.leader, new.voted>>
        went == Len(new.log) > Len(old.log) \/ new.hw > old.hw
        learnt == Learn(known, new)
    IN {[node |-> new, committed |-> learnt, died |-> FALSE, replied |-> TRUE]}
       \cup (IF crashes # 0 /\ wrote THEN Dies(i, half, known, late) ELSE {})
       \cup (IF crashes # 0 /\ went THEN Dies(i, new, learnt, FALSE) ELSE {})

Count(died) == crashes' = IF died /\ crashes # Uncounted THEN crashes - 1 ELSE crashes

\* The state of node i changes to `new`, or the node crashes during the step.
Becomes(i, new) ==
    \E way \in Ways(i, nodes[i], new, committed) :
        /\ nodes' = [nodes EXCEPT ![i] = way.node]
        /\ committed' = way.committed
        /\ Count(way.died)

-----------------------------------------------------------------------------
(* Actions.                                                                *)

Timeout(i) ==
    LET n == nodes[i] IN
    /\ n.role # "Leader"
    /\ n.role = "Resigned" => n.epoch < Epochs
    /\ Becomes(i, CASE n.role = "Prospective" -> GiveUp(n)
                    [] n.role = "Resigned" -> Enter(n, n.epoch + 1)
                    [] OTHER -> AskAround(n, i))
    /\ UNCHANGED used

Resign(i) ==
    /\ nodes[i].role = "Leader"
    /\ Becomes(i, StepDown(nodes[i]))
    /\ UNCHANGED used

\* A value that is no longer in any log may be proposed again.
Propose(i) ==
    LET logs == {committed} \cup {nodes[j].log : j \in Nodes}
        known == UNION {{log[k].holds : k \in 1..Len(log)} : log \in logs}
    IN /\ nodes[i].role = "Leader"
       /\ used < Cardinality(Values)
       /\ used' = used + 1
       /\ \E value \in Values \ known :
            Becomes(i, [nodes[i] EXCEPT !.log = Append(@, [epoch |-> nodes[i].epoch, holds |-> value])])

Flush(i) ==
    LET n == nodes[i] IN
    /\ \E to \in n.flushed + 1..Len(n.log) :
         /\ n.role = "Leader" \/ to = Len(n.log)
         /\ LET flushed == [n EXCEPT !.flushed = to]
            IN Becomes(i, IF n.role = "Leader" THEN Advance(flushed, i) ELSE flushed)
    /\ UNCHANGED used

Crash(i) ==
    /\ crashes # 0
    /\ \E way \in Dies(i, nodes[i], committed, FALSE) : nodes' = [nodes EXCEPT ![i] = way.node]
    /\ Count(TRUE)
    /\ UNCHANGED <<committed, used>>

\* The pre-vote that completes the majority arrives.
DelayedPreVotes(i) ==
    /\ nodes[i].preVoted \/ (Assumed /\ nodes[i].role = "Prospective")
    /\ RequestOf(nodes[i], i).to # {}
    /\ nodes[i].epoch < Epochs
    /\ Becomes(i, Campaign(nodes[i], i))
    /\ UNCHANGED used

Rpc(i) ==
    LET n == nodes[i]
        m == RequestOf(n, i)
    IN /\ \E j \in m.to :
            LET a == Asked(nodes[j], j, m)
                most == Len(a.follow)
            IN \E there \in Ways(j, nodes[j], a.node, committed) :
                 \* The response is lost, or there is none.
                 \/ /\ nodes' = [nodes EXCEPT ![j] = there.node]
                    /\ committed' = there.committed
                    /\ Count(there.died)
                 \/ /\ there.replied /\ Completes(n, j, m, a)
                    /\ nodes' = [nodes EXCEPT ![j] = there.node, ![i].votes = {i}, ![i].preVoted = TRUE]
                    /\ committed' = there.committed
                    /\ Count(there.died)
                 \/ /\ there.replied /\ IsReceived(n, j, m, a)
                    /\ \E taken \in Smaller(most, 1)..most :
                       \E here \in Ways(i, n, Answered(n, i, j, m, a, taken), there.committed) :
                         /\ nodes' = [nodes EXCEPT ![j] = there.node, ![i] = here.node]
                         /\ committed' = here.committed
                         /\ Count(there.died \/ here.died)
       /\ UNCHANGED used

Init ==
    /\ nodes = [i \in Nodes |-> Blank]
    /\ committed = <<>>
    /\ used = 0
    /\ crashes = Crashes

Next == \E i \in Nodes :
    Timeout(i) \/ Resign(i) \/ Propose(i) \/ Flush(i) \/ Crash(i) \/ DelayedPreVotes(i) \/ Rpc(i)

Spec == Init /\ [][Next]_vars

-----------------------------------------------------------------------------
(* Properties, under the names of spec/src/quorum/properties.rs.           *)

ElectionSafety ==
    LET roles == {<<nodes[i].epoch, i>> : i \in {i \in Nodes : nodes[i].role \in {"Leader", "Resigned"}}}
        beliefs == {<<nodes[i].epoch, nodes[i].leader>> : i \in {i \in Nodes : nodes[i].leader # Nil}}
        opened == UNION {{<<nodes[i].log[k].epoch, nodes[i].log[k].holds>> :
                            k \in {k \in 1..Len(nodes[i].log) : nodes[i].log[k].holds \in Nodes}} : i \in Nodes}
        leaders == roles \cup beliefs \cup opened
    IN \A a, b \in leaders : a[1] = b[1] => a = b

LogMatching ==
    \A i, j \in Nodes : LET a == nodes[i].log b == nodes[j].log IN
        \A k \in 1..Smaller(Len(a), Len(b)) : a[k].epoch = b[k].epoch => First(a, k) = First(b, k)

LeaderCompleteness ==
    \A i \in Nodes : nodes[i].role = "Leader" /\ nodes[i].epoch >= LastEpoch(committed)
                     => Starts(nodes[i].log, committed)

Durability ==
    Majority({i \in Nodes : nodes[i].flushed >= Len(committed) /\ Starts(nodes[i].log, committed)})

\* All nodes agree on the committed entries. CommittedGrows checks that none is removed from `committed`.
CommittedImmutable ==
    \A i \in Nodes : LET hw == Smaller(nodes[i].hw, Len(nodes[i].log)) IN
        Starts(committed, First(nodes[i].log, hw))

HighWatermarkWithinLog == \A i \in Nodes : nodes[i].hw <= Len(nodes[i].log)

NoSelfFollower == \A i \in Nodes : nodes[i].role = "Follower" => nodes[i].leader \notin {Nil, i}

CommittedGrows == [][Starts(committed', committed)]_vars

LeaderAppendOnly ==
    [][\A i \in Nodes : nodes[i].role = "Leader" /\ nodes'[i].role = "Leader"
                        => Starts(nodes'[i].log, nodes[i].log)]_vars
=============================================================================
