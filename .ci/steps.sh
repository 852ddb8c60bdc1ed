# shellcheck shell=bash
# The steps of the gate, and of the parts of `--all`. A new check is a line: `step NAME COMMAND...`. Checks of important features belong into the gate if
# they take up to a minute, and in full length into a part.

# shellcheck disable=SC2034 # .ci/run goes through them
parts=(gate code clients groups aged stock models load) # each is a function part_NAME
clients=refinement/clients

# ---------- the gate: at most 25 minutes on two cores, from a fresh clone
part_gate() {
    step 'system packages' packages
    beside downloads gate_binaries
    beside gate_clients gate_code
    beside gate_tests gate_models
}

gate_binaries() { # the gate measures nothing, so it takes programs that are slower and compile faster
    local -x CARGO_PROFILE_RELEASE_OPT_LEVEL=1 CARGO_PROFILE_RELEASE_CODEGEN_UNITS=4
    step 'toolchain' toolchain
    step 'build' cargo build --release --workspace \
        --config=profile.release.package.kraftig{,-server-instrumented,-security-instrumented,-refinement}.opt-level=0
}

gate_clients() { # these steps mostly wait
    step 'quickstart' python $clients/quickstart.py
    step 'smoke' smoke
    step 'refusals' python $clients/refusals.py
    step 'the example cluster' python $clients/example_cluster.py
    step 'responses that stock has given' python refinement/compare --recorded
    step 'the commands of documents about Kafka' python $clients/documents.py
    step 'the playground' python $clients/playground.py
    step 'two crashes and their traces' python $clients/crash.py --rounds 2
    step 'two failovers' failover kill 2
    step 'replication' python $clients/replication.py --quick
    step_with_stock 'transactions' python $clients/transactions.py --quick
    step_with_stock 'kcat and stock tools' python $clients/tools.py
    step_with_stock 'some tools beside those of stock' python refinement/compare --only 'kraftig topics' 'kraftig configs' 'kraftig console-producer'
    step_with_stock 'a directory that stock aged' python $clients/aged.py --quick
    step_with_stock 'a majority that is lost' python $clients/recover.py
    step_with_stock 'a quorum of processes' python $clients/quorum.py --rounds 2
    step 'a full disk' python $clients/full_disk.py
    step 'a running cluster gets TLS and ACLs' python $clients/secure.py --quick
    step_with_stock 'TLS, SASL, ACLs and quotas' python refinement/security/cases.py --only '^(?!tool|Java|franz)'
}

gate_code() {
    step 'format' format
    step 'lints of the scripts' scripts
    step 'clippy' cargo clippy -q --workspace --all-targets -- -D warnings
    step 'nothing else in the server' nothing_else_in_server
    step 'compile the tests' cargo test --workspace --no-run
}

gate_tests() { # many tests wait, or use one core
    step 'cargo test' cargo test --workspace --no-fail-fast
    step 'a report in a browser' python checker/look_at_report --only short
    step 'explorers in a browser' python checker/look_at_explorers --only quorum
}

gate_models() {
    step 'checker exit codes' exit_codes
    step 'proofs for any size' python spec/prove
    step 'model quorum 3 2 1' quorum_model 3 2 1
    step 'a mutant is found' "$KRAFTIG_CHECK" mutants quorum --mutant grants-twice
    step 'model group' model group --protocol eager
    step 'a mutant of groups is found' "$KRAFTIG_CHECK" mutants group --mutant late-members-stay
    step 'model partition' model partition
    step 'a mutant of partitions is found' "$KRAFTIG_CHECK" mutants partition --mutant counts-what-was-sent
    step 'model broker' model broker --brokers 3
    step 'a mutant of brokers is found' "$KRAFTIG_CHECK" mutants broker --mutant stops-before-others-know
    step 'model cluster' model cluster
    step 'a mutant of clusters is found' "$KRAFTIG_CHECK" mutants cluster --mutant tells-before-it-acts
    step 'model transaction' model transaction --epochs 3
    step 'a mutant of transactions is found' "$KRAFTIG_CHECK" mutants transaction --mutant first-marker-is-enough
    step 'model sender' model sender
    step 'mutants of producers' mutants sender
    step 'simulation of 100 seeds' "$KRAFTIG_SIMULATE" --seeds 100
}

# ---------- steps that several parts need
downloads() {
    step 'python packages' python_packages
    step_with_stock 'stock kafka' tests/kafka/apache/kafka install
}

binaries() {
    step 'toolchain' toolchain
    step 'build' cargo build --release --workspace
}

needs() {
    step 'system packages' packages
    downloads
    binaries
}

# ---------- the parts: at most an hour each
part_code() {
    needs
    step 'power lost at every change' env POWER_LOSS_TIMES=5 cargo test -p kraftig-log -p kraftig-server --test power_loss
    step 'the first release remains compatible' python $clients/promises.py
    step 'a later release remains compatible' python $clients/promises.py --since 2934795
    step 'public items stay' public_items
    step 'incompatibilities are detected' promises_can_fail
    step 'other codecs agree' cargo test --manifest-path impl/wire/interop/Cargo.toml --target-dir "$target/interop"
    step 'schemas are those of stock Kafka' python3 tests/kafka/apache/compare_schemas.py
    step_with_stock 'stock Kafka judges the codec' tests/kafka/apache/judge_codec
    step_with_stock 'golden files are what stock Kafka writes' tests/kafka/golden/make --check
    step 'packages run anywhere' python $clients/packages.py
    step 'fuzz' fuzz 10
}

part_models() {
    needs
    step 'proofs need every rule' python spec/prove --planted
    step 'TLC counts the same' judge
    step 'the judge can fail' judge_can_fail
    step 'the quorum in TLA+' python spec/tla/compare_quorum
    step 'the quorum in TLA+ can differ' comparison_in_tla_can_fail
    step 'reports in a browser' python checker/look_at_report
    step 'explorers of all models in a browser' python checker/look_at_explorers
    step 'reports can fail' reports_can_fail
    local bounds
    for bounds in '3 2 2' '3 4 0' '4 1 1' '3 2 1 --snapshots' \
        '3 1 1 --voters 2 --adds 1 --removes 1' '3 2 0 --voters 3 --removes 1' '3 1 1 --voters 3 --wipes 1' '3 1 1 --upgrade' \
        '3 2 0 --voters 3 --recovers --wipes 1 --adds 1' '3 2 0 --voters 2 --recovers --adds 1'; do
        # shellcheck disable=SC2086
        step "model quorum ${bounds// --/ }" quorum_model $bounds
    done
    step 'model group, cooperative' model group --protocol cooperative
    step 'model group, static' model group --protocol eager --static --partitions 1
    step 'model group, consumer' model group --protocol consumer --generations 4
    step 'model group, late' model group --protocol consumer --generations 3 --late 1
    step 'model partition, power losses' model partition --faults lossy --with same-boot
    step 'model partition, flushes' model partition --faults any --with flushes
    step 'model partition, late requests' model partition --epochs 2 --with late-alter
    step 'model partition, late fetches' model partition --epochs 2 --with late-fetch
    step 'model partition, late answers' model partition --brokers 2 --with late-answers
    step 'model partition, reassignments' model partition --with reassignments
    step 'model partition, logs of 2' model partition --length 2
    step 'partitions lose records without a guarantee' partition_loses
    step 'model broker, late requests' model broker --brokers 3 --with late
    step 'model broker, one id twice' model broker --with rival,late,unregister
    step 'model sender, longer' model sender --records 5 --faults 4
    step 'model sender, a transaction' model sender --records 5 --faults 4 --transactional
    step 'mutants' mutants quorum
    step 'mutants of groups' mutants group
    step 'mutants of partitions' mutants partition
    step 'mutants of brokers' mutants broker
    step 'mutants of clusters' mutants cluster
    step 'mutants of transactions' mutants transaction
    step 'mutants of the authorizer' mutants authorizer
    step 'mutants of SASL' mutants sasl
    step 'mutants of quotas' mutants quota
    step 'mutants can survive' mutants_can_survive
    step 'long searches of the tests' cargo test -p kraftig-spec-instrumented -- --ignored model::
    step 'promises' promises
    step 'promises can break' promises_can_break
    step 'promises of groups' group_promises
    step 'promises of partitions' partition_promises
    step 'promises of brokers' broker_promises
    step 'promises of clusters' cluster_promises
    step 'promises of transactions' transaction_promises
    step 'transactions before KIP-890 break' older_transactions_break
    step 'kill and resume' python checker/kill_and_resume
    step 'a damaged checkpoint' damaged_checkpoints
    step 'shares of a sample' shares
    step 'crosscheck of networks' crosscheck
    step 'crosscheck can fail' crosscheck_can_fail
    step 'crosscheck of partitions' partition_crosscheck
    step 'crosscheck of brokers' broker_crosscheck
    step 'model reaches the core' checker/coverage
    step 'simulation of 1000 seeds' "$KRAFTIG_SIMULATE" --seeds 1000
    step 'a seed is one run' replays_to_the_byte
    step 'simulation can fail' simulation_can_fail
}

part_clients() {
    needs
    step 'quickstart' python $clients/quickstart.py
    step 'smoke' smoke
    step 'refusals' python $clients/refusals.py
    step 'the example cluster' python $clients/example_cluster.py
    step 'crashes and traces' python $clients/crash.py
    step_with_stock 'a quorum of processes, longer' python $clients/quorum.py --rounds 10
    step 'replication, longer' python $clients/replication.py
    step 'failover by kill, longer' failover kill 5
    step 'failover by resignation' failover term 5
    step_with_stock 'a majority that is lost' python $clients/recover.py
    step 'changes of voters can fail' voters_can_fail
    step 'a full disk' python $clients/full_disk.py
    step 'a full disk can fail' full_disk_can_fail
    step 'nemesis' nemesis
    step 'nemesis of five' nemesis --controllers 5 --seed 20 --namespaces
    step 'nemesis of voters' nemesis --dynamic --seed 2
    step 'nemesis can fail' nemesis_can_fail
    step 'histories of clients' python $clients/histories.py --seeds 2
    step 'histories of clients of five brokers' python $clients/histories.py --brokers 5 --seed 3
    step 'exactly once' python $clients/exactly_once.py --kills 3
    step 'exactly once through twenty kills' python $clients/exactly_once.py --kills 20 --seed 2
    step 'a running cluster gets TLS and ACLs, and loses them' python $clients/secure.py
    step_with_stock 'security with other clients and tools' python refinement/security/cases.py --only '^(tool|Java|franz)'
    step 'bad input and load' python $clients/limits.py
    step 'bad input and load can fail' python $clients/limits.py --breaks
}

part_groups() {
    needs
    step_with_stock 'consumer groups of all clients' python $clients/groups.py
    step 'groups through crashes' python $clients/groups_crash.py
    step 'groups through crashes, KIP-848' python $clients/groups_crash.py --protocol consumer
    step_with_stock 'exactly once by other clients' python $clients/exactly_once.py --kills 3 --clients kafka-python,java,franz
    step_with_stock 'Kafka Streams, exactly once' python $clients/streams.py
    step_with_stock 'groups and compaction, to and from stock' python $clients/groups_dirs.py
}

part_aged() {
    needs
    step_with_stock 'directories that stock aged' python $clients/aged.py
    step_with_stock 'directories that stock aged can fail' aged_can_fail
    step_with_stock 'compaction equals stock' python $clients/compacted.py
    step_with_stock 'directories to and from stock' python $clients/interop_dirs.py
    step_with_stock 'open transactions in directories, to and from stock' python $clients/transactions_dirs.py
}

part_stock() {
    needs
    step_with_stock 'kcat and stock tools' python $clients/tools.py
    step_with_stock 'comparison of servers' python refinement/compare --only administration: configs: features: kafka- 'metadata log'
    step_with_stock 'comparison of tools' python refinement/compare --only storage: dump-log: 'kraftig ' 'our tools with Kafka:'
    step_with_stock 'comparison of responses' python refinement/compare --only 'fetch sessions:' 'uneven cluster:'
    step_with_stock 'comparisons find differences' python refinement/compare --break --only 'configs: topics' 'features: as 3.9' 'uneven cluster:' 'kraftig '
    step_with_stock 'every metadata record of stock' python $clients/metadata_records.py
    step_with_stock 'stock Kafka judges the authorizer' tests/kafka/apache/judge_authorizer
    step_with_stock 'keys, certificates and stores beside stock' python refinement/security/matrix/compare_keys.py
    step_with_stock 'transactions, longer' python $clients/transactions.py
    step_with_stock 'replication with a broker of stock' python $clients/replication.py --quick --nodes kks
    step_with_stock 'replication with a broker of ours' python $clients/replication.py --quick --nodes ssk
    step_with_stock 'controller and broker apart' python $clients/separate.py
    step_with_stock 'snapshots of the metadata' python $clients/metadata_snapshots.py
    step_with_stock 'why there is no leader' python $clients/explain.py
    step_with_stock 'changing voters' python $clients/change_voters.py
    step_with_stock 'quorums whose log names the voters' python $clients/dynamic_quorum.py --quorums ssk+s+k --upgrades ssk+kraftig
    step_with_stock 'a removal that only the removed holds' python $clients/removed_voter.py
    step_with_stock 'quorums with stock' python $clients/mixed_quorum.py
    step_with_stock 'brokers of stock replicate' python $clients/stock_replicas.py
    step_with_stock 'a broker of ours and one of stock replicate' python $clients/stock_replicas.py --brokers ks
    step_with_stock 'a broker of stock coordinates transactions' python $clients/stock_coordinator.py
    step_with_stock 'transactions with a broker of stock' python $clients/transactions.py --quick --nodes kks
}

part_load() {
    needs
    step 'benches run' cargo bench -q -p kraftig-benches -- --test
    rm -f "$logs/compare.json"
    step_with_stock 'comparison with stock' benches/compare --messages 100000 --json "$logs/compare.json"
    step 'comparison can fail' compare_can_fail "$logs/compare.json"
}
