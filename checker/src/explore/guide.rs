//! The explanations on the first page of a model.

/// A description of a model and its notation.
pub(crate) struct Guide {
    /// A short description of the model.
    pub(crate) about: &'static str,
    /// Examples of the notation with their meanings.
    pub(crate) notation: &'static [(&'static str, &'static str)],
}

pub(crate) const QUORUM: Guide = Guide {
    about: "Controllers elect a leader and replicate the metadata log. They run the server's own functions; the network, the disks, the \
            clients and the timers around them are modelled. A step is one event: a request and its response, a timeout, a flush, \
            a write, or a crash at any point.",
    notation: &[
        ("Leader e2 voted 1", "role, epoch, and the candidate that received the node's vote"),
        ("Follower e2 of 3", "it follows node 3"),
        (
            "log [1:L1 2:L2|2:v1]",
            "entries as EPOCH:CONTENT. L1 starts an epoch with node 1 as leader, v1 is a value, V1+2 makes nodes 1 and 2 the voters. \
             Entries before the bar are flushed",
        ),
        ("hw 1", "high watermark: all entries before offset 1 are committed"),
        (
            "votes 2, votes enough",
            "nodes that granted their vote or pre-vote; enough: a majority, including a response that has yet to arrive",
        ),
        (
            "2@1 3@0",
            "the followers' log end offsets that a leader knows: 1 for node 2, 0 for node 3",
        ),
        ("from 1, snapshot 2", "the log starts at offset 1; the latest snapshot ends at offset 2"),
        (
            "directory 2, given up 1+3",
            "the node uses its second disk; it rejects messages of nodes 1 and 3",
        ),
        (
            "Vote 1 -> 3, answered",
            "a request of node 1 to node 3, and its response. \"answer lost\": the request took effect, but the response is lost. \"answer on \
             its way\": the response arrives in a later step. \"brings 1\": the response contains one entry",
        ),
        (
            "1 crashes after effect 1 and keeps 0",
            "a crash during a step, after its first effect; 0 of the unflushed entries remain",
        ),
        ("1 times out", "the timer of node 1 fires"),
    ],
};

pub(crate) const PARTITION: Guide = Guide {
    about: "Brokers replicate a partition. Replicas and controller run the server's own functions; producers, crashes, lost responses, \
            and brokers that receive decisions of the controller late are modelled. A step is one event.",
    notation: &[
        ("Leader e2", "role, and the leader epoch that the broker knows"),
        ("Follower e2 of 3", "it follows broker 3"),
        ("log [0 0 2]", "the leader epoch of each record"),
        ("hw 1", "high watermark: all entries before offset 1 are committed"),
        ("isr 1+2, asks for 1+2+3", "the ISR that a leader knows, and the ISR that it requests"),
        (
            "2@1 3@0",
            "the followers' log end offsets that a leader knows: 1 for broker 2, 0 for broker 3",
        ),
        ("elr 3", "eligible leaders outside the ISR (KIP-966)"),
        ("last leader 1", "the broker that becomes leader if ISR and ELR are empty"),
        ("committed", "the records below the high watermark of any leader so far"),
    ],
};

pub(crate) const BROKER: Guide = Guide {
    about: "Brokers register with the controller, serve, and stop. The controller runs the server's own functions, and processes go through the \
            stages of the server's broker; crashes, missing heartbeats, an operator, and requests that are lost or late are modelled. A step is \
            one event.",
    notation: &[
        (
            "process 1",
            "the process on the machine of broker 1. 1b is another machine with the same id",
        ),
        ("joins, serves, wants to stop", "the state of the process; empty if none runs"),
        ("registration former", "the registration of the process was replaced or removed"),
        ("metadata behind", "the process has not replayed its own registration yet"),
        (
            "clean stop of the last one",
            "the log directory shows that the last registered process stopped cleanly",
        ),
        ("records lacking", "the replica lacks records that it had as an in-sync replica"),
        (
            "registration 1",
            "the state of broker 1 in the controller (online, stopping, fenced or unregistered), and the registered process",
        ),
        ("leader 1, isr 1+2, elr 3", "the partition's state in the controller"),
        ("under way", "a request that may arrive later, possibly more than once"),
    ],
};

pub(crate) const CLUSTER: Guide = Guide {
    about: "Brokers register, replicate a partition, and stop. Replicas and controller run the server's own functions, and processes go through \
            the stages of the server's broker; producers, crashes, missing heartbeats and lost responses are modelled. A step is one event.",
    notation: &[
        ("Leader e2", "the role of the replica, and the leader epoch that the broker knows"),
        ("log [0 0 2]", "the leader epoch of each record"),
        ("hw 1", "high watermark: all entries before offset 1 are committed"),
        ("process serves", "the state of the process: joins, serves, or wants to stop"),
        (
            "registration online",
            "the state of the broker in the controller: online, stopping or fenced",
        ),
        ("elr 2", "eligible leaders outside the ISR (KIP-966)"),
        ("last leader 1", "the broker that becomes leader if ISR and ELR are empty"),
        ("committed", "the records below the high watermark of any leader so far"),
    ],
};

pub(crate) const GROUP: Guide = Guide {
    about: "Members of a consumer group share the partitions of a topic. The coordinator runs the server's own functions; its log and the \
            members are modelled. A step is one event: a request and its responses, which may be late or lost, a timeout, or a crash of a \
            member or the coordinator.",
    notation: &[
        ("a, b", "the members; \"out\": it does not run, or has not sent a request yet"),
        ("reads 0+1", "the partitions that a member reads"),
        ("is to read 1", "its assignment, if it reads other partitions"),
        ("id b1", "an id of member b"),
        ("e2", "generation, or epoch"),
        (
            "members a1:0 b1:1",
            "the members of the group, and the partitions that are assigned to each",
        ),
        (
            "members a1@2:0-1",
            "with the consumer protocol also the epoch of each, and after a minus sign the partitions that it must revoke",
        ),
        ("offsets 0@2", "the committed offset of partition 0 is 2"),
        ("log", "the state that the next coordinator would load from the log"),
        ("under way", "requests that arrive later"),
    ],
};

pub(crate) const AUTHORIZER: Guide = Guide {
    about: "ACLs are added and removed. After each change, clients ask whether they may perform an operation on a resource. The index and \
            the decisions are the server's own functions. A step is one change.",
    notation: &[
        ("ALLOW User:alice@* Read Topic a", "Alice may read the topic a, from each address"),
        ("DENY User:*@* All Topic a...", "no client may do anything with topics that begin with a"),
        ("Topic *", "all topics"),
    ],
};

pub(crate) const QUOTA: Guide = Guide {
    about: "Connections that share a limit send or fetch records, and are not read while they are paused. The meter and the choice of the \
            quota are the server's own functions. A step is a request, or time that passes.",
    notation: &[
        ("paused for", "seconds until the connection is read again"),
        ("last bytes", "size of the connection's last request or response"),
        ("bytes ahead", "accepted bytes beyond the limit, in the worst interval until now"),
    ],
};

pub(crate) const SENDER: Guide = Guide {
    about: "A producer sends batches to the leader of one partition. The producer runs the functions of kraftig's client, and the leader \
            those of the server. A step is a new batch, a request, a response or a fault.",
    notation: &[
        ("bc@1.2", "a batch with the records b and c, in epoch 1, with sequence number 2"),
        ("b?", "the leader may have written b"),
        ("sequence broken", "a batch was given up, so the producer needs a new epoch"),
        ("sequence in doubt", "the same, and a late request may still close the gap"),
    ],
};

pub(crate) const SASL: Guide = Guide {
    about: "A client with the users alice and bob, and an attacker with the user mallory, send frames to one server. The attacker also repeats \
            the client's proofs, and has a server that does not know the client's password. The server runs its own functions. \
            A step is one frame, an authentication to the attacker's server, or a second that passes.",
    notation: &[
        ("until second", "end of the session; none: no limit"),
        ("nonce", "the last nonce of SCRAM: the client's part, and a number of the server"),
        ("alice to act as mallory", "the client requests the authorization id mallory"),
    ],
};

pub(crate) const TRANSACTION: Guide = Guide {
    about: "Producers with one transactional id write transactions to two partitions. The coordinator runs the server's own functions; the \
            producers and partitions are modelled. A step is one event: a request and its response, which may be late or lost, a timeout, or a \
            crash of a producer or the coordinator.",
    notation: &[
        (
            "a, b",
            "processes with the transactional id; \"out\": it does not run, or has not sent a request yet",
        ),
        ("e2", "producer epoch 2 of producer id 1"),
        ("2:e0", "producer epoch 0 of producer id 2"),
        (
            "t0, t1",
            "transactions that a client, message or log still refers to; their numbers are reused afterwards",
        ),
        ("acknowledged 0+1", "partitions that acknowledged the producer's record"),
        ("Ongoing for e2 partitions 0", "the transaction's state in the coordinator's log"),
        ("waits for 1", "partition 1 has not acknowledged the transaction marker yet"),
        (
            "partition 0: e2 t0",
            "the producer's latest epoch in the partition, and its open transactions there",
        ),
        ("under way", "requests that arrive later"),
    ],
};

pub(crate) const KRAFT_TLA: Guide = Guide {
    about: "Servers elect a leader and replicate its log, as in the public TLA+ specification KRaft.tla. This model shares no code with the \
            server. A step is one action of the specification: a message is sent or handled, or a server restarts.",
    notation: &[
        ("Follower e2 of 3", "role, epoch, and the leader that the server knows"),
        ("log", "the entries, each with its epoch"),
        ("fetches from 1", "the server waits for a response of server 1"),
        ("ends 1@2", "the followers' log end offsets that a leader knows: 2 for server 1"),
        ("v1", "a value of a client, and whether it is acknowledged"),
    ],
};
