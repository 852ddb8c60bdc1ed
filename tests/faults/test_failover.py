#!/usr/bin/env python3
"""Measures how long a cluster is without a controller, for any KRaft implementation.

    failover.py --format 'kraftig storage format -t {id} -c {file}' --start 'kraftig server start {file}' [--rounds 20]
    failover.py --format 'kafka storage format -t {id} -c {file}' --start 'kafka server-start {file}' --mode term
    failover.py ... --also-format '...' --also-start '...'      controller 2 of 1, 2, 3 is of the other kind

Needs: pip install confluent-kafka psutil.

Starts 3 controllers and 1 broker as processes on loopback (default timeouts, only ports and directories set), keeps creating topics
through the broker, one every --every-ms without waiting, and --rounds times ends the active controller (kill: SIGKILL, term: SIGTERM)
and restarts it. The result of a round is the time from the signal to the first acknowledged creation that was sent after it;
'floor' is the same time without ending a controller (until the next creation, in the client and in the broker).
At the end every acknowledged topic must exist (otherwise the exit status is 1). Prints one line of JSON per round and one with p50/p90/max.
The number of creations and the duration are limited; only processes that the script started are ended.
"""
import argparse
import base64
import json
import os
import shlex
import shutil
import signal
import struct
import subprocess
import sys
import tempfile
import threading
import time
import uuid

from confluent_kafka.admin import AdminClient, NewTopic
from tests.harness.ports import free_ports
from tests.harness.waiting import LIMIT_S
from tests.harness.raw_client import Client

UNDER_WAY = 5  # maximum number of pending creations
COMMON = """listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT
controller.listener.names=CONTROLLER
inter.broker.listener.name=PLAINTEXT
offsets.topic.replication.factor=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
"""


def main():
    ap = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    ap.add_argument("--format", required=True)
    ap.add_argument("--start", required=True)
    ap.add_argument("--also-format")
    ap.add_argument("--also-start")
    ap.add_argument("--mode", choices=["kill", "term"], default="kill")
    ap.add_argument("--rounds", type=int, default=10)
    ap.add_argument("--every-ms", type=float, default=10)
    ap.add_argument("--settle-s", type=float, default=3)
    ap.add_argument("--limit-s", type=float, default=LIMIT_S, help="a round that takes longer is a failure")
    ap.add_argument("--set", action="append", default=[], help="key=value, for every node")
    ap.add_argument("--keep", action="store_true")
    a = ap.parse_args()

    d = tempfile.mkdtemp(prefix="failover-")
    port, *ports = free_ports(4)
    voters = ",".join(f"{i}@127.0.0.1:{p}" for i, p in enumerate(ports, 1))
    cid = "-"
    while cid.startswith("-"):  # Kafka does not generate such ids: a command line would parse them as a flag
        cid = base64.urlsafe_b64encode(uuid.uuid4().bytes).decode().rstrip("=")
    procs, files = {}, {}
    for i in (1, 2, 3, 4):
        role = "controller" if i < 4 else "broker"
        lst = f"CONTROLLER://127.0.0.1:{ports[i - 1]}" if i < 4 else f"PLAINTEXT://127.0.0.1:{port}"
        files[i] = f"{d}/{i}.properties"
        with open(files[i], "w") as f:
            f.write(f"process.roles={role}\nnode.id={i}\ncontroller.quorum.voters={voters}\nlisteners={lst}\nlog.dirs={d}/{i}\n" + COMMON)
            if i == 4:
                f.write(f"advertised.listeners={lst}\n")
            f.write("".join(x + "\n" for x in a.set))

    def other(i):
        return a.also_start and i in (2,)

    def start(i):
        cmd = (a.also_start if other(i) else a.start).format(file=files[i], id=cid)
        procs[i] = subprocess.Popen(shlex.split(cmd), stdout=open(f"{d}/{i}.log", "ab"), stderr=subprocess.STDOUT, start_new_session=True)

    def fmt(i):
        cmd = (a.also_format if other(i) else a.format).format(file=files[i], id=cid)
        subprocess.run(shlex.split(cmd), check=True, stdout=subprocess.DEVNULL, stderr=open(f"{d}/{i}.log", "ab"))

    def quorum(test=lambda leader, epoch, high, ends: True):
        """Returns the quorum state that the broker reports, as soon as it passes the test."""
        end = time.time() + LIMIT_S
        while True:
            try:
                with Client(port, limit_s=3) as client:
                    found = client.quorum()
                if test(*found):
                    return found
                why = str(found)
            except (OSError, LookupError, struct.error) as e:  # there is no leader
                why = str(e)
            if time.time() > end:
                raise SystemExit(f"the quorum is not well after {LIMIT_S} s: {why}; logs in {d}")
            time.sleep(0.1)

    ok = True
    try:
        for i in files:
            fmt(i)
        t0 = time.time()
        for i in files:
            start(i)
        adm = AdminClient({"bootstrap.servers": f"127.0.0.1:{port}", "log_level": 0, "socket.timeout.ms": 60000, "reconnect.backoff.ms": 5, "reconnect.backoff.max.ms": 20})
        end = time.time() + LIMIT_S
        while True:
            try:
                list(adm.create_topics([NewTopic("up", 1, 1)], operation_timeout=5, request_timeout=5).values())[0].result()
                break
            except Exception as e:
                if "already exists" in str(e):  # created by an earlier attempt whose response was late
                    break
                if time.time() > end:
                    raise SystemExit(f"cluster did not come up in {LIMIT_S} s: {e}; logs in {d}") from None
                time.sleep(0.05)
        print(json.dumps({"up_s": round(time.time() - t0, 3)}), flush=True)

        acked, failed, why, lock, stop, seq = {}, [0], {}, threading.Lock(), threading.Event(), [0]

        def prober():
            while not stop.is_set():
                # On a busy machine a creation may take longer than the interval between two; without a limit, the number of pending ones would grow.
                if seq[0] - len(acked) - failed[0] >= UNDER_WAY:
                    stop.wait(0.001)
                    continue
                seq[0] += 1
                n, t = f"f-{seq[0]}", time.monotonic()

                def done(fut, n=n, t=t):
                    e = fut.exception()
                    with lock:
                        if e is None or "already exists" in str(e):  # a retry by the broker may find the topic of its first attempt
                            acked[n] = (t, time.monotonic())
                        else:
                            failed[0] += 1
                            k = str(e)[:120]
                            why[k] = why.get(k, 0) + 1
                try:
                    list(adm.create_topics([NewTopic(n, 1, 1)], operation_timeout=30, request_timeout=35).values())[0].add_done_callback(done)
                except Exception:
                    failed[0] += 1
                stop.wait(a.every_ms / 1000)
        th = threading.Thread(target=prober, daemon=True)
        th.start()
        time.sleep(a.settle_s)
        floor = []
        for _ in range(10):  # the same measurement without ending a controller: the overhead of the script
            t0 = time.monotonic()
            while time.monotonic() - t0 < 5:
                with lock:
                    v = [x[1] for x in acked.values() if x[0] > t0]
                if v:
                    floor.append(min(v) - t0)
                    break
                time.sleep(0.002)
        floor.sort()
        figs = []
        for r in range(a.rounds):
            leader = quorum()[0]
            p = procs[leader]
            t0 = time.monotonic()
            os.kill(p.pid, signal.SIGKILL if a.mode == "kill" else signal.SIGTERM)
            got = None
            while time.monotonic() - t0 < a.limit_s:
                with lock:
                    v = [x[1] for x in acked.values() if x[0] > t0]
                if v:
                    got = min(v) - t0
                    break
                time.sleep(0.002)
            p.wait(LIMIT_S)
            start(leader)
            time.sleep(a.settle_s)
            # The restarted controller has caught up.
            now, ep, *_ = quorum(lambda leader, epoch, hw, ends: len(ends) == 3 and min(ends.values()) >= hw - 50 and hw > 0)
            figs.append(got)
            ok = ok and got is not None
            print(json.dumps({"round": r, "ended": leader, "leader_now": now, "epoch": ep, "seconds": got and round(got, 4)}), flush=True)
        stop.set()
        th.join()
        end = time.time() + LIMIT_S
        while time.time() < end and len(acked) + failed[0] < seq[0]:
            time.sleep(0.1)
        # The response comes from the controller; the broker fetches the record a moment later.
        while (lost := sorted(set(acked) - set(adm.list_topics(timeout=LIMIT_S).topics))) and time.time() < end:
            time.sleep(0.1)
        v = sorted(x for x in figs if x is not None)
        rss = {}
        try:
            import psutil
            rss = {i: round(psutil.Process(p.pid).memory_info().rss / 1048576, 1) for i, p in procs.items()}
        except Exception:
            pass
        print(json.dumps({"mode": a.mode, "rounds": len(figs), "p50_s": round(v[len(v) // 2], 4) if v else None, "p90_s": round(v[int(len(v) * .9)], 4) if v else None,
                          "max_s": round(v[-1], 4) if v else None, "floor_p50_s": round(floor[len(floor) // 2], 4) if floor else None, "floor_max_s": round(floor[-1], 4) if floor else None, "sent": seq[0], "acked": len(acked), "failed": failed[0], "failures": why, "acked_but_lost": len(lost), "rss_mib": rss}), flush=True)
        ok = ok and not lost
    finally:
        for p in procs.values():
            if p.poll() is None:
                p.terminate()
        for p in procs.values():
            try:
                p.wait(20)
            except subprocess.TimeoutExpired:
                p.kill()
        if a.keep:
            print("kept", d)
        else:
            shutil.rmtree(d, ignore_errors=True)
    sys.exit(0 if ok else 1)


if __name__ == "__main__":
    main()
