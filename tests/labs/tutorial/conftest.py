from pathlib import Path

import pytest

from labs.harness import releases


@pytest.fixture(scope="module", params=["trixie", pytest.param("bookworm", marks=pytest.mark.soak)])
def debian(request: pytest.FixtureRequest) -> Path:
    return releases.minimal_debian(request.param)
