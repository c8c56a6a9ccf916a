#!/usr/bin/env bash
# Runs pytest on the labs, with its arguments: scripts/lab.sh -k plugs --seed 2. `scripts/lab.sh --help` lists the options.
set -euo pipefail
cd "$(dirname "$0")/.."
PYTHONDONTWRITEBYTECODE=1 exec target/tools/pytest/bin/pytest -c pytest.ini "$@"
