# shellcheck shell=bash
# Runs steps and prints their results. `.ci/run` sources this file, and sets `$logs` and `$words`.

limit_s=2400 # time limit of a step, to detect hangs
results=$logs/results
again=$logs/again
: >"$results"
: >"$again"

# step NAME COMMAND...: runs a program, or a function of .ci/commands, without input. Prints a line with the number of tests or checks that it reports
# (otherwise one), seconds, and CPU seconds of all its processes; if the step failed, also the reasons and the end of its log. A step that several parts
# need runs once.
step() { run_step 1 "$@"; }

# step_with_kafka NAME COMMAND...: for steps with Apache Kafka, which sometimes fails by itself. A failed step runs once more, of pytest only the
# failed tests; the last lines of the output list it.
step_with_kafka() { run_step 2 "$@"; }

# beside LANE LANE: runs two functions of steps concurrently. The first one should mostly wait; the second one uses the CPU, at a lower priority.
beside() {
    "$1" &
    local first=$!
    (renice -n 10 "$BASHPID" >/dev/null; "$2")
    wait "$first"
}

wanted() {
    local word
    cut -d'|' -f2- "$results" | grep -qxF -- "$1" && return 1
    [ ${#words[@]} -eq 0 ] && return 0
    for word in "${words[@]}"; do [[ $1 == *"$word"* ]] && return 0; done
    return 1
}

run_step() {
    local tries=$1 name=$2 log status ok bad real cpu text
    shift 2
    wanted "$name" || return 0
    log=$logs/${name//[^A-Za-z0-9]/-}.log
    local -x step_cache=$log.cache # kept between the tries
    rm -rf "$step_cache"
    while :; do
        attempt "$log" "$@"
        tries=$((tries - 1))
        [ "$bad" -eq 0 ] || [ "$tries" -eq 0 ] && break
        mv "$log" "$log.first"
        printf 'failed once, runs again: %s\n%s\n' "$name" "$(reasons "$log.first")" | tee -a "$again"
    done
    grep -qx 'no tests selected' "$log" && [ "$bad" -eq 0 ] && return 0
    printf '%s %s|%s\n' "$ok" "$bad" "$name" >>"$results"
    text=$(printf '%-6s %5d passed %3d failed %5.0f s %5.0f s CPU  %s' "$([ "$bad" -eq 0 ] && echo ok || echo FAILED)" "$ok" "$bad" "$real" "$cpu" "$name")
    if [ "$bad" -gt 0 ]; then # the reasons first, as the output may be truncated
        reasons "$log" >"$log.reasons"
        text+=$'\n'$(cat "$log.reasons" && tail -n 40 "$log" | cut -c1-400 | sed 's/^/    | /')
    fi
    printf '%s\n' "$text"
}

# attempt LOG COMMAND...: sets status, ok, bad, real and cpu of run_step.
attempt() {
    local log=$1 TIMEFORMAT='%R %U %S' user system
    shift
    { time timeout -k 20 "$limit_s" bash .ci/command "$@" </dev/null >"$log" 2>&1; } 2>"$log.time"
    status=$?
    read -r real user system <"$log.time"
    cpu=$(awk "BEGIN { print $user + $system }")
    read -r ok bad < <(sed -nE 's/^test result: .* ([0-9]+) passed; ([0-9]+) failed.*/\1 \2/p; s/^([0-9]+) passed, ([0-9]+) failed$/\1 \2/p' "$log" |
        awk '{ ok += $1; bad += $2 } END { print ok + 0, bad + 0 }')
    [ "$status" -eq 124 ] && printf 'ended after its %s s\n' "$limit_s" >>"$log"
    if [ "$status" -ne 0 ] && [ "$bad" -eq 0 ]; then bad=1; fi
    if [ "$status" -eq 0 ] && [ "$((ok + bad))" -eq 0 ]; then ok=1; fi
}

# reasons LOG: prints the lines that report failures, or the last lines if there are none.
reasons() {
    local lines
    lines=$(grep -aE '^(SUB)?FAIL(ED)?[ [(]|^ERROR |^test .* FAILED$|panicked at|^ended after its|^error|WRONG|^[A-Za-z]*Error\b' "$1" || grep -av '^[[:space:]]*$' "$1" | tail -n 5)
    head -n 10 <<<"$lines" | cut -c1-400 | sed 's/^/    /'
}

# summary: prints the failed steps with their reasons, the repeated steps, and the totals. The status is 1 if a step failed, or if none ran.
summary() {
    local counts name passed failed steps
    while IFS='|' read -r counts name; do
        [ "${counts#* }" -eq 0 ] || printf '\nFAILED %s:\n%s\n' "$name" "$(cat "$logs/${name//[^A-Za-z0-9]/-}.log.reasons")"
    done <"$results"
    [ ! -s "$again" ] || printf '\nOne more try, where Apache Kafka takes part:\n%s\n' "$(cat "$again")"
    read -r passed failed steps < <(awk '{ ok += $1; bad += $2 } END { print ok + 0, bad + 0, NR }' "$results")
    printf '\n%d steps in %d s\n%d passed, %d failed\n' "$steps" "$SECONDS" "$passed" "$failed"
    [ "$failed" -eq 0 ] && [ "$passed" -gt 0 ]
}
