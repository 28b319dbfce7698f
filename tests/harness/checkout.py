"""The folders of the checkout."""

import os
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
CACHE = Path(os.environ.get("RINGLOG_TEST_CACHE", ROOT / ".cache"))
