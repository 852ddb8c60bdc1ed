"""Encodes and decodes Kafka's messages by their schemas.

A message is a dictionary with the field names of its schema. Ids are 16 bytes. A field that the caller omits gets its default; a tagged field that is
not on the wire is not in the dictionary.
"""

import struct
from typing import Any

from tests.harness.schemas import Field, schemas

Message = dict[str, Any]

FIXED = {"bool": ">?", "int8": ">b", "int16": ">h", "uint16": ">H", "int32": ">i", "uint32": ">I", "int64": ">q", "float64": ">d", "uuid": "16s"}
EMPTY = {"string": "", "bytes": b"", "records": b"", "uuid": bytes(16)}


def encode(name: str, version: int, message: Message) -> bytes:
    """Encodes a message without a header. `name` is that of its schema, such as FetchRequest."""
    return _Codec(name, version).encode_struct(name, message)


def decode(name: str, version: int, data: bytes) -> Message:
    """Decodes a message without a header."""
    reader = Reader(data)
    message = _Codec(name, version).decode_struct(name, reader)
    assert not reader.rest(), f"bytes after the end of {name} v{version}"
    return message


def framed(payload: bytes) -> bytes:
    return struct.pack(">i", len(payload)) + payload


def encode_request(api: str, version: int, correlation_id: int = 1, client_id: str = "test", **fields: Any) -> bytes:
    """Returns a complete frame: size, header and body."""
    schema = schemas()[api + "Request"]
    header = {"RequestApiKey": schema.key, "RequestApiVersion": version, "CorrelationId": correlation_id, "ClientId": client_id}
    return framed(encode("RequestHeader", 2 if version in schema.flexible else 1, header) + encode(schema.name, version, fields))


def decode_response(api: str, version: int, frame: bytes, correlation_id: int = 1) -> Message:
    """Decodes a frame without its size, which must be the response to the request with this correlation id."""
    reader = Reader(frame)
    # The header of ApiVersions is never flexible: the client must be able to read it before it has negotiated versions.
    flexible = version in schemas()[api + "Response"].flexible and api != "ApiVersions"
    header = _Codec("ResponseHeader", int(flexible)).decode_struct("ResponseHeader", reader)
    assert header["CorrelationId"] == correlation_id, f"a response to request {header['CorrelationId']} instead of {correlation_id}"
    return decode(api + "Response", version, reader.rest())


def uvarint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + uvarint(number >> 7)


def varint(number: int) -> bytes:
    return uvarint((number << 1) ^ (number >> 63))


def tagged_fields(fields: dict[int, bytes]) -> bytes:
    return uvarint(len(fields)) + b"".join(uvarint(tag) + uvarint(len(value)) + value for tag, value in sorted(fields.items()))


class Reader:
    def __init__(self, data: bytes):
        self.data, self.position = data, 0

    def take(self, size: int) -> bytes:
        self.position += size
        assert self.position <= len(self.data), "the message ends early"
        return self.data[self.position - size : self.position]

    def rest(self) -> bytes:
        return self.take(len(self.data) - self.position)

    def fixed(self, type: str) -> Any:
        return struct.unpack(FIXED[type], self.take(struct.calcsize(FIXED[type])))[0]

    def uvarint(self) -> int:
        (byte,) = self.take(1)
        return byte if byte < 128 else byte & 127 | self.uvarint() << 7

    def varint(self) -> int:
        number = self.uvarint()
        return (number >> 1) ^ -(number & 1)


class _Codec:
    """One version of one schema."""

    def __init__(self, name: str, version: int):
        self.schema, self.version = schemas()[name], version
        self.flexible = version in self.schema.flexible

    def fields(self, name: str) -> list[Field]:
        return [field for field in self.schema.structs[name] if self.version in field.versions]

    def length_type(self, field: Field, type: str) -> str | None:
        """Returns the type of the length before a string, bytes or an array; None if it is a varint."""
        if self.flexible and not field.inflexible:
            return None
        return "int16" if type == "string" else "int32"

    def is_nullable_struct(self, field: Field) -> bool:
        return field.type in self.schema.structs and self.version in field.null

    def default(self, field: Field) -> Any:
        if field.default == "null" or field.default is None and self.is_nullable_struct(field):
            return None
        if field.type.startswith("[]") or field.type in self.schema.structs:
            return {}  # no elements, or the defaults of all fields
        if field.default is None or field.default == '""':
            return EMPTY.get(field.type, 0)
        return field.default == "true" if field.type == "bool" else int(field.default, 0)

    def encode_struct(self, name: str, message: Message) -> bytes:
        fields = self.fields(name)
        unknown = message.keys() - {field.name for field in fields}
        assert not unknown, f"{name} v{self.version} has no {unknown}"
        parts, tagged = [], {}
        for field in fields:
            if field.tag is None:
                parts.append(self.encode_value(field, field.type, message[field.name] if field.name in message else self.default(field)))
            elif field.name in message:
                tagged[field.tag] = self.encode_value(field, field.type, message[field.name])
        return b"".join(parts) + (tagged_fields(tagged) if self.flexible else b"")

    def encode_value(self, field: Field, type: str, value: Any) -> bytes:
        if type in FIXED:
            return struct.pack(FIXED[type], value)
        if self.is_nullable_struct(field):
            return b"\xff" if value is None else b"\1" + self.encode_struct(type, value)
        if type in self.schema.structs:
            return self.encode_struct(type, value)
        value = value.encode() if isinstance(value, str) else value
        length, length_type = -1 if value is None else len(value), self.length_type(field, type)
        prefix = struct.pack(FIXED[length_type], length) if length_type else uvarint(length + 1)
        if type.startswith("[]"):
            return prefix + b"".join(self.encode_value(field, type[2:], element) for element in value or ())
        return prefix + (value or b"")

    def decode_struct(self, name: str, reader: Reader) -> Message:
        fields = self.fields(name)
        message = {field.name: self.decode_value(field, field.type, reader) for field in fields if field.tag is None}
        for _ in range(reader.uvarint() if self.flexible else 0):
            tag, value = reader.uvarint(), reader.take(reader.uvarint())
            message |= {field.name: self.decode_value(field, field.type, Reader(value)) for field in fields if field.tag == tag}
        return message

    def decode_value(self, field: Field, type: str, reader: Reader) -> Any:
        if type in FIXED:
            return reader.fixed(type)
        if self.is_nullable_struct(field) and reader.fixed("int8") < 0:
            return None
        if type in self.schema.structs:
            return self.decode_struct(type, reader)
        length_type = self.length_type(field, type)
        length = reader.fixed(length_type) if length_type else reader.uvarint() - 1
        if length < 0:
            return None
        if type.startswith("[]"):
            return [self.decode_value(field, type[2:], reader) for _ in range(length)]
        return reader.take(length).decode() if type == "string" else reader.take(length)
