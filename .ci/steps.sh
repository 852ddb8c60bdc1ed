# shellcheck shell=bash
# The steps of the gate, and of the parts of `--all`. A new check is a line: `step NAME COMMAND...`. A new test in a folder of tests/ needs none: it
# runs in the gate, or with the marker `long` or `slow` in a part. tests/test_budget.py limits the gate.
#
# A step that has passed with the same inputs is skipped, unless its line begins with `always`.

# shellcheck disable=SC2034 # .ci/run goes through them
parts=( # each is a function part_NAME
    gate optimized code libraries compatibility operations packages proofs checker models liveness simulation histories damage stores coverage
    clients quorum faults faults-kafka directories kafka mixed-4.2 tiering load
)

# system_steps MARKERS FOLDER...: for each folder of tests/, a step without Apache Kafka, and one with it.
system_steps() {
    local markers=$1 folder name
    shift
    for folder in "$@"; do
        name="tests/$folder, $markers"
        step "$name" system_tests "tests/$folder" -m "$markers and not kafka"
        step_with_kafka "$name, with Kafka" system_tests "tests/$folder" -m "$markers and kafka"
    done
}

# with_earlier_kafka FOLDER: the tests of a folder that run Apache Kafka, with its version 4.2.0 and the feature levels of that version.
with_earlier_kafka() {
    local -x KAFKA_VERSION=4.2.0
    always step_with_kafka "Apache Kafka $KAFKA_VERSION" tests/kafka/apache/kafka install
    step_with_kafka "tests/$1, with Kafka $KAFKA_VERSION" system_tests "tests/$1" -m kafka
}

# with_clippy COMMAND...: the builds of tests in its steps also lint. Cargo keeps what it has compiled this way apart from other builds.
with_clippy() {
    local -x RUSTC_WORKSPACE_WRAPPER=clippy-driver
    "$@"
}

# ---------- the gate: it builds only the tests, and runs the programs of that build
part_gate() {
    local -x KRAFTIG=$target/debug/kraftig KRAFTIG_CHECK=$target/debug/kraftig-check KRAFTIG_SIMULATE=$target/debug/kraftig-simulate
    always step 'system packages' setup packages
    always step 'toolchain' setup toolchain
    with_clippy beside gate_sources gate_build
    with_clippy beside gate_tests gate_operations gate_faults gate_clients gate_searches
}

gate_sources() {
    downloads
    step 'format' format
    step 'lints of the scripts' scripts
    step 'links and paths in the manual' system_tests tests/manual
    step 'proofs for any size' python spec/prove --no-papers
    step 'the papers follow the proofs' python spec/prove --papers
}

gate_build() { # a lint does not keep the tests from running
    always step 'build the tests with clippy' cargo test --workspace --no-run
    always step 'build the power losses with clippy' cargo test --workspace --no-run --test power_loss
    always step 'no warning with clippy' no_warnings "$logs"/build-the-{tests,power-losses}-with-clippy.log
    step 'the server has its own features' server_has_own_features
}

gate_tests() {
    step 'the budget' system_tests tests/test_budget.py
    step 'cargo test' cargo test --workspace --no-fail-fast
    step 'a known bug of drivers in each scenario' cargo test --workspace --test cluster -- --ignored one_known_bug
}

gate_operations() { system_steps 'not slow and not long' operations checker; }
gate_faults() { system_steps 'not slow and not long' faults tiering; }
gate_clients() { system_steps 'not slow and not long' clients security quorum kafka; }

# small_search MODEL KNOWN_BUG [FLAG...]
small_search() {
    step "small search of $1" model "$1" "${@:3}"
    step "a known bug of $1" known_bug "$1" "$2"
}

gate_searches() {
    step 'checker exit codes' exit_codes
    small_search quorum grants-twice --epochs 1 --values 1
    small_search quorum-accidents follows-strangers --accident blank --values 0
    small_search group late-members-stay --protocol eager --partitions 1
    small_search partition compares-first-reports --epochs 2
    small_search lifecycle former-registration-is-taken
    small_search broker stops-before-others-know --brokers 3
    small_search cluster tells-before-it-acts
    small_search transaction first-marker-is-enough --producers 1 --late 0
    small_search client duplicate-across-marker --records 0
    small_search cleanup ignores-purges
    small_search repair ignores-lost-end --brokers 2
    small_search tiering unfinished-copy-counts
    small_search moves copy-keeps-truncated
    small_search coordinator releases-uncommitted-responses --epochs 2
    small_search authorizer deny-all-denies-nothing --acls 1
    small_search sasl failure-is-forgotten
    small_search quota large-batch-is-refused
    small_search sender renumbers-written-batches
    small_search connection group-passes-acks-zero
    small_search fetch-session loses-wake-up
    small_search levels places-on-cordoned
    small_search share aborted-fill-window --offsets 2 --members 1
    small_search share-group reset-repeats-epoch
    small_search streams-group silence-revokes --members 2
    step 'the models follow the proofs' python spec/prove --link
    step 'a few clusters with damage' "$KRAFTIG_SIMULATE" --cluster --damage --seeds 4 --workloads records
    step 'a few clusters with tiering' "$KRAFTIG_SIMULATE" --cluster --tiering --seeds 4 --workloads records
    step 'a few mishaps' "$KRAFTIG_SIMULATE" --cluster --mishaps --seeds 2
    step 'power losses' cargo test --workspace --no-fail-fast --test power_loss
}

# ---------- steps that several parts need
downloads() {
    always step 'python packages' python_packages
    always step 'MinIO' python -m tests.harness.minio
    always step_with_kafka 'Apache Kafka' tests/kafka/apache/kafka install
}

checker() {
    always step 'toolchain' setup toolchain
    always step 'build the checker' cargo build --release -p kraftig-checker
}

simulator() { # and kraftig-node, the node with known bugs
    always step 'toolchain' setup toolchain
    always step 'build the simulator' cargo build --release -p kraftig-refinement
}

node_and_checker() {
    always step 'build the node' cargo build --release
    checker
}

binaries() {
    node_and_checker
    simulator
}

needs() { # of the system tests
    always step 'system packages' setup packages
    beside downloads node_and_checker
}

# ---------- the parts: at most an hour each
part_optimized() { # what is too long for the gate, and its system tests again with the programs that users build
    always step 'system packages' setup packages
    beside downloads binaries optimized_debug_builds
    beside optimized_operations optimized_clients optimized_long_tests optimized_searches
}

optimized_debug_builds() { # the release builds often use only one core
    with_clippy step 'private parts of the models' cargo test -p kraftig-spec-instrumented --lib
    step 'clippy, other targets' cargo clippy -q -p kraftig-benches -p kraftig-load -p kraftig-planner -p kraftig-spec-instrumented --all-targets -- -D warnings
    with_clippy always step 'build the long tests' cargo test -p kraftig-refinement -p kraftig-engine --no-run
}

optimized_operations() { system_steps 'not slow' operations faults; }
optimized_clients() { system_steps 'not slow' clients security quorum kafka tiering checker; }

optimized_long_tests() {
    with_clippy step 'long tests' cargo test -p kraftig-refinement -p kraftig-engine --no-fail-fast -- --ignored --skip one_known_bug
}

optimized_searches() {
    step 'nothing else in the server' nothing_else_in_server
    step 'model quorum 3 2 1' quorum_model 3 2 1
    step 'model quorum, a late message' quorum_model 3 1 1 --in-flight 1
    step 'a mutant is found' known_bug quorum grants-twice
    local accident
    for accident in none blank standalone other-voters damaged lost-vote restored; do
        step "model quorum-accidents, $accident" model quorum-accidents --accident "$accident"
    done
    step 'a mutant of accidents is found' known_bug quorum-accidents follows-strangers
    step 'model group' model group --protocol eager
    step 'a mutant of groups is found' known_bug group late-members-stay
    step 'model partition' model partition
    step 'a mutant of partitions is found' known_bug partition counts-what-was-sent
    step 'model partition, comparisons' model partition --faults lossy --with comparisons
    step 'model partition, comparisons and flushes' model partition --brokers 2 --length 2 --min-insync 1 --faults any --with comparisons,flushes
    step 'a mutant of comparisons is found' known_bug partition compares-first-reports
    step 'model broker' model broker --brokers 3
    step 'a mutant of brokers is found' known_bug broker stops-before-others-know
    step 'model lifecycle' model lifecycle
    step 'model lifecycle, self-fencing' model lifecycle --with self-fencing,contradictions
    step 'model lifecycle, as in real runs' model lifecycle --brokers 1 --with offline
    step 'model lifecycle, stalls' model lifecycle --brokers 3 --stops 0 --starts 0 --with stalls
    step 'mutants of the lifecycle' mutants lifecycle
    step 'model coordinator' model coordinator
    step 'mutants of coordinators' mutants coordinator
    step 'model client' model client
    step 'model client, reused sequences' model client --records 0 --transactions 2 --crashes 0 --with reused-sequences
    step 'model client, expired records' model client --records 3 --transactions 0 --with expiry
    step 'a mutant of clients is found' known_bug client duplicate-across-marker
    step 'model cleanup' model cleanup
    step 'model cleanup, deletions' model cleanup --min-insync 2 --writes 1 --outages 3 --elections 0 --with deletions,crashes
    step 'mutants of cleanup' mutants cleanup
    step 'model repair' model repair
    step 'model repair, compaction' model repair --brokers 2 --stops 0 --damages 2 --with flips,compaction
    step 'mutants of repair' mutants repair
    step 'model tiering' model tiering
    step 'mutants of tiering' mutants tiering
    step 'model moves' model moves --writes 2 --stops 3 --failures 2
    step 'mutants of moves' mutants moves
    step 'model cluster' model cluster
    step 'a mutant of clusters is found' known_bug cluster tells-before-it-acts
    step 'model transaction' model transaction --epochs 3
    step 'a mutant of transactions is found' known_bug transaction first-marker-is-enough
    step 'model sender' model sender
    step 'mutants of producers' mutants sender
    step 'model connection' model connection
    step 'mutants of connections' mutants connection
    step 'model fetch-session' model fetch-session --records 2
    step 'mutants of fetch sessions' mutants fetch-session
    step 'model levels' model levels
    step 'model levels, two controllers' model levels --directories 1 --controllers 2
    step 'mutants of levels' mutants levels
    step 'model share' model share
    step 'model share, a fault' model share --offsets 2 --members 1 --faults 1
    step 'model share, a batch beyond the window' model share --offsets 2 --members 1 --window 1
    step 'model share, resets' model share --offsets 1 --faults 2 --with resets
    step 'model share, sessions' model share --offsets 1 --faults 1 --with sessions,renewals,dead-letters
    step 'model share, waiting fetches' model share --offsets 1 --members 1 --faults 1 --with waiting,resignations
    step 'a mutant of share partitions is found' known_bug share aborted-fill-window
    step 'model share-group' model share-group
    step 'model streams-group, two members' model streams-group --members 2
    step 'a mutant of streams groups is found' known_bug streams-group silence-revokes
    step 'simulation of 100 seeds' "$KRAFTIG_SIMULATE" --seeds 100
    step 'simulation of 100 seeds with accidents' "$KRAFTIG_SIMULATE" --accidents --seeds 100
    step 'simulation of 100 seeds of each lasting fault' "$KRAFTIG_SIMULATE" --lasting --seeds 100
    step 'simulation of 5 clusters with each lasting fault' "$KRAFTIG_SIMULATE" --cluster --lasting --seeds 5
    step 'simulation of a gap in the last in-sync replica' "$KRAFTIG_SIMULATE" --cluster --first-seed 2348007817 --seeds 1
    step 'simulation of failed reads of segments' "$KRAFTIG_SIMULATE" --cluster --file-errors --first-seed 2 --seeds 2
    step 'the driver follows paths of the model' "$KRAFTIG_SIMULATE" --paths
    step 'simulation of 100 clusters' "$KRAFTIG_SIMULATE" --cluster --seeds 100
}

part_code() {
    always step 'system packages' setup packages
    always step 'toolchain' setup toolchain
    downloads
    step 'cargo doc' documentation
    step 'cargo deny' dependencies
    step 'actionlint' workflows
    POWER_LOSS_TIMES=5 with_clippy step 'power lost at every change' cargo test --workspace --test power_loss
    step 'other systems' other_systems
    step 'other codecs agree' cargo test --manifest-path impl/wire/interop/Cargo.toml --target-dir "$target/interop"
    system_steps slow kafka/apache kafka/golden
    always step 'fuzz' fuzz "${FUZZ_SECONDS:-10}"
}

part_libraries() { # this and the next part build commits of the history
    always step 'system packages' setup packages
    always step 'toolchain' setup toolchain
    always step 'public items stay' public_items
}

part_compatibility() {
    needs
    always step 'earlier releases' system_tests tests/operations/test_compatibility.py
}

part_operations() {
    needs
    local -x PYTEST_ADDOPTS='--ignore=tests/operations/test_compatibility.py --ignore=tests/operations/test_packages.py'
    always system_steps slow operations
}

part_packages() { # these have builds of their own
    always step 'system packages' setup packages
    always step 'python packages' python_packages
    always step 'image and release' system_tests tests/operations/test_packages.py -k 'not cargo_install'
    always step 'cargo install' system_tests tests/operations/test_packages.py -k cargo_install
}

part_proofs() {
    always step 'system packages' setup packages
    beside downloads checker
    step 'proofs need every rule' python spec/prove --planted
    step 'the models follow the proofs, larger' python spec/prove --link --all
    step 'the quorum in TLA+' python spec/tla/compare_quorum
    step 'the quorum in TLA+ can differ' comparison_in_tla_can_fail
    step 'shares of a sample' shares
    step 'crosscheck of networks' crosscheck
    step 'crosscheck can fail' crosscheck_can_fail
    step 'crosscheck of partitions' partition_crosscheck
    step 'crosscheck of brokers' broker_crosscheck
    step 'crosscheck of the lifecycle' lifecycle_crosscheck
}

part_checker() {
    needs
    simulator
    system_steps slow checker
}

part_models() { # a search of up to a million states can be a row of docs/reference/searches.md instead of a step
    always step 'system packages' setup packages
    always step 'python packages' python_packages
    checker
    step 'the listed numbers of states' python -m tests.checker.searches
    local bounds
    for bounds in '3 2 2' '3 4 0' '3 2 1 --snapshots' '3 2 0 --in-flight 1' '2 3 0 --in-flight 1' \
        '2 1 1 --voters 2 --adds 1 --removes 1 --in-flight 1' '2 2 0 --voters 2 --removes 1 --in-flight 1' '2 2 0 --voters 2 --recovers --in-flight 1'; do
        # shellcheck disable=SC2086
        step "model quorum ${bounds// --/ }" quorum_model $bounds
    done
    step 'model group, late' model group --protocol consumer --generations 3 --late 1
    step 'model partition, logs of 2' model partition --length 2 --no-comparisons
    step 'partitions lose records without a guarantee' partition_loses
    step 'model lifecycle, as in real runs, two brokers' model lifecycle --starts 0 --with offline
    step 'model lifecycle, three brokers' model lifecycle --brokers 3 --starts 1
    step 'model lifecycle, five brokers' model lifecycle --brokers 5 --starts 0 --faults 0
    step 'unknown clients that reuse sequences break' fails 1 "$KRAFTIG_CHECK" check client --records 0 --transactions 2 --with same-epoch
    step 'model sender, longer' model sender --records 5 --faults 4
    step 'model sender, a transaction' model sender --records 5 --faults 4 --transactional
    step 'model share, two waiting members' model share --offsets 1 --faults 1 --with waiting,resignations
    step 'model share, resignations' model share --offsets 2 --members 1 --faults 1 --with resignations
    step 'model share, pruning' model share --offsets 1 --members 1 --with pruning
}

part_liveness() { # and the known bugs of all models
    checker
    step 'mutants' mutants quorum
    step 'mutants of accidents' mutants quorum-accidents
    step 'mutants of groups' mutants group
    step 'mutants of partitions' mutants partition
    step 'mutants of brokers' mutants broker
    step 'mutants of clients' mutants client
    step 'mutants of clusters' mutants cluster
    step 'mutants of transactions' mutants transaction
    step 'mutants of the authorizer' mutants authorizer
    step 'mutants of SASL' mutants sasl
    step 'mutants of quotas' mutants quota
    step 'mutants of share partitions' mutants share
    step 'mutants of share groups' mutants share-group
    step 'mutants of streams groups' mutants streams-group
    step 'mutants can survive' mutants_can_survive
    with_clippy step 'long searches of the tests' cargo test -p kraftig-spec-instrumented --lib -- --ignored
    step 'liveness of the quorum' quorum_liveness
    step 'liveness can fail' liveness_can_fail
    step 'liveness of groups' group_liveness
    step 'liveness of partitions' partition_liveness
    step 'liveness of brokers' broker_liveness
    step 'liveness of clusters' cluster_liveness
    step 'liveness of transactions' transaction_liveness
    step 'liveness of cleanup' cleanup_liveness
    step 'model repair, compaction and cuts' model repair --brokers 2 --stops 1 --damages 2 --with flips,cuts,compaction
    step 'liveness of repairs' repair_liveness
    step 'two compacted replicas with holes may stay unrepaired' fails 1 "$KRAFTIG_CHECK" live repair --brokers 2 --stops 0 --damages 2 --with flips,compaction
    step 'tiering: other faults, and liveness' tiering_searches
    step 'liveness of moves' moves_liveness
    step 'liveness of share groups' share_liveness
    step 'liveness of streams groups' streams_liveness
    step 'deletions without an epoch break share groups' fails 1 "$KRAFTIG_CHECK" check share-group --with reordered-deletions
    step 'transactions before KIP-890 break' older_transactions_break
}

part_simulation() {
    checker
    simulator
    step 'simulation of 1000 seeds' "$KRAFTIG_SIMULATE" --seeds 1000
    step 'simulation of 1000 seeds with accidents' "$KRAFTIG_SIMULATE" --accidents --seeds 1000
    always step 'the table of lasting faults of quorums' lasting_faults quorums --first-seed 10001 --seeds 1000
    always step 'the table of lasting faults of clusters' lasting_faults clusters --cluster --first-seed 10001 --seeds 25
    step 'the driver follows 5000 walks of the model' "$KRAFTIG_SIMULATE" --paths --seeds 5000
    step 'simulation finds follows-strangers' fails 1 "$KRAFTIG_SIMULATE" --accidents --seeds 1000 --fault follows-strangers
    step 'simulation finds damaged-voter-forgets' fails 1 "$KRAFTIG_SIMULATE" --accidents --seeds 1000 --fault damaged-voter-forgets
    step 'simulation finds blank-voter-votes' fails 1 "$KRAFTIG_SIMULATE" --accidents --seeds 1000 --fault blank-voter-votes
    step 'a seed is one run' replays_to_the_byte
    step 'simulation can fail' simulation_can_fail
    step 'simulation of 1000 clusters' "$KRAFTIG_SIMULATE" --cluster --seeds 1000 --keep-going --max-excused 5
    local first=$((SRANDOM + 1000000)) # new at every run
    always step "simulation of 500 clusters from seed $first" "$KRAFTIG_SIMULATE" --cluster --seeds 500 --first-seed "$first" --keep-going
    step 'simulation beyond the guarantees' "$KRAFTIG_SIMULATE" --cluster --seeds 300 --beyond-guarantees
    step 'simulation finds the known bugs' "$KRAFTIG_SIMULATE" --cluster --known-bugs --seeds 1000
}

part_histories() { # each known bug that they miss takes 100 seeds
    simulator
    step 'histories find most known bugs' "$KRAFTIG_SIMULATE" --cluster --known-bugs --no-replay
}

part_damage() {
    simulator
    step 'simulation of 3000 clusters with damage' "$KRAFTIG_SIMULATE" --cluster --damage --seeds 3000 --keep-going
    step 'simulation of 1000 mishaps' "$KRAFTIG_SIMULATE" --cluster --mishaps --seeds 1000 --keep-going
    step 'simulation of each error of each file' "$KRAFTIG_SIMULATE" --cluster --file-errors --seeds 256 --keep-going
}

part_stores() {
    simulator
    step 'simulation of 1000 clusters with tiering' "$KRAFTIG_SIMULATE" --cluster --tiering --seeds 1000 --keep-going
}

part_coverage() { # each step has a build of its own
    always step 'toolchain' setup toolchain
    step 'model reaches the core' checker/coverage
    step 'simulation reaches the server' refinement/coverage
}

part_clients() {
    needs
    system_steps slow clients security
}

part_quorum() {
    needs
    system_steps slow quorum
}

part_faults() {
    needs
    always step 'tests/faults, slow' system_tests tests/faults -m 'slow and not kafka'
}

part_faults-kafka() {
    needs
    always step_with_kafka 'tests/faults, slow, with Kafka' system_tests tests/faults -m 'slow and kafka'
}

part_directories() {
    needs
    system_steps slow kafka/directories
    with_earlier_kafka kafka/directories
}

part_kafka() {
    needs
    system_steps slow kafka/compare kafka/mixed
}

part_mixed-4.2() {
    needs
    with_earlier_kafka kafka/mixed
}

part_tiering() {
    needs
    always step 'SeaweedFS' python -m tests.harness.seaweedfs
    always system_steps slow tiering
}

part_load() {
    needs
    always step 'benches run' cargo bench -q -- --test
    always step 'start of a cluster for a test' python -m benches.dev_start --rounds 3
    always step_with_kafka 'prepared requests beside Kafka' python -m benches.requests --only . --rounds 1 --scale 0.2
    always step_with_kafka 'compaction beside Kafka' python -m benches.compaction --keys 200000 --rounds 1
    rm -f "$logs/compare.json"
    always step_with_kafka 'comparison with Kafka' python -m benches.compare --messages 100000 --json "$logs/compare.json"
    always step 'comparison can fail' compare_can_fail "$logs/compare.json"
}
