# shellcheck shell=bash
# Required packages, lints, and static checks.

setup() { # GROUP of .ci/setup. It changes the machine only where that is expected.
    if [ "$(id -u)" -eq 0 ] || [[ ! ${CI:-false} =~ ^(false|0)$ ]]; then
        bash .ci/setup "$1"
    else
        bash .ci/setup --check "$1"
    fi
}

python_packages() { # modules that the scripts import, and linters
    local is_recent='import sys; sys.exit(sys.version_info < (3, 15) and f"error: the checks need Python 3.15, but {sys.executable} is older")'
    if ! [ -x "$venv/bin/pip" ] || ! "$venv/bin/python" -c "$is_recent" 2>/dev/null; then
        rm -rf "$venv"
        python3 -c "$is_recent"
        python3 -m venv "$venv"
    fi
    "$venv/bin/pip" install -q -r tests/requirements.txt -r spec/proof/requirements.txt -r .ci/requirements.txt
}

format() {
    cargo fmt --all --check
    cargo fmt --manifest-path fuzz/Cargo.toml --check
    cargo fmt --manifest-path impl/wire/interop/Cargo.toml --check
    # rustfmt leaves comments alone. Rows of tables cannot be wrapped.
    if LC_ALL=C.UTF-8 grep -rnP --include='*.rs' --exclude-dir=target '^(?=.{101}) *//(?![/!] \|)' .; then
        echo "wrap these comments at 100 columns"
        return 1
    fi
}

scripts() { # lints scripts, which are found by name or first line; the rules are in ruff.toml, mypy.ini and .shellcheckrc
    local file first python=() shell=()
    while read -r file; do
        read -r first <"$file" || continue
        case $file:$first in
            *.py:* | *:'#!'*python3) python+=("$file") ;;
            *.sh:* | *:'#!'*bash) shell+=("$file") ;;
        esac
    done < <(find . \( -name target -o -name .git -o -name kraftig-data \) -prune -o -type f -print 2>/dev/null)
    [ "${#python[@]}" -gt 0 ] && [ "${#shell[@]}" -gt 0 ]
    shellcheck "${shell[@]}"
    ruff check --no-cache --quiet "${python[@]}"
    mypy --cache-dir /dev/null "${python[@]}"
    npm exec --yes --package typescript@7.1.2 -- tsc --noEmit --checkJs --strict --noUnusedLocals --noUnusedParameters \
        --target es2023 --module es2022 impl/tools/src/operate/console/page/*.js
}

no_warnings() { # LOG...: of complete builds. Cargo repeats the warnings of a crate that it need not compile again.
    local log
    for log in "$@"; do grep -q '^ *Finished ' "$log" || { echo "error: the build in $log is not complete" && return 1; }; done
    ! sed -n '/^warning/,/^$/p' "$@" | sed 's/^warning/error/' | grep .
}

server_has_own_features() { # a build of the workspace gives the same server as `-p kraftig`: without models, known bugs and simulated disk
    packages_of() { # prints each package with its features
        cargo tree -q "$@" -e normal --prefix none -f '{p} {f}' | sed 's/ (\*)$//' | sort -u
    }
    # Stateright and turmoil add features to these. They only add items, except for tokio's `test-util`: a clock that could be paused.
    local extended='^(serde|serde_core|num-traits|syn|tracing|tokio) '
    if comm -23 <(packages_of -p kraftig) <(packages_of --workspace --exclude kraftig-test-features) | grep -vE "$extended"; then
        echo "these packages have other features in a build of the workspace"
        return 1
    fi
    if packages_of | grep -E 'stateright|turmoil|test-util|simulated|mutants'; then # what plain `cargo build` selects
        echo "kraftig depends on the checker or the simulator"
        return 1
    fi
}

nothing_else_in_server() { # by the strings of the binaries
    local name bugs
    absent() { # NAME BINARY: the text is in that binary, but not in the server's
        grep -qaF "$1" "$2" || { echo "$1 is not even in $2: this proves nothing" && return 1; }
        if grep -qaF "$1" "$KRAFTIG"; then
            echo "$1 is in the server's binary"
            return 1
        fi
    }
    for name in stateright kraftig_spec_instrumented; do absent "$name" "$KRAFTIG_CHECK"; done
    for name in turmoil kraftig_host_instrumented; do absent "$name" "$KRAFTIG_SIMULATE"; done # simulated machines
    mapfile -t bugs < <(for name in quorum group; do "$KRAFTIG_CHECK" mutants $name --list; done | grep -v '^ ')
    [ "${#bugs[@]}" -gt 20 ]
    for name in "${bugs[@]}"; do absent "$name" "$KRAFTIG_CHECK"; done
    for name in stores-election-late clean-shutdown-before-flush; do absent "$name" "$(dirname "$KRAFTIG")/kraftig-node"; done # known bugs of drivers
    absent 'the power of the simulated disk is off' "$KRAFTIG_SIMULATE" # the simulated disk
    ls -l "$KRAFTIG"
    echo "$((${#bugs[@]} + 7)) passed, 0 failed"
}

public_items() { # compares the public items of the libraries with those of the earlier releases whose programs must keep working
    local tools=$CARGO_TARGET_DIR/tools
    cargo install -q --locked --debug --root "$tools" --target-dir "$tools/build" cargo-semver-checks
    local -x PATH=$tools/bin:$PATH
    # By the numbers of two releases, the tool would allow every break.
    local commit libraries releases
    releases=$(python3 -m tests.releases)
    while read -r commit libraries; do
        # shellcheck disable=SC2086
        cargo semver-checks --release-type minor --all-features --baseline-rev "$commit" ${libraries//kraftig-/-p kraftig-} </dev/null
    done <<<"$releases"
}

documentation() { RUSTDOCFLAGS=-Dwarnings cargo doc -q --locked --workspace --features kraftig-spec/model --no-deps --keep-going; }

dependencies() { # their licences, and the crates that deny.toml bans
    "$(python -m tests.harness.conda cargo-deny 0.19.0)" --locked --workspace check licenses bans
}

workflows() { "$(python -m tests.harness.conda actionlint 1.7.12)"; }

fuzz() { # SECONDS for each target
    local name flags="--cfg fuzzing -Cpasses=sancov-module -Cllvm-args=-sanitizer-coverage-level=4 -Cllvm-args=-sanitizer-coverage-inline-8bit-counters"
    flags+=" -Cllvm-args=-sanitizer-coverage-pc-table -Cllvm-args=-sanitizer-coverage-trace-compares -Cdebug-assertions"
    local host out=$CARGO_TARGET_DIR/fuzz
    host=$(rustc -vV | sed -n 's/^host: //p') # with an explicit target, the flags do not apply to build scripts
    RUSTFLAGS=$flags cargo build -q --release --manifest-path fuzz/Cargo.toml --target-dir "$out" --target "$host" --bins
    local data=impl/security/tests/data file # random bytes hardly ever form a certificate or a store, so these targets start from samples
    mkdir -p "$out"/corpus/{certificates,stores,tokens}
    for file in "$data"/*.crt; do openssl x509 -in "$file" -outform DER -out "$out/corpus/certificates/${file##*/}"; done
    cp "$data"/*.{jks,p12,pem} "$out/corpus/stores"
    cp "$data"/oauth/* "$out/corpus/tokens"
    for name in fuzz/fuzz_targets/*.rs; do
        name=$(basename "$name" .rs)
        mkdir -p "$out/corpus/$name"
        printf '%s\n' "$name"
        (cd "$out" && "$host/release/$name" "corpus/$name" -max_total_time="$1" -rss_limit_mb=2048 -timeout=30 -verbosity=0 -print_final_stats=1 2>&1 | sed '/recommended dictionary\| # Uses: /Id' | tail -n 40)
    done
}
