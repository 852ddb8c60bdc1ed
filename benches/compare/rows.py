"""The tables of the comparison. A row has a name, a unit, a test with its record size, a field of its results, and a mark.

Of several results, the highest counts for a field that ends in `per_s`, and otherwise the lowest.
"""

from benches.report import Mark

CPU, RATE, PER_MILLION = "broker_cpu_s_per_m_msgs", "msgs_per_s", "s/M records"

TABLES: dict[str, tuple[str, list[tuple]]] = {
    "one node": ("One node", [
        ("start until a Metadata response contains the broker", "ms", "start", "ready_ms", None),
        ("start until the first record is acknowledged", "ms", "start", "first_record_ms", None),
        ("memory when idle", "MiB", "idle", "allocated_mib", None),
        ("CPU when idle", "%", "idle", "cpu_pct", None),
        ("produce 100 B, CPU of the node", PER_MILLION, "produce:100", CPU, Mark(1 / 2)),
        ("produce 1 KiB, CPU of the node", PER_MILLION, "produce:1024", CPU, Mark(1 / 2)),
        ("consume 100 B, CPU of the node", PER_MILLION, "consume:100", CPU, Mark(1 / 3)),
        ("consume 1 KiB, CPU of the node", PER_MILLION, "consume:1024", CPU, Mark(1 / 3)),
        ("fetch 100 B, with a client that only counts records", "records/s", "read:100", RATE, Mark(1.3, at_least=True)),
        ("fetch 1 KiB, with a client that only counts records", "records/s", "read:1024", RATE, Mark(1.3, at_least=True)),
        ("produce latency, one record at a time, p50", "ms", "acklat", "p50_ms", Mark(1)),
        ("produce latency, one record at a time, p99", "ms", "acklat", "p99_ms", Mark(1 / 2)),
        ("end-to-end latency at 200 records/s, p50", "ms", "e2e", "p50_ms", Mark(1)),
        ("end-to-end latency at 200 records/s, p99", "ms", "e2e", "p99_ms", Mark(1)),
        ("create 1,000 topics of 10 partitions", "topics/s", "topics", "topics_per_s", Mark(1, 1350, at_least=True)),
        ("create these topics, CPU of the node", "ms/topic", "topics", "broker_cpu_ms_per_topic", Mark(bound=1)),
        ("delay from the last creation until Metadata lists all topics", "ms", "topics", "unseen_ms", Mark(bound=0)),
        ("first record of a new partition, CPU of the node", "ms", "topics", "broker_cpu_ms_per_first_record", None),
        ("4 consumers join a group, until all have their partitions", "ms", "groups", "stable_ms", None),
        ("rebalance after one of them leaves", "ms", "groups", "rebalance_after_leave_ms", None),
        ("memory after all rows above", "MiB", "memory", "allocated_mib", Mark(bound=64)),
    ]),
    "trace": ("Traces", [
        ("create 1,000 topics one by one, CPU of the node without `--trace`", "ms/topic", "trace", "without_ms", None),
        ("create 1,000 topics one by one, CPU of the node with `--trace`", "ms/topic", "trace", "with_ms", None),
        ("size of the trace", "bytes/topic", "trace", "bytes", None),
    ]),
    "creations": ("Three controllers and a broker", [
        ("create topics, one per request, 64 requests pending", "topics/s", "creations", "per_s", Mark(1, at_least=True)),
        ("latency of a creation, p50", "ms", "creations", "p50_ms", None),
        ("CPU of all four nodes", "ms/topic", "creations", "cpu_ms", Mark(1 / 2)),
        ("memory of an idle controller", "MiB", "creations", "controller_mib", None),
    ]),
    "group_offsets": ("Consumer groups", [
        ("offset commits", "1/s", "group_offsets", "commits_per_s", None),
        ("offset commits, CPU of the node", "s/M commits", "group_offsets", "cpu_s_per_m_commits", Mark(1 / 5)),
        ("memory of 10,000 idle groups", "MiB", "group_offsets", "resting_mib", Mark(bound=20)),
        ("load 1,000,000 committed offsets after a restart", "s", "group_offsets", "load_s", Mark(bound=1)),
        ("CPU of the node for a consumer in a group, relative to one without a group", "factor", "group_offsets", "group_cpu_ratio", Mark(bound=1.05)),
    ]),
    "copies": ("Three replicas", [
        ("produce 100 B, CPU of all three nodes", PER_MILLION, "copies_produce:100", CPU, Mark(1 / 3)),
        ("produce 1 KiB, CPU of all three nodes", PER_MILLION, "copies_produce:1024", CPU, Mark(1 / 2)),
        ("produce latency, one record at a time, p50", "ms", "copies_acklat", "p50_ms", None),
        ("produce latency, one record at a time, p99", "ms", "copies_acklat", "p99_ms", Mark(1 / 2)),
        ("the leader of 1,000 partitions is killed: time between the first and the last new leader", "ms", "copies_failover", "no_leader_ms", Mark(bound=200)),
        ("restart of that broker, until it serves clients", "ms", "copies_failover", "again_ms", Mark(bound=500)),
        ("controlled shutdown of the leader of 10,000 partitions", "ms", "copies_failover", "stop_ms", Mark(bound=1000)),
    ]),
    "transactions": ("Transactions", [
        ("Java producer: transactions of 10 records", "1/s", "transactions", "java_commits_per_s", Mark(10, at_least=True)),
        ("Java producer: latency of a commit, p99", "ms", "transactions", "java_p99_ms", None),
        ("librdkafka: transactions of 10 records", "1/s", "transactions", "commits_per_s", Mark(10, at_least=True)),
        ("librdkafka: latency of a commit, p99", "ms", "transactions", "p99_ms", Mark(bound=3)),
        ("prepared requests, without a client library: transactions of 10 records", "1/s", "transactions", "raw_commits_per_s", None),
        ("prepared requests: latency of a whole transaction, p99", "ms", "transactions", "raw_p99_ms", None),
        ("CPU of the node for `read_committed`, relative to `read_uncommitted`", "factor", "transactions", "committed_cpu_ratio", Mark(bound=1.05)),
    ]),
    "shares": ("Share groups", [
        ("`batch_optimized`, CPU of the node", PER_MILLION, "shares_batch_optimized", CPU, Mark(1 / 5)),
        ("`record_limit` with 10 records a fetch, CPU of the node", PER_MILLION, "shares_record_limit", CPU, Mark(1 / 5)),
        ("`batch_optimized`, one consumer", "records/s", "shares_batch_optimized", RATE, None),
        ("`record_limit` with 10 records a fetch, one consumer", "records/s", "shares_record_limit", RATE, None),
    ]),
    "tiering": ("Tiered storage", [
        ("upload, CPU of the node", "s/GB", "tiering", "upload_cpu_s_per_gb", Mark(1 / 2)),
        ("fetch from the store, with a client that only counts records", "MB/s", "tiering", "read_mb_per_s", Mark(2, at_least=True)),
        ("fetch from the store, CPU of the node", "s/GB", "tiering", "read_cpu_s_per_gb", None),
    ]),
    "tls": ("TLS", [
        ("produce 100 B, CPU of the node", PER_MILLION, "tls_produce:100", CPU, Mark(1 / 2)),
        ("produce 1 KiB, CPU of the node", PER_MILLION, "tls_produce:1024", CPU, Mark(1 / 2)),
        ("consume 100 B, CPU of the node", PER_MILLION, "tls_consume:100", CPU, Mark(1 / 2)),
        ("consume 1 KiB, CPU of the node", PER_MILLION, "tls_consume:1024", CPU, Mark(1 / 2)),
        ("1,000 clients connect at once, until all have a response", "ms", "tls_connects", "ms", Mark(1)),
    ]),
    "acls": ("ACLs", [
        ("produce with 10,000 ACLs, CPU of the node relative to one without an authorizer", "factor", "acls", "produce_ratio", Mark(bound=1.03)),
        ("fetch with 10,000 ACLs, CPU of the node relative to one without an authorizer", "factor", "acls", "fetch_ratio", Mark(bound=1.03)),
        ("start with 1,000,000 ACLs, until clients are served", "s", "acls", "load_s", Mark(bound=2)),
    ]),
    "tools": ("Command line tools", [
        ("`topics --list`", "ms", "tools", "list_ms", Mark(1 / 50)),
        ("`producer-perf-test`, 100 B", "records/s", "tools", "produce_per_s", Mark(1, at_least=True)),
        ("`producer-perf-test`, CPU of the tool", PER_MILLION, "tools", "produce_cpu_s_per_m", Mark(1 / 4)),
        ("`consumer-perf-test`, 100 B, without the time to join the group", "records/s", "tools", "consume_per_s", Mark(1, at_least=True)),
        ("`consumer-perf-test`, CPU of the tool", PER_MILLION, "tools", "consume_cpu_s_per_m", Mark(1 / 4)),
        ("size of the binary without symbols", "MB", "tools", "size_mb", Mark(bound=30)),
    ]),
}  # fmt: skip
