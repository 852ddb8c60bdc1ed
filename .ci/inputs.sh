# shellcheck shell=bash
# The inputs of a step: everything that determines its result. `.ci/run` sources this file.

# Variables that the tools, the programs or the tests read; and those among them that only say where files are kept.
relevant_variables='^((CARGO|RUST|CLIPPY|PROPTEST|KRAFTIG|KAFKA|PYTHON|PYTEST|MYPY|RUFF|SHELLCHECK|_?JAVA|JDK|GO|NODE|UPDATE|SSL|LC|LD).*'
relevant_variables+='|CC|CXX|CFLAGS|LANG|TZ|NO_COLOR|LOG_DIR|CLUSTER_ID|GROUP_PROTOCOL|JAAS_VECTORS|MUTANT|POWER_LOSS_TIMES|TLA2TOOLS|TMPDIR)$'
location_variables='^(CARGO_TARGET_DIR|RUSTC_WRAPPER|KRAFTIG|KRAFTIG_CHECK|KRAFTIG_SIMULATE)$'

# select_inputs COMMAND...: sets `paths` (pathspecs of git), `programs` (of this build) and `tools`. A command that is not listed here depends on
# all of them.
select_inputs() {
    paths=(.)
    programs=("$KRAFTIG" "$KRAFTIG_CHECK" "$KRAFTIG_SIMULATE" "${KRAFTIG%/*}/kraftig-node")
    tools=(rustc cargo cargo-clippy rustfmt cc java go node shellcheck)
    case "$* " in
        'format ' | 'scripts ' | 'system_tests tests/manual ') programs=() ;;
        'cargo test -p kraftig-refinement '*) programs=("$KRAFTIG_SIMULATE") ;;
        'cargo clippy '* | 'cargo test '*)
            programs=()
            paths+=(':!*.py')
            exclude_unread_pages '*.rs'
            ;;
        'system_tests '*' -m not slow '*) # only slow tests build with cargo; others patch spec/ and checker/, and compile benches/
            programs=("$KRAFTIG" "$KRAFTIG_CHECK")
            paths+=(':!impl/*/src/*.rs' ':!impl/*/tests/*.rs' ':!refinement/*.rs')
            exclude_unread_pages '*.py'
            ;;
        'python spec/prove --no-papers ' | 'python spec/prove --planted ') paths=(spec/prove spec/proof) programs=() tools=() ;;
        'python spec/prove --link '*) paths=(spec/prove spec/proof) programs=("$KRAFTIG_CHECK") tools=() ;;
        'python -m tests.checker.searches ') paths=(docs/reference/searches.md tests/checker/searches.py tests/harness) programs=("$KRAFTIG_CHECK") tools=() ;;
        'model '* | 'quorum_model '* | 'mutants '* | 'known_bug '* | 'exit_codes ') paths=() programs=("$KRAFTIG_CHECK") tools=() ;;
        "$KRAFTIG_SIMULATE "*) paths=() programs=("$KRAFTIG_SIMULATE") tools=() ;;
    esac
    paths+=(.ci)
}

# select_sources PART: sets `paths` to the files from which a part builds and runs its steps. `--due` builds nothing, so programs are no inputs.
select_sources() {
    local checker=(Cargo.toml Cargo.lock rust-toolchain.toml .ci spec checker refinement/replay impl/allocator impl/formats impl/http impl/wire tests/features)
    programs=()
    case $1 in
        models) paths=("${checker[@]}" docs/reference/searches.md tests/checker/searches.py tests/harness) ;;
        liveness) paths=("${checker[@]}") ;;
        simulation | histories | damage | stores | coverage) paths=("${checker[@]}" impl refinement) ;;
        *)
            paths=(.)
            [ "$1" = gate ] || exclude_unread_pages '*.rs' '*.py'
            ;;
    esac
}

# part_hash PART: like inputs_hash, for a whole part.
part_hash() {
    local paths programs
    select_sources "$1"
    { printf 'part %s\n' "$1" && describe_variables && describe_files; } | sha256sum | cut -d' ' -f1
}

# part_change_times PART: like inputs_change_times, for a whole part.
part_change_times() {
    local paths programs
    select_sources "$1"
    describe_change_times
}

# exclude_unread_pages SOURCES...: removes a page outside of docs/ from `paths`, unless a string in one of these source files ends with its name.
exclude_unread_pages() {
    local page names
    names=$(git grep --untracked -hF '.md"' -- "$@")
    for page in *.md papers/*.md; do
        [[ $names == *"${page##*/}\""* ]] || paths+=(":!$page")
    done
}

# inputs_hash NAME COMMAND...: prints a hash of a step and its inputs. It depends neither on times, nor on commits, nor on the folder of the clone.
inputs_hash() {
    local paths programs tools
    select_inputs "${@:2}"
    { printf '%q\n' "${@//"$target"/target}" && describe_variables && describe_tools && describe_files; } | sha256sum | cut -d' ' -f1
}

# inputs_change_times COMMAND...: prints a hash that differs after any write to an input file, even if the former contents were restored.
inputs_change_times() {
    local paths programs tools
    select_inputs "$@"
    describe_change_times
}

describe_change_times() { { list_files && printf '%s\0' "${programs[@]}"; } | xargs -0 stat -c '%z %n' -- 2>&1 | sha256sum; }

list_files() { git ls-files -z --cached --others --exclude-standard -- "${paths[@]}" | LC_ALL=C sort -zu; }

describe_variables() {
    local name
    for name in $(compgen -e | grep -E "$relevant_variables" | grep -vE "$location_variables"); do printf '%s=%q\n' "$name" "${!name}"; done
}

describe_tools() { # the error message of a missing tool takes the place of its version
    local tool
    uname -srm
    id -u # some tests need root
    env dpkg-query --show
    env python3 -c 'import glob, site, sys; print(sys.version, [sorted(glob.glob("*-info", root_dir=path)) for path in site.getsitepackages()])'
    for tool in "${tools[@]}"; do
        if [ "$tool" = go ]; then env go version; else env "$tool" --version; fi
    done
    cat "${CARGO_HOME:-$HOME/.cargo}/config.toml" 2>/dev/null
    return 0
} </dev/null 2>&1

describe_files() { # fails if a file cannot be read
    local file
    list_files | {
        local regular=()
        while IFS= read -r -d '' file; do
            if [ -L "$file" ]; then
                printf 'link %q %q\n' "$file" "$(readlink "$file")"
            elif [ -e "$file" ]; then # git also lists deleted files
                regular+=("$file")
                [ ! -x "$file" ] || printf 'executable %q\n' "$file"
            fi
        done
        printf '%s\0' "${regular[@]}" | xargs -0 sha256sum --
    } || return 1
    for file in "${programs[@]}"; do # each has up to 200 MB, and b2sum is the faster hash
        if [ -e "$file" ]; then b2sum <"$file" || return 1; else echo missing; fi
    done
}
