"""Compares impl/wire/schemas with the schemas in Apache Kafka's jars, field by field.

Kafka's `about`, `mapKey` and `zeroCopy` do not affect the encoding and are ignored, as are unstable latest versions with their fields. Our additional
fields have high tags that Kafka does not use; Kafka's nodes skip them. Our additional APIs have high keys.
"""

import json
import re
import zipfile
from dataclasses import replace
from pathlib import Path

import pytest

from tests.harness.programs import kafka_tool
from tests.harness.schemas import Field, Schema, schemas, version_range

pytestmark = [pytest.mark.slow, pytest.mark.kafka]
# Tagged fields from this tag on exist only in kraftig, as do their structs.
OWN_TAGS = 10000
# APIs from this key on exist only in kraftig.
OWN_KEYS = 20000
OWN_MESSAGES = [name for name, schema in schemas().items() if (schema.key or 0) >= OWN_KEYS]
# The record types of control batches are in no schema; KIP-595, KIP-630 and KIP-853 number them.
CONTROL = {"LeaderChangeMessage": 2, "SnapshotHeaderRecord": 3, "SnapshotFooterRecord": 4, "KRaftVersionRecord": 5, "VotersRecord": 6}
# Kafka declares the records of __remote_log_metadata like those of the metadata log.
REMOTE_LOG = ("RemoteLogSegmentMetadataRecord", "RemoteLogSegmentMetadataUpdateRecord")
# Fields that Kafka has renamed, with our names: these are public items.
FORMER_NAMES = {("TxnOffsetCommitRequest", "GenerationIdOrMemberEpoch"): "GenerationId"}


@pytest.fixture(scope="module")
def kafka_schemas():
    """The JSON of every schema in Kafka's jars, by name."""
    jars = Path(kafka_tool("install").stdout.strip())
    texts = []
    for jar in ("kafka-clients", "kafka-metadata", "kafka-group-coordinator", "kafka-transaction-coordinator", "kafka-share-coordinator", "kafka-storage"):
        (path,) = (path for path in jars.iterdir() if re.fullmatch(rf"{jar}-[\d.]+\.jar", path.name))
        with zipfile.ZipFile(path) as archive:
            texts += [archive.read(name).decode() for name in archive.namelist() if re.fullmatch(rf"(common/(message|metadata)/\w+|message/({'|'.join(REMOTE_LOG)}))\.json", name)]
    # Removes comments, but not within strings.
    parsed = (json.loads(re.sub(r'("(?:[^"\\]|\\.)*")|//[^\n]*', lambda m: m[1] or "", text)) for text in texts)
    return {schema["name"]: schema for schema in parsed}


def without_own_fields(schema: Schema) -> Schema:
    structs = {name: [field for field in fields if (field.tag or 0) < OWN_TAGS] for name, fields in schema.structs.items()}
    own = [field for fields in schema.structs.values() for field in fields if (field.tag or 0) >= OWN_TAGS]
    while own:
        own += structs.pop(own.pop().type.removeprefix("[]"), [])
    return replace(schema, structs=structs)


def convert_field(theirs) -> Field:
    # A field may have only `taggedVersions`.
    versions = version_range(theirs.get("versions") or theirs["taggedVersions"])
    # For Kafka's generator the JSON value null means no default, and the string "null" means null.
    if (default := theirs.get("default")) is not None:
        default = str(default).lower() if isinstance(default, bool) else str(default) or '""'
    null, ignorable = version_range(theirs.get("nullableVersions", "none")), theirs.get("ignorable") in (True, "true")
    inflexible = theirs.get("flexibleVersions") == "none"
    return Field(theirs["name"], theirs["type"], versions, null, default, theirs.get("tag"), theirs.get("entityType"), ignorable, inflexible)


def convert(theirs) -> Schema:
    name, versions = theirs["name"], version_range(theirs["validVersions"])
    kind, key = ("control", CONTROL[name]) if name in CONTROL else (theirs["type"], theirs.get("apiKey"))
    if name in REMOTE_LOG:
        kind, key = "data", None
    schema = Schema(name, kind, key, versions[:-1] if theirs.get("latestVersionUnstable") else versions, version_range(theirs["flexibleVersions"]))

    def add(struct, fields):
        converted = schema.structs.setdefault(struct, [])
        for one in fields:
            field = replace(convert_field(one), name=FORMER_NAMES.get((struct, one["name"]), one["name"]))
            if field.versions and field.versions.start < schema.versions.stop:
                assert field.tag is None or version_range(one["taggedVersions"]) == field.versions, f"{struct}.{field.name} is tagged in some versions only"
                converted.append(field)
                if "fields" in one:
                    add(field.type.removeprefix("[]"), one["fields"])

    for struct in (theirs, *theirs.get("commonStructs", [])):
        add(struct["name"], struct["fields"])
    return schema


@pytest.mark.parametrize("name", [name for name in schemas() if name not in OWN_MESSAGES])
def test_schema_is_that_of_kafka(kafka_schemas, name):
    assert without_own_fields(schemas()[name]) == convert(kafka_schemas[name])


def test_own_messages_are_not_in_kafka(kafka_schemas):
    assert [name for name, schema in kafka_schemas.items() if name in OWN_MESSAGES or schema.get("apiKey", 0) >= OWN_KEYS] == []


def test_every_metadata_record_has_a_schema(kafka_schemas):
    """Without the schema of a record, a node could not replay it."""
    assert [name for name, schema in kafka_schemas.items() if schema["type"] == "metadata" and name not in schemas()] == []
