"""Programs that measure. Unlike the tests, they use the binaries of the profile `dist` by default."""

import os
from pathlib import Path

DIST = Path(__file__).resolve().parents[1] / "target" / "dist"
os.environ.setdefault("KRAFTIG", str(DIST / "kraftig"))
os.environ.setdefault("KRAFTIG_CHECK", str(DIST / "kraftig-check"))
os.environ.setdefault("KAFKA_VERSION", "4.4.0")
