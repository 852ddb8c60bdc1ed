"""A single node whose store is the mock of S3."""

import json
import ssl
from pathlib import Path
from typing import Any

from tests.harness.assertions import eq, has
from tests.harness.cluster import Cluster
from tests.harness.programs import KRAFTIG, run
from tests.harness.s3_mock import BUCKET, KEY_ID, SECRET, S3Mock
from tests.harness.waiting import LIMIT_S, until
from tests.security.certificates import Certificates
from tests.tiering.topic import LOCAL_START, MIB, Topic, broker_keys

STORAGE = "rsm.config.storage."
ENDPOINT, REGION = f"{STORAGE}s3.endpoint.url", f"{STORAGE}s3.region"
TIMEOUT = "kraftig.remote.storage.request.timeout.ms"
STATIC_KEY = {f"{STORAGE}aws.access.key.id": KEY_ID, f"{STORAGE}aws.secret.access.key": SECRET}
NO_STATIC_KEY = dict.fromkeys(STATIC_KEY)
TWO_PARTS = 9 * MIB  # the size of a segment


def mock_with_tls(directory: Path) -> tuple[S3Mock, Certificates]:
    """Its certificate is from the authority `ca`."""
    certificates = Certificates(directory)
    certificates.sign("s3", "/CN=s3")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificates.path("s3.crt"), certificates.path("s3.key"))
    return S3Mock(context), certificates


class Broker:
    def __init__(self, base: Path, s3: S3Mock) -> None:
        self.s3 = s3
        keys: dict[str, Any] = {"kraftig.remote.storage.url": f"s3://{BUCKET}/prefix", ENDPOINT: s3.url, **STATIC_KEY, **broker_keys(1),
                                TIMEOUT: LIMIT_S * 1000, "kraftig.remote.storage.settle.ms": 4 * LIMIT_S * 1000}
        self.cluster = Cluster(base, combined="k", **keys)
        self.node = self.cluster[1]
        self.home = self.node.base
        self.cluster.format(self.node)

    def _configure(self, keys: dict[str, Any] | None, variables: dict[str, object]) -> None:
        self.cluster.stop()
        self.node.configure(**keys or {})
        # The node sees neither the variables nor the profiles of this machine, which may name a real account.
        self.node.prefix = ("env", "-i", f"HOME={self.home}", *(f"{name}={value}" for name, value in variables.items()))

    def start(self, keys: dict[str, Any] | None = None, **variables: object) -> Broker:
        """Starts or restarts the node with further keys, and with only these variables."""
        self._configure(keys, variables)
        self._earlier_objects = dict(self.s3.objects)
        self.cluster.start()
        return self

    def refusal(self, keys: dict[str, Any], **variables: object) -> str:
        """Returns the output of a start that must fail."""
        self._configure(keys, variables)
        status, output = self.node.refused()
        eq(status, 1, "the exit status")
        return output

    def await_marker(self) -> None:
        """Waits until the store has accepted the object that the node writes at each start."""
        until("the node has written to the store", lambda: self.s3.objects != self._earlier_objects)

    def fill_segment(self, size: int = MIB) -> None:
        """Creates the topic, with exactly one segment to upload."""
        self.topic = Topic(self.cluster, "1", size)
        self.topic.write(size + MIB // 2)

    def read_from_store(self) -> None:
        until("the segment has left the disk", lambda: self.topic.offset(LOCAL_START) > 0, every_s=0.1)
        self.topic.read_with_librdkafka()

    def tier(self, size: int = MIB) -> None:
        self.fill_segment(size)
        self.read_from_store()

    def status(self) -> dict[str, Any]:
        return json.loads(run(KRAFTIG, "status", "--json", "-b", self.node.bootstrap, ok=False).stdout)

    def await_failure(self, *texts: str) -> str:
        """Returns the error of the store, once `status` reports it. Both it and the log must have the texts, and no secret."""
        def failing() -> dict[str, Any] | None:
            status = self.status()
            return status if any(problem["kind"] == "store-failing" for problem in status["problems"]) else None

        error = until("status reports the store", failing, every_s=0.2)["tieredStorage"][0]["error"]
        has(error, *texts)
        until("the error is logged", lambda: all(text in self.node.output() for text in texts))
        # All secrets and tokens of these tests begin so.
        assert "made-up" not in error + self.node.output(), "a secret is shown"
        return error
