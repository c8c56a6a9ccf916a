#!/usr/bin/env bash
# Keeps this machine's folders and clock out of the program. Run it in the root of the checkout.
#   scripts/reproducible.sh run COMMAND...   runs Cargo with the flags for that, in place of the caller's
#   scripts/reproducible.sh check PROGRAM    fails if the program holds one of these folders
set -euo pipefail

checkout=$(pwd -P)
cargo_home=$(realpath --no-symlinks --canonicalize-missing "${CARGO_HOME:-$HOME/.cargo}")
toolchain=$(rustc --print sysroot)

# A folder as it was named, and without symbolic links: Cargo uses the one, some build scripts the other.
spellings() { printf '%s\n' "$1" "$(realpath --canonicalize-missing "$1")" | sort --unique; }

# rename FOLDER NAME: prints `LENGTH FOLDER=NAME`.
rename() {
    local folder
    while read -r folder; do echo "${#folder} $folder=$2"; done < <(spellings "$1")
}

# Compilers take the last prefix that matches, so a folder comes after its parents.
prefixes() {
    local registry
    {
        rename "$checkout" .
        rename "$cargo_home" cargo
        # The folder of a registry has the name of its mirror.
        for registry in "$cargo_home"/registry/src/*/; do rename "${registry%/}" crates; done
        # This is the standard library's path on a machine without its sources.
        rename "$toolchain/lib/rustlib/src/rust" "/rustc/$(rustc -vV | sed -n 's/^commit-hash: //p')"
    } | sort --numeric-sort | cut -d' ' -f2-
}

run() {
    local prefix rust=() c=()
    # The folder of the registry must exist before the flags can name it.
    cargo fetch --quiet --locked --target host-tuple
    while read -r prefix; do
        rust+=("--remap-path-prefix=$prefix")
        c+=("-ffile-prefix-map=$prefix")
    done < <(prefixes)
    CARGO_ENCODED_RUSTFLAGS=$(IFS=$'\x1f' && echo "${rust[*]}")
    export CARGO_ENCODED_RUSTFLAGS CFLAGS="${c[*]@Q}" CC_SHELL_ESCAPED_FLAGS=1
    # mimalloc holds the time of its compilation. The commit's time would not do: Cargo keeps the
    # library from an earlier commit.
    SOURCE_DATE_EPOCH=0 exec "$@"
}

check() {
    local path status=0 checkout_path=$checkout
    [ -r "$1" ] || { echo "cannot read $1" >&2; exit 2; }
    # A checkout such as /src or /palisade is also a part of paths that every build has.
    [[ $checkout == /*/* ]] || checkout_path=$checkout/target/
    while read -r path; do
        grep --quiet --fixed-strings -- "$path" "$1" || continue
        echo "$1 holds the path $path of this machine; build it with \`make build\`, or find the path with \`strings\`" >&2
        status=1
    done < <(echo "$checkout_path" && spellings "$cargo_home/registry" && spellings "$toolchain/lib/rustlib")
    return $status
}

if [[ $# -ge 2 && $1 == run ]]; then
    run "${@:2}"
elif [[ $# -eq 2 && $1 == check ]]; then
    check "$2"
else
    echo "usage: $0 run COMMAND... | check PROGRAM" >&2
    exit 2
fi
