"""Quorums with controllers of both Kafka and kraftig, with static voters: elections, acknowledged topics, and logs.

The leadership moves between Kafka and kraftig, by kill -9 and by SIGTERM; the tools of each describe the other; a controller's directory is switched between
them and back. At the end every acknowledged topic must exist, and the metadata logs of all voters must be identical up to the high watermark.
"""

import pytest

from tests.quorum.mixed import MixedQuorum

pytestmark = [pytest.mark.slow, pytest.mark.kafka]


@pytest.mark.parametrize(("controllers", "broker"), [("aak", "k"), ("akk", "a")])
def test_mixed_quorum(tmp_path, step, controllers, broker):
    quorum = MixedQuorum(tmp_path, controllers, broker)
    if step("start", quorum.begin):
        quorum.move_leadership(step)
        quorum.finish(step)
