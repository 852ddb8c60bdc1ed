"""Kafka's messages, encoded and decoded by the schemas in a jar of Apache Kafka."""

import json
import re
import struct
import time
import zipfile
from pathlib import Path

from tests.harness.programs import KAFKA, run
from tests.harness.wire import crc32c, uvarint


INTS = {"int8": ">b", "int16": ">h", "uint16": ">H", "int32": ">i", "uint32": ">I", "int64": ">q", "float64": ">d"}


def has(versions, v):
    if not versions or versions == "none":
        return False
    lo, _, hi = versions.partition("-")
    if versions.endswith("+"):
        return v >= int(versions[:-1])
    return int(lo) <= v <= int(hi or lo)


class Messages:
    """The schemas of Kafka's messages."""

    def __init__(self, texts):
        self.by_name, self.by_key = {}, {}
        for text in texts:
            m = json.loads(re.sub(r"(?m)^\s*//.*$", "", text))
            m["structs"] = {s["name"]: s["fields"] for s in m.get("commonStructs", [])}
            self.by_name[m["name"]] = m
            if m.get("type") == "request" and m["validVersions"] != "none":
                self.by_key[m["apiKey"]] = m["name"][:-7]

    @classmethod
    def of_stock(cls):
        """Reads the schemas in Kafka's jar."""
        jars = Path(run(KAFKA, "install").stdout.strip())
        (path,) = (jar for jar in jars.iterdir() if re.fullmatch(r"kafka-clients-[0-9.]+\.jar", jar.name))
        with zipfile.ZipFile(path) as jar:
            names = [name for name in jar.namelist() if name.startswith("common/message/") and name.endswith(".json")]
            return cls([jar.read(name).decode() for name in names])

    def key(self, api):
        return self.by_name[api + "Request"]["apiKey"]

    def flexible(self, name, v):
        return has(self.by_name[name].get("flexibleVersions"), v)

    def encode(self, name, v, data):
        m = self.by_name[name]
        return self._struct(m, m["fields"], v, data, self.flexible(name, v))

    def _struct(self, m, fields, v, data, flex):
        unknown = set(data) - {f["name"] for f in fields if has(f["versions"], v)}
        assert not unknown, f"{m['name']} v{v} has no {unknown}"
        out, tags = b"", []
        for f in fields:
            if not has(f["versions"], v):
                continue
            is_flex = has(f["flexibleVersions"], v) if "flexibleVersions" in f else flex
            if has(f.get("taggedVersions"), v):
                if f["name"] in data:
                    tags.append((f["tag"], self._value(m, f, f["type"], v, data[f["name"]], is_flex)))
                continue
            value = data[f["name"]] if f["name"] in data else default(f, v)
            out += self._value(m, f, f["type"], v, value, is_flex)
        if flex:
            out += uvarint(len(tags)) + b"".join(uvarint(t) + uvarint(len(b)) + b for t, b in sorted(tags))
        return out

    def _fields(self, m, f, t):
        return f.get("fields") or m["structs"][t]

    def _value(self, m, f, t, v, x, flex):
        if t in INTS:
            return struct.pack(INTS[t], x)
        if t == "bool":
            return b"\1" if x else b"\0"
        if t == "uuid":
            return x or bytes(16)
        if t == "string":
            b = x.encode() if isinstance(x, str) else x
            if flex:
                return b"\0" if b is None else uvarint(len(b) + 1) + b
            return b"\xff\xff" if b is None else struct.pack(">h", len(b)) + b
        if t in ("bytes", "records"):
            if flex:
                return b"\0" if x is None else uvarint(len(x) + 1) + x
            return b"\xff\xff\xff\xff" if x is None else struct.pack(">i", len(x)) + x
        if t.startswith("[]"):
            if x is None:
                return b"\0" if flex else b"\xff\xff\xff\xff"
            return (uvarint(len(x) + 1) if flex else struct.pack(">i", len(x))) + b"".join(self._value(m, f, t[2:], v, one, flex) for one in x)
        if has(f.get("nullableVersions"), v) and not f["type"].startswith("[]"):
            if x is None:
                return b"\xff"
            return b"\1" + self._struct(m, self._fields(m, f, t), v, x, flex)
        return self._struct(m, self._fields(m, f, t), v, x or {}, flex)

    def decode(self, name, v, data):
        m = self.by_name[name]
        r = Reader(data)
        out = self._read_struct(m, m["fields"], v, r, self.flexible(name, v))
        assert r.at == len(data), f"{len(data) - r.at} bytes after {name} v{v}"
        return out

    def _read_struct(self, m, fields, v, r, flex):
        out, tagged = {}, {}
        for f in fields:
            if not has(f["versions"], v):
                continue
            if has(f.get("taggedVersions"), v):
                tagged[f["tag"]] = f
                continue
            is_flex = has(f["flexibleVersions"], v) if "flexibleVersions" in f else flex
            out[f["name"]] = self._read(m, f, f["type"], v, r, is_flex)
        if flex:
            for _ in range(r.uvarint()):
                tag, size = r.uvarint(), r.uvarint()
                part = r.take(size)
                if tag in tagged:
                    f = tagged[tag]
                    out[f["name"]] = self._read(m, f, f["type"], v, Reader(part), flex)
        return out

    def _read(self, m, f, t, v, r, flex):
        if t in INTS:
            return struct.unpack(INTS[t], r.take(struct.calcsize(INTS[t])))[0]
        if t == "bool":
            return r.take(1) != b"\0"
        if t == "uuid":
            return r.take(16)
        if t == "string":
            n = r.uvarint() - 1 if flex else struct.unpack(">h", r.take(2))[0]
            return None if n < 0 else r.take(n).decode()
        if t in ("bytes", "records"):
            n = r.uvarint() - 1 if flex else struct.unpack(">i", r.take(4))[0]
            return None if n < 0 else r.take(n)
        if t.startswith("[]"):
            n = r.uvarint() - 1 if flex else struct.unpack(">i", r.take(4))[0]
            return None if n < 0 else [self._read(m, f, t[2:], v, r, flex) for _ in range(n)]
        if has(f.get("nullableVersions"), v) and not f["type"].startswith("[]") and r.take(1) == b"\xff":
            return None
        return self._read_struct(m, self._fields(m, f, t), v, r, flex)


def default(f, v):
    t, d = f["type"], f.get("default")
    if d == "null" or d is None and has(f.get("nullableVersions"), v) and not (t == "string" or t.startswith("[]") or t in ("bytes", "records")):
        return None
    if t in INTS:
        return float(d or 0) if t == "float64" else int(str(d or 0), 0)
    if t == "bool":
        return str(d).lower() == "true"
    if t == "string":
        return d or ""
    return [] if t.startswith("[]") else b"" if t in ("bytes", "records") else None if t == "uuid" else {}


class Reader:
    def __init__(self, data):
        self.data, self.at = data, 0

    def take(self, n):
        assert self.at + n <= len(self.data), "the message ends early"
        self.at += n
        return self.data[self.at - n : self.at]

    def uvarint(self):
        n = shift = 0
        while True:
            b = self.take(1)[0]
            n |= (b & 0x7F) << shift
            if b < 0x80:
                return n
            shift += 7


def batch(value=b"v", producer=-1, epoch=-1, sequence=-1, transactional=False):
    """A batch of one record."""
    zigzag = lambda n: uvarint(n << 1)
    record = b"\0\0\0\1" + zigzag(len(value)) + value + b"\0"
    record = zigzag(len(record)) + record
    now = int(time.time() * 1000)
    rest = struct.pack(">hiqqqhii", 16 if transactional else 0, 0, now, now, producer, epoch, sequence, 1) + record
    return struct.pack(">qiibI", 0, len(rest) + 9, -1, 2, crc32c(rest)) + rest
