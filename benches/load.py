#!/usr/bin/env python3
"""Drive any Kafka-compatible broker and print numbers (confluent-kafka / librdkafka).

Needs: pip install confluent-kafka psutil   (psutil only for --pid / --start)

  bench.py --bootstrap 127.0.0.1:9092 --messages 500000 --size 100 --acks all
  bench.py --bootstrap 127.0.0.1:9092 --tests produce,consume,e2e,acklat,topics,idle --pid 1234 --json out.json
  bench.py --start 'BROKER ARGS' --bootstrap 127.0.0.1:9092 --tests start,idle

Tests (comma list in --tests):
  start    spawn --start CMD, time until the first TCP accept, the first Metadata answer that names a broker (raw socket: ready_ms),
           the client library's first Metadata (55 ms of its own) and first acknowledged record; leaves the broker running for the other tests, stops it at the end
  idle     RSS and CPU of --pid (or of the started broker) after --idle-s seconds with no client
  produce  N messages, pipelined, in batches (linger --linger-ms): msgs/s, MB/s, broker CPU-s per million messages
  consume  read back what produce wrote (assign, from 0): msgs/s, MB/s; checks count and per-partition offset order
           produce:1024 and consume:1024 do so with records of that size, on a topic of their own (as many fewer as they are larger)
  read     the same with a client that only counts (raw_reader.py), so that it is not the limit; read:1024 as above
  warmup   what a JVM has to be given before it is fast, twice: produce and consume of 100 B and 1 KiB, 1,000 messages one by one,
           50 topics made and deleted; on topics of its own, reports nothing but its time
  acklat   one message in flight at a time, linger 0: produce->ack p50/p99/p99.9 in ms
  e2e      paced at --rate msg/s for --e2e-s seconds, producer and consumer in two threads:
           send-time->poll-return p50/p99/p99.9 in ms
  topics   create --topics topics x --topic-partitions in requests of --topic-batch, then ask Metadata until all are there with
           leaders (unseen_ms: how long after the last acknowledgement the first answer was asked for that has them all, or the last one if none has),
           then write a record to one partition of each, then delete all
  memory   RSS now, and the most it ever was
  groups   G consumers join one group: time to a stable full assignment, then one leaves
  txn      transactions of --txn-size messages: commits/s, and a read_committed reader must see none of the aborted ones

Every result holds 'calib_ms', [wall, CPU] of a fixed single-thread loop run just before and after the test. On a
shared machine compare brokers by broker CPU-seconds divided by the loop's CPU time, not by rates. --repeat runs produce, consume and
acklat several times and reports each. Everything is bounded in count and time (--deadline-s).
"""
import argparse
import json
import os
import shlex
import signal
import socket
import statistics
import struct
import subprocess
import sys
import threading
import time
import uuid

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition, libversion
from confluent_kafka.admin import AdminClient, NewTopic
from benches.raw_reader import RawReader

LIMIT_S = 120  # limit for operations that are not measured, to detect hangs


def calib():
    """[wall ms, CPU ms] of a fixed loop: wall shows queueing for a core, CPU shows a core slowed by its neighbours."""
    t = time.perf_counter()
    c = time.thread_time()
    x = 0
    for i in range(1_000_000):
        x = (x * 1103515245 + 12345 + i) & 0xFFFFFFFF
    return [round((time.perf_counter() - t) * 1000, 1), round((time.thread_time() - c) * 1000, 1)]


def pct(v, p):
    if not v:
        return None
    s = sorted(v)
    k = min(len(s) - 1, max(0, int(round(p / 100 * (len(s) - 1)))))
    return round(s[k], 3)


def lat(v):
    return {"n": len(v), "p50_ms": pct(v, 50), "p90_ms": pct(v, 90), "p99_ms": pct(v, 99), "p999_ms": pct(v, 99.9),
            "max_ms": round(max(v), 3) if v else None, "mean_ms": round(statistics.fmean(v), 3) if v else None}


def anonymous_kib(pid):
    with open(f"/proc/{pid}/status") as f:
        return next(int(line.split()[1]) for line in f if line.startswith("RssAnon:"))


class Proc:
    """CPU and memory of broker processes and their children."""

    def __init__(self, *pids):
        self.pids = [pid for pid in pids if pid]
        self.ps = []
        if self.pids:
            import psutil
            self.ps = [psutil.Process(pid) for pid in self.pids]

    def _all(self):
        return [p for parent in self.ps for p in [parent, *parent.children(recursive=True)]]

    def cpu(self):
        """CPU seconds since its start: the process's clock (CPUCLOCK_SCHED of clock_gettime(2)) counts in ns, /proc/PID/stat in 10 ms."""
        return sum(time.clock_gettime(~p.pid << 3 | 2) for p in self._all()) if self.ps else None

    def rss(self):
        return round(sum(p.memory_info().rss for p in self._all()) / 1048576, 1) if self.ps else None

    def allocated(self):
        """Returns the memory that the processes allocated themselves, in MiB. Resident memory also contains pages of the program's file, and the
        kernel maps more or fewer of them from run to run."""
        return round(sum(anonymous_kib(p.pid) for p in self._all()) / 1024, 1) if self.ps else None

    def peak(self):
        """Returns the maximum RSS of the first process."""
        with open(f"/proc/{self.pids[0]}/status") as f:
            return round(next(int(x.split()[1]) for x in f if x.startswith("VmHWM")) / 1024, 1)

    def threads(self):
        return sum(p.num_threads() for p in self._all()) if self.ps else None


class Bench:
    def __init__(self, a):
        self.a = a
        self.proc = Proc(*a.pid)
        self.child = None
        self.out = {"bootstrap": a.bootstrap, "label": a.label, "librdkafka": libversion()[0], "cpus": os.cpu_count(),
                    "acks": a.acks, "size": a.size, "messages": a.messages, "partitions": a.partitions, "results": []}
        self.topic = a.topic or "bench-" + uuid.uuid4().hex[:8]
        self.made = set()
        self.quiet = False
        self.payload = os.urandom(a.size) if a.random_payload else (b"0123456789abcdef" * (a.size // 16 + 1))[: a.size]

    def conf(self, **kw):
        c = {"bootstrap.servers": self.a.bootstrap, "broker.address.family": "v4", "socket.nagle.disable": True, "log_level": 3}
        for kv in self.a.conf or []:
            k, v = kv.split("=", 1)
            c[k] = v
        c.update({k.replace("_", "."): v for k, v in kw.items()})
        return c

    def admin(self):
        return AdminClient(self.conf())

    def record(self, name, **kw):
        r = {"test": name, **kw, "load1": round(os.getloadavg()[0], 2)}
        self.out["results"].append(r)
        if not self.quiet:
            print(json.dumps(r), flush=True)
        return r

    # ---- topics helper
    def ensure(self, topic, parts=None):
        if topic in self.made:
            return
        ad = self.admin()
        parts = parts or self.a.partitions
        fs = ad.create_topics([NewTopic(topic, num_partitions=parts, replication_factor=self.a.rf)], operation_timeout=LIMIT_S, request_timeout=LIMIT_S)
        try:
            fs[topic].result(LIMIT_S)
        except KafkaException as e:
            if e.args[0].code() != KafkaError.TOPIC_ALREADY_EXISTS:
                raise
        end = time.time() + LIMIT_S
        while time.time() < end:
            md = ad.list_topics(topic, timeout=LIMIT_S).topics.get(topic)
            if md and md.error is None and len(md.partitions) == parts and all(p.leader >= 0 for p in md.partitions.values()):
                break
            time.sleep(0.05)
        self.made.add(topic)

    # ---- tests
    def t_start(self):
        a = self.a
        if not a.start:
            raise SystemExit("start needs --start CMD")
        host, port = a.bootstrap.split(",")[0].rsplit(":", 1)
        c0 = calib()
        log = open(a.start_log, "ab") if a.start_log else subprocess.DEVNULL
        t0 = time.perf_counter()
        self.child = subprocess.Popen(shlex.split(a.start), stdout=log, stderr=log, start_new_session=True)
        tcp = md = None
        end = t0 + 120
        while time.perf_counter() < end:
            try:
                socket.create_connection((host, int(port)), 0.2).close()
                tcp = (time.perf_counter() - t0) * 1000
                break
            except OSError:
                if self.child.poll() is not None:
                    raise SystemExit(f"broker ended with {self.child.returncode}") from None
                time.sleep(0.002)
        ready = None
        while time.perf_counter() < end:  # without a client library: until the response to Metadata v1 without topics contains a broker
            try:
                with socket.create_connection((host, int(port)), 0.5) as s:
                    s.settimeout(2)
                    s.sendall(struct.pack(">ihhihi", 14, 3, 1, 1, -1, 0))
                    r = s.recv(65536)
                    if len(r) >= 12 and struct.unpack_from(">i", r, 8)[0] > 0:
                        ready = (time.perf_counter() - t0) * 1000
                        break
            except OSError:
                pass
            time.sleep(0.001)
        while time.perf_counter() < end:
            try:
                if self.admin().list_topics(timeout=2).brokers:
                    md = (time.perf_counter() - t0) * 1000
                    break
            except KafkaException:
                time.sleep(0.01)
        t = "bench-start-" + uuid.uuid4().hex[:6]
        self.ensure(t, 1)
        ok = []
        p = Producer(self.conf(acks=a.acks, linger_ms=0))
        p.produce(t, b"x", on_delivery=lambda e, m: ok.append(e))
        p.flush(LIMIT_S)
        first = (time.perf_counter() - t0) * 1000 if ok and ok[0] is None else None
        self.proc = Proc(self.child.pid)
        return self.record("start", tcp_ms=round(tcp, 1) if tcp else None, ready_ms=round(ready, 1) if ready else None, metadata_ms=round(md, 1) if md else None,
                           first_record_ms=round(first, 1) if first else None, rss_mib=self.proc.rss(), calib_ms=[c0, calib()])

    def t_idle(self):
        c = self.proc.cpu()
        t = time.time()
        time.sleep(self.a.idle_s)
        d = time.time() - t
        c2 = self.proc.cpu()
        return self.record("idle", allocated_mib=self.proc.allocated(), rss_mib=self.proc.rss(), threads=self.proc.threads(),
                           cpu_pct=round((c2 - c) / d * 100, 2) if c is not None else None)

    def t_warmup(self):
        t0 = time.perf_counter()
        kept, topic, repeat, lat_n = self.out["results"], self.topic, self.a.repeat, self.a.lat_n
        self.quiet, self.out["results"] = True, []
        self.topic, self.a.repeat, self.a.lat_n = topic + "-warm", 1, 1000
        ad = self.admin()
        for i in range(2):
            self.t_produce()
            self.t_consume()
            self.t_produce(1024, max(1, self.a.messages * self.a.size // 1024), self.topic + "-1024")
            self.t_consume(self.topic + "-1024")
            self.t_acklat()
            names = [f"{self.topic}-{i}-{n}" for n in range(50)]
            for f in ad.create_topics([NewTopic(n, num_partitions=self.a.topic_partitions, replication_factor=self.a.rf) for n in names], operation_timeout=LIMIT_S, request_timeout=LIMIT_S).values():
                f.result(LIMIT_S)
            for f in ad.delete_topics(names, operation_timeout=LIMIT_S, request_timeout=LIMIT_S).values():
                f.result(LIMIT_S)
        failed = [r for r in self.out["results"] if r.get("failed") or r.get("undelivered") or r.get("got") != r.get("expected")]
        self.quiet, self.out["results"] = False, kept
        self.topic, self.a.repeat, self.a.lat_n = topic, repeat, lat_n
        return self.record("warmup", seconds=round(time.perf_counter() - t0, 3), failed=len(failed))

    def t_memory(self):
        return self.record("memory", allocated_mib=self.proc.allocated(), rss_mib=self.proc.rss(), peak_mib=self.proc.peak(), threads=self.proc.threads())

    def t_produce(self, size=None, messages=None, topic=None):
        a = self.a
        size = size or a.size
        n = messages or a.messages
        topic = topic or self.topic
        self.ensure(topic)
        payload = self.payload if size == a.size else (b"0123456789abcdef" * (size // 16 + 1))[:size]
        err = [0]
        good = [0]

        def cb(e, m):
            if e is None:
                good[0] += 1
            else:
                err[0] += 1

        for rep in range(a.repeat):
            good[0] = err[0] = 0
            c0 = calib()
            conf = self.conf(acks=a.acks, linger_ms=a.linger_ms, compression_type=a.compression)
            conf.update({"batch.size": a.batch_size, "queue.buffering.max.messages": 1000000, "queue.buffering.max.kbytes": 1048576,
                         "enable.idempotence": a.idempotence})
            conf["max.in.flight.requests.per.connection"] = 5
            p = Producer(conf)
            p.list_topics(topic, timeout=LIMIT_S)
            cpu0 = self.proc.cpu()
            t0 = time.perf_counter()
            end = time.time() + a.deadline_s
            use_cb = not a.no_callback
            sent = 0
            for i in range(n):
                while True:
                    try:
                        if use_cb:
                            p.produce(topic, payload, on_delivery=cb)
                        else:
                            p.produce(topic, payload)
                        break
                    except BufferError:
                        p.poll(0.01)
                sent += 1
                if i & 1023 == 0:
                    p.poll(0)
                    if time.time() > end:
                        break
            left = p.flush(a.deadline_s)
            d = time.perf_counter() - t0
            cpu = self.proc.cpu()
            done = good[0] if use_cb else sent - left
            self.record("produce", rep=rep, size=size, sent=sent, acked=done, failed=err[0], undelivered=left, seconds=round(d, 3),
                            msgs_per_s=round(done / d), mb_per_s=round(done * size / d / 1e6, 2),
                            broker_cpu_s_per_m_msgs=round((cpu - cpu0) / max(1, done) * 1e6, 3) if cpu is not None else None,
                            broker_rss_mib=self.proc.rss(), calib_ms=[c0, calib()])

    def t_consume(self, topic=None):
        for rep in range(self.a.repeat):
            self.consume(topic or self.topic, rep)

    def consume(self, topic, rep):
        a = self.a
        c = Consumer(self.conf(group_id="bench-c-" + uuid.uuid4().hex[:6], enable_auto_commit=False, auto_offset_reset="earliest",
                               fetch_wait_max_ms=100, queued_min_messages=1000000))
        parts = [TopicPartition(topic, p, 0) for p in range(a.partitions)]
        hi = 0
        for tp in parts:
            lo, h = c.get_watermark_offsets(tp, timeout=LIMIT_S)
            hi += h - lo
        c0 = calib()
        cpu0 = self.proc.cpu()
        c.assign(parts)
        nxt = {p: None for p in range(a.partitions)}
        n = b = disorder = gaps = 0
        t0 = time.perf_counter()
        end = time.time() + a.deadline_s
        while n < hi and time.time() < end:
            for m in c.consume(10000, timeout=0.5):
                if m.error():
                    continue
                n += 1
                b += len(m.value() or b"")
                o = m.offset()
                w = nxt[m.partition()]
                if w is not None and o != w:
                    if o < w:
                        disorder += 1
                    else:
                        gaps += 1
                nxt[m.partition()] = o + 1
        d = time.perf_counter() - t0
        cpu = self.proc.cpu()
        c.close()
        return self.record("consume", rep=rep, size=int(topic.rsplit("-", 1)[1]) if topic != self.topic else a.size, expected=hi, got=n, disorder=disorder, gaps=gaps, seconds=round(d, 3), msgs_per_s=round(n / d),
                           mb_per_s=round(b / d / 1e6, 2),
                           broker_cpu_s_per_m_msgs=round((cpu - cpu0) / max(1, n) * 1e6, 3) if cpu is not None else None,
                           calib_ms=[c0, calib()])

    def t_read(self, topic=None):
        for rep in range(self.a.repeat):
            self.read(topic or self.topic, rep)

    def read(self, topic, rep):
        a = self.a
        c = Consumer(self.conf(group_id="bench-r-" + uuid.uuid4().hex[:6]))
        ends = [c.get_watermark_offsets(TopicPartition(topic, p), timeout=LIMIT_S)[1] for p in range(a.partitions)]
        c.close()
        reader = RawReader(a.bootstrap, topic, a.partitions)
        expected, n = sum(ends), 0
        c0, cpu0, own0, t0 = calib(), self.proc.cpu(), time.process_time(), time.perf_counter()
        end = time.time() + a.deadline_s
        while n < expected and time.time() < end:
            n += reader.fetch()
        d = time.perf_counter() - t0
        own, cpu = time.process_time() - own0, self.proc.cpu()
        reader.close()
        return self.record("read", rep=rep, size=int(topic.rsplit("-", 1)[1]) if topic != self.topic else a.size, expected=expected, got=n, seconds=round(d, 3),
                           msgs_per_s=round(n / d), mb_per_s=round(reader.bytes / d / 1e6, 2),
                           broker_cpu_s_per_m_msgs=round((cpu - cpu0) / max(1, n) * 1e6, 3) if cpu is not None else None,
                           client_cpu_s_per_m_msgs=round(own / max(1, n) * 1e6, 3), calib_ms=[c0, calib()])

    def t_acklat(self):
        for rep in range(self.a.repeat):
            self.acklat(rep)

    def acklat(self, rep):
        a = self.a
        t = self.topic + "-lat"
        self.ensure(t, 1)
        p = Producer(self.conf(acks=a.acks, linger_ms=0))
        v = []
        st = [0.0]

        def cb(e, m):
            if e is None:
                v.append((time.perf_counter() - st[0]) * 1000)

        c0 = calib()
        end = time.time() + a.deadline_s
        for i in range(a.lat_n + 50):
            st[0] = time.perf_counter()
            p.produce(t, self.payload, on_delivery=cb)
            p.flush(10)
            if i == 49:
                v.clear()
            if time.time() > end:
                break
        return self.record("acklat", rep=rep, size=a.size, **lat(v), calib_ms=[c0, calib()])

    def t_e2e(self):
        a = self.a
        t = self.topic + "-e2e"
        self.ensure(t, 1)
        n = int(a.rate * a.e2e_s)
        v = []
        ready = threading.Event()
        stop = threading.Event()
        warm = int(a.rate)

        def rx():
            c = Consumer(self.conf(group_id="e2e-" + uuid.uuid4().hex[:6], enable_auto_commit=False, fetch_wait_max_ms=500, fetch_min_bytes=1))
            _, h = c.get_watermark_offsets(TopicPartition(t, 0), timeout=LIMIT_S)
            c.assign([TopicPartition(t, 0, h)])
            c.poll(0.5)
            ready.set()
            got = 0
            while got < n + warm and not stop.is_set():
                m = c.poll(0.5)
                if m is None or m.error():
                    continue
                now = time.perf_counter_ns()
                got += 1
                if got > warm:
                    v.append((now - int(m.value()[:20])) / 1e6)
            c.close()

        th = threading.Thread(target=rx, daemon=True)
        th.start()
        ready.wait(LIMIT_S)
        p = Producer(self.conf(acks=a.acks, linger_ms=0))
        p.list_topics(t, timeout=LIMIT_S)
        c0 = calib()
        cpu0 = self.proc.cpu()
        pad = b"." * max(0, a.size - 20)
        t0 = time.perf_counter()
        for i in range(n + warm):
            due = t0 + i / a.rate
            while True:
                dt = due - time.perf_counter()
                if dt <= 0:
                    break
                p.poll(0)
                time.sleep(min(dt, 0.002))
            p.produce(t, b"%020d" % time.perf_counter_ns() + pad)
            p.poll(0)
        p.flush(LIMIT_S)
        th.join(LIMIT_S)
        stop.set()
        d = time.perf_counter() - t0
        cpu = self.proc.cpu()
        return self.record("e2e", rate=a.rate, size=a.size, lost=n - len(v), **lat(v),
                           broker_cpu_pct=round((cpu - cpu0) / d * 100, 1) if cpu is not None else None, calib_ms=[c0, calib()])

    def t_topics(self):
        a = self.a
        ad = self.admin()
        pre = "bt-" + uuid.uuid4().hex[:6] + "-"
        names = [pre + str(i) for i in range(a.topics)]
        c0 = calib()
        cpu0 = self.proc.cpu()
        rss0 = self.proc.rss()
        lats = []
        errs = {}
        t0 = time.perf_counter()
        end = time.time() + a.deadline_s
        made = 0
        for i in range(0, len(names), a.topic_batch):
            b = names[i:i + a.topic_batch]
            s = time.perf_counter()
            fs = ad.create_topics([NewTopic(x, num_partitions=a.topic_partitions, replication_factor=a.rf) for x in b], operation_timeout=LIMIT_S, request_timeout=LIMIT_S)
            for f in fs.values():
                try:
                    f.result(LIMIT_S)
                    made += 1
                except Exception as e:
                    k = str(e)[:80]
                    errs[k] = errs.get(k, 0) + 1
            lats.append((time.perf_counter() - s) * 1000)
            if time.time() > end:
                break
        d = time.perf_counter() - t0
        vis = None
        unseen = 0.0  # the first request is sent immediately
        seen = parts = 0
        while time.time() < end + 30:
            md = ad.list_topics(timeout=LIMIT_S)
            ours = [v.partitions.values() for k, v in md.topics.items() if k.startswith(pre)]
            seen = len(ours)
            parts = sum(p.leader >= 0 for v in ours for p in v)
            if seen >= made and parts >= made * a.topic_partitions:
                vis = time.perf_counter() - t0
                break
            time.sleep(0.5)
            unseen = time.perf_counter() - t0 - d
        cpu1 = self.proc.cpu()
        m = []
        for _ in range(5):
            s = time.perf_counter()
            ad.list_topics(timeout=LIMIT_S)
            m.append((time.perf_counter() - s) * 1000)
        rss1 = self.proc.rss()
        written = []
        p = Producer(self.conf(acks=a.acks, linger_ms=5))
        p.list_topics(timeout=LIMIT_S)
        cpu2 = self.proc.cpu()
        for x in names[:made]:
            p.produce(x, self.payload, partition=0, on_delivery=lambda e, m: written.append(e))
        p.flush(LIMIT_S)
        cpu3 = self.proc.cpu()
        bad = len(names[:made]) - sum(e is None for e in written)
        s = time.perf_counter()
        dele = 0
        for i in range(0, made, a.topic_batch):
            fs = ad.delete_topics(names[i:i + a.topic_batch], operation_timeout=LIMIT_S, request_timeout=LIMIT_S)
            for f in fs.values():
                try:
                    f.result(LIMIT_S)
                    dele += 1
                except Exception as e:
                    k = "delete: " + str(e)[:80]
                    errs[k] = errs.get(k, 0) + 1
            if time.time() > end + 60:
                break
        dd = time.perf_counter() - s
        return self.record("topics", topics=made, partitions_each=a.topic_partitions, batch=a.topic_batch, seconds=round(d, 3),
                           topics_per_s=round(made / d, 1), partitions_per_s=round(made * a.topic_partitions / d), req_p50_ms=pct(lats, 50), req_max_ms=pct(lats, 100),
                           visible_s=round(vis, 3) if vis else None, unseen_ms=round(unseen * 1000, 1),
                           metadata_topics_seen=seen, metadata_leaders_seen=parts, full_metadata_ms=pct(m, 50), first_records_failed=bad,
                           deleted=dele, delete_per_s=round(dele / dd, 1) if dd else None, errors=errs,
                           broker_cpu_ms_per_topic=round((cpu1 - cpu0) / max(1, made) * 1000, 3) if cpu1 is not None else None,
                           broker_cpu_ms_per_first_record=round((cpu3 - cpu2) / max(1, made) * 1000, 3) if cpu3 is not None else None,
                           rss_before_mib=rss0, rss_after_mib=rss1, calib_ms=[c0, calib()])

    def t_groups(self):
        a = self.a
        t = self.topic + "-grp"
        n = a.group_members
        self.ensure(t, n * 2)
        g = "g-" + uuid.uuid4().hex[:6]
        owned = {}
        stop = [threading.Event() for _ in range(n)]

        def run(i):
            c = Consumer(self.conf(group_id=g, group_protocol=a.group_protocol, auto_offset_reset="earliest", **({} if a.group_protocol == "consumer" else
                         {"session_timeout_ms": 10000, "heartbeat_interval_ms": 1000})))

            def asg(c, p):
                owned[i] = {x.partition for x in p}

            def rev(c, p):
                owned[i] = set()

            c.subscribe([t], on_assign=asg, on_revoke=rev)
            while not stop[i].is_set():
                c.poll(0.05)
                if a.group_protocol == "consumer":
                    owned[i] = {x.partition for x in c.assignment()}
            c.close()
            owned.pop(i, None)

        c0 = calib()
        t0 = time.perf_counter()
        ths = [threading.Thread(target=run, args=(i,), daemon=True) for i in range(n)]
        for x in ths:
            x.start()

        def wait(live):
            end = time.time() + 60
            while time.time() < end:
                parts = [owned.get(i, set()) for i in live]
                if all(parts) and sum(map(len, parts)) == 2 * n and len(set().union(*parts)) == 2 * n:
                    return (time.perf_counter() - t0) * 1000
                time.sleep(0.01)

        join = wait(range(n))
        t0 = time.perf_counter()
        stop[0].set()
        leave = wait(range(1, n))
        for s in stop:
            s.set()
        for x in ths:
            x.join(20)
        return self.record("groups", protocol=a.group_protocol, members=n, partitions=2 * n, stable_ms=round(join) if join else None,
                           rebalance_after_leave_ms=round(leave) if leave else None, calib_ms=[c0, calib()])

    def t_txn(self):
        a = self.a
        t = self.topic + "-txn"
        self.ensure(t, 1)
        p = Producer(self.conf(transactional_id="tx-" + uuid.uuid4().hex[:6], acks="all", linger_ms=0))
        c0 = calib()
        s = time.perf_counter()
        p.init_transactions(30)
        init = (time.perf_counter() - s) * 1000
        v = []
        t0 = time.perf_counter()
        end = time.time() + a.deadline_s
        for i in range(a.txns):
            s = time.perf_counter()
            p.begin_transaction()
            ab = i % 10 == 9
            for _ in range(a.txn_size):
                p.produce(t, (b"A" if ab else b"C") + self.payload)
            if ab:
                p.flush(30)  # an abort discards queued messages, and the check would be meaningless
            (p.abort_transaction if ab else p.commit_transaction)(30)
            v.append((time.perf_counter() - s) * 1000)
            if time.time() > end:
                break
        d = time.perf_counter() - t0
        want = sum(a.txn_size for i in range(len(v)) if i % 10 != 9)
        c = Consumer(self.conf(group_id="tx-" + uuid.uuid4().hex[:6], isolation_level="read_committed", auto_offset_reset="earliest", enable_partition_eof=True))
        c.assign([TopicPartition(t, 0, 0)])
        com = abt = 0
        e = time.time() + 30
        while time.time() < e:
            m = c.poll(1)
            if m is None:
                continue
            if m.error():
                if m.error().code() == KafkaError._PARTITION_EOF:
                    break
                continue
            if m.value()[:1] == b"A":
                abt += 1
            else:
                com += 1
        c.close()
        return self.record("txn", txns=len(v), txn_size=a.txn_size, txns_per_s=round(len(v) / d, 1), init_ms=round(init, 1), **{k: x for k, x in lat(v).items() if k != "n"},
                           committed_expected=want, committed_seen=com, aborted_seen=abt, calib_ms=[c0, calib()])

    def stop(self):
        if self.child and self.child.poll() is None:
            t = time.perf_counter()
            self.child.send_signal(signal.SIGTERM)
            try:
                self.child.wait(20)
                how = "term"
            except subprocess.TimeoutExpired:
                self.child.kill()
                self.child.wait()
                how = "kill"
            self.record("stop", how=how, ms=round((time.perf_counter() - t) * 1000, 1), rc=self.child.returncode)


def main():
    ap = argparse.ArgumentParser(formatter_class=argparse.RawDescriptionHelpFormatter, description=__doc__)
    A = ap.add_argument
    A("--bootstrap", default="127.0.0.1:9092")
    A("--messages", type=int, default=500000)
    A("--size", type=int, default=100)
    A("--acks", default="all")
    A("--tests", default="produce,consume,acklat,e2e")
    A("--label", default="")
    A("--topic")
    A("--partitions", type=int, default=1)
    A("--rf", type=int, default=1)
    A("--linger-ms", type=float, default=5)
    A("--batch-size", type=int, default=1000000)
    A("--compression", default="none")
    A("--idempotence", action="store_true")
    A("--no-callback", action="store_true", help="no per-message delivery callback (faster client; counts from flush)")
    A("--random-payload", action="store_true")
    A("--repeat", type=int, default=1)
    A("--rate", type=float, default=200)
    A("--e2e-s", type=float, default=10)
    A("--lat-n", type=int, default=1000)
    A("--topics", type=int, default=1000)
    A("--topic-partitions", type=int, default=10)
    A("--topic-batch", type=int, default=50)
    A("--group-members", type=int, default=4)
    A("--group-protocol", default="classic", choices=["classic", "consumer"])
    A("--txns", type=int, default=200)
    A("--txn-size", type=int, default=10)
    A("--idle-s", type=float, default=5)
    A("--pid", type=lambda text: [int(pid) for pid in text.split(",")], default=[], help="pids of brokers, for the CPU and RSS of all together")
    A("--start", help="command that starts the broker; run by 'start', ended at the end")
    A("--start-log")
    A("--deadline-s", type=float, default=120)
    A("--conf", action="append", help="extra librdkafka key=value (e.g. security.protocol=SASL_PLAINTEXT); repeatable")
    A("--json")
    a = ap.parse_args()
    tests = [t.partition(":")[0] for t in a.tests.split(",")]
    known = [name[2:] for name in vars(Bench) if name.startswith("t_")]
    if unknown := [t for t in tests if t not in known]:
        ap.error(f"--tests: there is no {', '.join(unknown)}; there are {', '.join(known)}")
    if a.start and "start" not in tests:
        ap.error("--start CMD is what the test start runs: name it in --tests, before the others")
    b = Bench(a)
    rc = 0
    try:
        for t in a.tests.split(","):
            name, _, size = t.partition(":")
            try:
                if size and int(size) != a.size:
                    topic = f"{b.topic}-{size}"
                    if name == "produce":
                        b.t_produce(int(size), max(1, a.messages * a.size // int(size)), topic)
                    else:
                        getattr(b, "t_" + name)(topic)
                else:
                    getattr(b, "t_" + name)()
            except Exception as e:
                rc = 1
                b.record(t, error=type(e).__name__ + ": " + str(e)[:300])
    finally:
        b.stop()
        if a.json:
            with open(a.json, "w") as f:
                json.dump(b.out, f, indent=1)
    sys.exit(rc)


if __name__ == "__main__":
    main()
