# shellcheck shell=bash
# The passes of earlier runs, which all clones of a user share. `.ci/run` sources this file, and sets `$is_fresh`.
#
# A pass is a file. Its name is the hash of the inputs of a step or part, and it contains the number of checks and the time. Concurrent runs need no lock: a file
# appears atomically, and without it the step runs.

passes=${XDG_CACHE_HOME:-$HOME/.cache}/kraftig/ci
max_unused_days=30
mkdir -p "$passes" && find "$passes" -type f -mtime "+$max_unused_days" -delete 2>/dev/null

# recall_pass HASH: prints the number of checks and the time of the pass. Fails if the step has to run.
recall_pass() {
    ! "$is_fresh" && grep -sE '^[0-9]+ .' "$passes/$1" && touch -c "$passes/$1"
}

# remember_pass HASH CHECKS
remember_pass() {
    local file
    file=$(mktemp "$passes/new.XXXXXX") && echo "$2 $(date '+%F %R %Z')" >"$file" && mv "$file" "$passes/$1"
}

# forget_pass HASH
forget_pass() { rm -f "$passes/$1"; }

# print_due PART...: says of each part whether it has passed with the present sources.
print_due() {
    local part hash pass
    for part in "$@"; do
        if hash=$(part_hash "$part") && pass=$(recall_pass "$hash"); then
            printf '%-14s passed at %s\n' "$part" "${pass#* }"
        else
            printf '%-14s due\n' "$part"
        fi
    done
}
