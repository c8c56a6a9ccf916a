#!/usr/bin/env bash
# Lints all Python and shell, and checks the types of the Python outside the tests.
set -uo pipefail
cd "$(dirname "$0")/.." || exit

files() { find . \( -name target -o -name node_modules -o -name .git \) -prune -o -type f \( "$@" \) -print0; }

status=0
target/tools/ruff/bin/ruff check --quiet || status=1
target/tools/ruff/bin/ruff format --check --quiet tests/labs || status=1
files -name '*.py' -not -path '*/tests/*' |
    xargs -0 target/tools/mypy/bin/mypy --strict --no-error-summary --cache-dir target/lint/mypy || status=1
files -name '*.sh' -o -path ./.ci/run -o -path './packaging/debian/p*' ! -name '*.control' \
    -o -path '*catalogue*-sip-*' -o -name server-addresses -o -name hetzner-failover -o -name trunk-hook | xargs -0 shellcheck --external-sources || status=1
exit $status
