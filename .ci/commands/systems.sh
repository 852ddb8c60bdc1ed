# shellcheck shell=bash
# Checks that the programs compile for other operating systems. Nothing is linked or run.

other_systems() { # the node, its tools and the checker for macOS; the checker for Windows
    cross_compiler
    cross_check aarch64-apple-darwin aarch64-macos -p kraftig
    cross_check aarch64-apple-darwin aarch64-macos -p kraftig-checker
    cross_check x86_64-pc-windows-gnu x86_64-windows-gnu -p kraftig-checker
}

cross_compiler() { # installs Zig, which compiles the C of ring and zstd and has the headers of both systems
    local tools=$CARGO_TARGET_DIR/other-systems
    [ -x "$tools/venv/bin/pip" ] || python3 -m venv "$tools/venv"
    "$tools/venv/bin/pip" install -q ziglang==0.17.1
    cat >"$tools/cc" <<'END'
#!/usr/bin/env bash
# Cargo's build scripts name the target and its processor as Clang does, which Zig does not accept.
arguments=()
for argument; do [[ $argument = --target=* || $argument = -march=* ]] || arguments+=("$argument"); done
exec "${0%/*}/venv/bin/python" -m ziglang cc -target "$ZIG_TARGET" "${arguments[@]}"
END
    cat >"$tools/ar" <<'END'
#!/usr/bin/env bash
exec "${0%/*}/venv/bin/python" -m ziglang ar "$@"
END
    chmod +x "$tools/cc" "$tools/ar"
}

cross_check() { # RUST_TARGET ZIG_TARGET ARGUMENT...: `cargo check`, in which warnings are errors
    local tools=$CARGO_TARGET_DIR/other-systems name=${1//-/_}
    rustup target list --installed | grep -x "$1" >/dev/null || rustup target add "$1"
    env ZIG_TARGET="$2" ZIG_GLOBAL_CACHE_DIR="$tools/cache" "CC_$name=$tools/cc" "AR_$name=$tools/ar" "CARGO_TARGET_${name^^}_RUSTFLAGS=-Dwarnings" \
        cargo check -q --locked --target "$1" "${@:3}"
}
