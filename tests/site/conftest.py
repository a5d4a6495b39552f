import os
from pathlib import Path

import pytest


@pytest.fixture(scope="session")
def site():
    """The site that scripts/dev/suites/test-site has built."""
    return Path(os.environ["HIVE_SITE"]) / "html"
