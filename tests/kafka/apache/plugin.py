"""Aiven's plugin for tiered storage, with a directory as its store, for nodes of Kafka 4.4.0. Maven fetches it at its first use."""

import fcntl
from pathlib import Path
from typing import Any
from zipfile import ZipFile

from tests.harness.programs import run

POM = Path(__file__).with_name("plugin.xml")
HOME = Path.home() / ".cache" / "apache-kafka" / "aiven-1.0.0"
# The plugin needs this class, which Kafka 4.4.0 no longer has.
REMOVED_CLASS = "org/apache/kafka/common/utils/ByteBufferInputStream.class"
INSTALLATION_LIMIT_S = 1800


def class_path() -> str:
    """Returns the class path of the plugin, which is installed if it is missing."""
    HOME.mkdir(parents=True, exist_ok=True)
    with open(HOME / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (HOME / "complete").exists():
            for goal in (["dependency:copy-dependencies", f"-DoutputDirectory={HOME / 'lib'}", "-DincludeScope=runtime"],
                         ["dependency:copy", f"-DoutputDirectory={HOME}", "-Dartifact=org.apache.kafka:kafka-clients:4.2.0"]):
                run("mvn", "-q", "-B", "-f", POM, *goal, limit=INSTALLATION_LIMIT_S)
            with ZipFile(HOME / "kafka-clients-4.2.0.jar") as jar:
                jar.extract(REMOVED_CLASS, HOME / "removed")
            (HOME / "complete").touch()
    return f"{HOME}/lib/*:{HOME}/removed"


def plugin_keys(root: Path) -> dict[str, Any]:
    """Returns the configuration of a broker that tiers into a directory. kraftig accepts it too."""
    return {
        "remote.log.storage.system.enable": "true",
        "remote.log.metadata.manager.listener.name": "PLAINTEXT",
        "remote.log.storage.manager.class.name": "io.aiven.kafka.tieredstorage.RemoteStorageManager",
        "remote.log.storage.manager.class.path": class_path(),
        "rsm.config.chunk.size": 4 << 20,
        "rsm.config.storage.backend.class": "io.aiven.kafka.tieredstorage.storage.filesystem.FileSystemStorage",
        "rsm.config.storage.root": root,
    }
