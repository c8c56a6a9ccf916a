#!/usr/bin/env bash
# Runs pytest on the labs, with its arguments: scripts/lab.sh -k plugs --seed 2. `scripts/lab.sh --help` lists the options.
set -euo pipefail
cd "$(dirname "$0")/.."
cmp --quiet scripts/pytest.txt target/tools/pytest/installed.txt || scripts/setup.sh pytest
PYTHONDONTWRITEBYTECODE=1 exec target/tools/pytest/bin/pytest -c pytest.ini "$@"
