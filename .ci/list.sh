# shellcheck shell=bash
# Takes the place of step.sh for `.ci/run --list`: a step prints its name, a tab and its command. `.ci/run` sources this file.

step() {
    local command="${*:2}"
    [[ $command != 'cargo '* ]] || command="${RUSTC_WORKSPACE_WRAPPER:+with_clippy }$command"
    if has_word "$1"; then printf '%s\t%s\n' "$1" "${command//"$target"/target}"; fi
}

step_with_kafka() { step "$@"; }

always() { "$@"; }

beside() {
    local lane
    for lane in "$@"; do "$lane"; done
}
