"""The schemas in impl/wire/schemas. tests/kafka/apache compares them with those of Apache Kafka."""

from dataclasses import dataclass, field
from functools import cache

from tests.harness.programs import ROOT

SCHEMAS = ROOT / "impl" / "wire" / "schemas"
MAX_VERSION = 32767


@dataclass
class Field:
    name: str
    type: str  # such as int32, []string, or the name of a struct
    versions: range
    null: range = range(0)  # the versions in which it is nullable
    default: str | None = None  # as it is written in the schema
    tag: int | None = None
    entity: str | None = None
    ignorable: bool = False
    inflexible: bool = False


@dataclass
class Schema:
    name: str
    kind: str  # such as request, response or metadata
    key: int | None  # the API key, or the type of the record
    versions: range
    flexible: range
    structs: dict[str, list[Field]] = field(default_factory=dict)  # includes the message itself


def version_range(text: str) -> range:
    """Parses "3", "3-13", "9+" or "none"."""
    if text == "none":
        return range(0)
    first, _, last = text.replace("+", f"-{MAX_VERSION}").partition("-")
    return range(int(first), int(last or first) + 1)


def _parse_field(name: str, type: str, versions: str, *rest: str) -> Field:
    words = iter(rest)
    options = {word: "" if word in ("ignorable", "inflexible") else next(words) for word in words}
    null, tag = version_range(options.get("null", "none")), int(options["tag"]) if "tag" in options else None
    return Field(name, type, version_range(versions), null, options.get("default"), tag, options.get("entity"), "ignorable" in options, "inflexible" in options)


def parse(text: str) -> list[Schema]:
    """Returns the schemas of one file."""
    schemas: list[Schema] = []
    open_structs: list[list[Field]] = []  # by depth of indentation
    for line in text.splitlines():
        words = line.split()
        if not words or words[0].startswith("#"):
            continue
        if depth := (len(line) - len(line.lstrip())) // 4:
            parsed = _parse_field(*words)
            del open_structs[depth:]
            open_structs[-1].append(parsed)
            name = parsed.type.removeprefix("[]")
        else:
            kind, name, *rest = words
            open_structs = []
            if kind != "struct":
                options = dict(zip(rest[::2], rest[1::2]))
                key = int(options["key"]) if "key" in options else None
                schemas.append(Schema(name, kind, key, version_range(options["versions"]), version_range(options["flexible"])))
        if name[0].isupper():
            open_structs.append(schemas[-1].structs.setdefault(name, []))
    return schemas


@cache
def schemas() -> dict[str, Schema]:
    """Returns all schemas by name, such as FetchRequest."""
    return {schema.name: schema for file in sorted(SCHEMAS.glob("*.schema")) for schema in parse(file.read_text())}
