"""The mark of tests that start Kafka clusters of their own, which takes minutes."""
import os

import pytest

ONLY_LONG = pytest.mark.skipif(not os.environ.get("LONG"), reason="runs in `make test-long`, or with LONG=1")
