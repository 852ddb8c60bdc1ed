# shellcheck shell=bash
# The system tests, and the programs that measure.

system_tests() { # ARGUMENT...: of pytest. A second try of the step repeats only the tests that failed.
    local report=${step_cache:?}/report.xml status=0 again=()
    [ ! -f "$report" ] || again=(--last-failed)
    pytest -q -ra --durations=10 -o cache_dir="$step_cache" --junit-xml="$report" "${again[@]}" "$@" || status=$?
    if [ "$status" -eq 5 ] && [[ " $* " == *' -m '* ]]; then # a folder need not have tests with each marker
        echo "no tests selected"
        return 0
    fi
    python - "$report" <<'PY'
import sys
from xml.etree import ElementTree
counts = ElementTree.parse(sys.argv[1]).find("testsuite").attrib
failed = int(counts["failures"]) + int(counts["errors"])
print(f"{int(counts['tests']) - int(counts['skipped']) - failed} passed, {failed} failed")
PY
    return "$status"
}

compare_can_fail() { # the same results, with Kafka's and ours exchanged
    local out
    if out=$(python -m benches.compare --from "$1" --swap --require); then return 1; fi
    found 'met, [1-9][0-9]* missed' <<<"$out"
}
