//! An open loop: produces records at a fixed rate, however late the responses are.
//!
//! The records of a millisecond, a *tick*, go to one partition, which is chosen at random. They are
//! sent at the end of the tick. As in Kafka's producer, each leader has one connection with a limit
//! of requests in flight. While that is reached, ticks accumulate, and the next request has larger
//! batches for several partitions. Latencies count from the start of the tick, so they include
//! every wait in this program. With a period of more than a millisecond, there is a pause without
//! records after each tick.
//!
//! The program uses no files. Its input starts with frames: a Produce request of version 7 for one
//! topic without partitions, and batches with the records of 1, 2, ... ticks. It prints the time of
//! the first tick, in microseconds since 1970. The load ends at a further line or at the end of the
//! input. The program awaits all responses, and prints its figures as a line of JSON.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, BufReader, Read, Write};
use std::net::TcpStream;
use std::num::{NonZeroU64, NonZeroUsize};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{self, Receiver, Sender};
use std::thread;
use std::time::{Duration, Instant, SystemTime};

use crate::{Result, SIZE_BYTES, TIMEOUT, await_line, connect};

const TICK: Duration = Duration::from_millis(1);
/// The default of `max.in.flight.requests.per.connection`.
const MAX_IN_FLIGHT: usize = 5;
/// The position of the topic's name in a response, after the correlation id and the topic count.
const TOPIC_AT: usize = 8;
/// The length of a partition's part of a response.
const PARTITION_BYTES: usize = 30;
/// The length of the throttle time at the end of a response.
const THROTTLE_BYTES: usize = 4;

/// The state that all threads share.
struct Load {
    /// A request without its size and without the number of its partitions.
    request_start: Vec<u8>,
    /// The batch at index `i` has the records of `i + 1` ticks.
    batches: Vec<Vec<u8>>,
    /// The port of each partition's leader.
    leaders: Vec<u16>,
    started: Instant,
    /// The time from the start of one tick to that of the next.
    period_ms: NonZeroU64,
    /// The first tick that need not be sent. It only decreases.
    end: AtomicUsize,
}

/// A request in flight.
struct Request {
    ticks: Vec<usize>,
    partitions: usize,
    /// The time by which the sleep before this request was too long.
    overslept: Duration,
}

/// An acknowledged tick.
struct Sample {
    tick: usize,
    latency: Duration,
    overslept: Duration,
}

/// Sends at most `max_ticks` ticks to the partitions, whose leaders have the ports `leaders`.
pub(crate) fn run(
    max_ticks: usize,
    period_ms: NonZeroU64,
    batch_count: NonZeroUsize,
    leaders: Vec<u16>,
) -> Result<()> {
    let mut request_start = read_frame(&mut io::stdin())?;
    request_start.truncate(request_start.len().saturating_sub(size_of::<i32>()));
    let batches =
        (0..batch_count.get()).map(|_| read_frame(&mut io::stdin())).collect::<io::Result<_>>()?;
    let mut connections = Vec::new();
    for &port in leaders.iter().collect::<BTreeSet<_>>() {
        let socket = connect(port)?;
        socket.set_read_timeout(Some(TIMEOUT))?;
        socket.set_write_timeout(Some(TIMEOUT))?;
        connections.push((port, socket));
    }
    let (started, since_1970) = (Instant::now(), SystemTime::UNIX_EPOCH.elapsed()?);
    let load = Arc::new(Load {
        request_start,
        batches,
        leaders,
        started,
        period_ms,
        end: max_ticks.into(),
    });
    println!("{}", since_1970.as_micros());

    let stopped = Arc::clone(&load);
    // It is not joined: after an error, the program exits without further input.
    thread::spawn(move || {
        let _ = await_line();
        stopped.stop();
    });
    let samples = thread::scope(|scope| {
        let load = &load;
        let threads: Vec<_> = connections
            .iter()
            .map(|(port, socket)| scope.spawn(move || load.exchange(*port, socket)))
            .collect();
        threads
            .into_iter()
            .map(|thread| thread.join().expect("no thread panics"))
            .collect::<Result<Vec<_>>>()
    })?;
    load.print(samples.into_iter().flatten().collect());
    Ok(())
}

impl Load {
    fn stop(&self) {
        let current = self.started.elapsed().as_millis() as u64 / self.period_ms;
        self.end.fetch_min(current as usize + 1, Ordering::Relaxed);
    }

    fn start_of(&self, tick: usize) -> Instant {
        self.started + Duration::from_millis(tick as u64 * self.period_ms.get())
    }

    /// Returns a partition that looks random, and is the same in every run.
    fn partition_of(&self, tick: usize) -> usize {
        let mix = |bits: u64| (bits ^ (bits >> 32)).wrapping_mul(0x9E37_79B9_7F4A_7C15);
        (mix(mix(mix(tick as u64))) >> 32) as usize % self.leaders.len()
    }

    /// Runs the connection to one leader.
    fn exchange(&self, port: u16, socket: &TcpStream) -> Result<Vec<Sample>> {
        let (request_sender, requests) = mpsc::channel();
        let (permit_sender, permits) = mpsc::channel();
        (0..MAX_IN_FLIGHT).try_for_each(|_| permit_sender.send(()))?;
        thread::scope(|scope| {
            let sending = scope.spawn(move || self.send(port, socket, &permits, &request_sender));
            let received = self.receive(socket, requests, permit_sender);
            if received.is_err() {
                self.stop();
            }
            let sent = sending.join().expect("no thread panics");
            received.and_then(|samples| sent.map(|()| samples))
        })
        .map_err(|error| format!("the leader at port {port}: {error}").into())
    }

    fn send(
        &self,
        port: u16,
        mut socket: &TcpStream,
        permits: &Receiver<()>,
        requests: &Sender<Request>,
    ) -> Result<()> {
        let mut own_ticks = (0..usize::MAX)
            .take_while(|&tick| tick < self.end.load(Ordering::Relaxed))
            .filter(|&tick| self.leaders[self.partition_of(tick)] == port)
            .peekable();
        let mut frame = Vec::new();
        while let Some(first) = own_ticks.next() {
            permits.recv()?;
            let overslept = sleep_until(self.start_of(first) + TICK);
            let (mut ticks, now) = (vec![first], Instant::now());
            while ticks.len() < self.batches.len()
                && let Some(tick) = own_ticks.next_if(|&tick| self.start_of(tick) + TICK <= now)
            {
                ticks.push(tick);
            }
            let partitions = self.encode(&ticks, &mut frame);
            // The receiving thread is notified first, so that it also notices a failed write.
            requests.send(Request { ticks, partitions, overslept })?;
            socket.write_all(&frame)?;
        }
        Ok(())
    }

    /// Replaces `frame` with the request for `ticks`. Returns the number of its partitions.
    fn encode(&self, ticks: &[usize], frame: &mut Vec<u8>) -> usize {
        let mut counts = BTreeMap::<usize, usize>::new();
        for &tick in ticks {
            *counts.entry(self.partition_of(tick)).or_default() += 1;
        }
        let int32 = |number: usize| (number as u32).to_be_bytes();
        frame.resize(SIZE_BYTES, 0);
        frame.extend(&self.request_start);
        frame.extend(int32(counts.len()));
        for (&partition, count) in &counts {
            let batch = &self.batches[count - 1];
            frame.extend(int32(partition));
            frame.extend(int32(batch.len()));
            frame.extend(batch);
        }
        let size = int32(frame.len() - SIZE_BYTES);
        frame[..SIZE_BYTES].copy_from_slice(&size);
        counts.len()
    }

    #[expect(clippy::needless_pass_by_value, reason = "closing the channels ends the sender")]
    fn receive(
        &self,
        socket: &TcpStream,
        requests: Receiver<Request>,
        permits: Sender<()>,
    ) -> Result<Vec<Sample>> {
        let mut reader = BufReader::new(socket);
        let mut samples = Vec::with_capacity(self.end.load(Ordering::Relaxed));
        for Request { ticks, partitions, overslept } in requests {
            let response = read_frame(&mut reader)?;
            let now = Instant::now();
            check(&response, partitions).map_err(|error| format!("tick {}: {error}", ticks[0]))?;
            let sample = |tick| Sample { tick, latency: now - self.start_of(tick), overslept };
            samples.extend(ticks.into_iter().map(sample));
            // The sending thread ends after its last request.
            let _ = permits.send(());
        }
        Ok(samples)
    }

    /// Prints the number of ticks of each partition, and the times of each tick.
    fn print(&self, mut samples: Vec<Sample>) {
        let mut ticks = vec![0_usize; self.leaders.len()];
        for sample in &samples {
            ticks[self.partition_of(sample.tick)] += 1;
        }
        // Only some connections may have sent ticks after the end.
        samples.retain(|sample| sample.tick < self.end.load(Ordering::Relaxed));
        samples.sort_unstable_by_key(|sample| sample.tick);
        let (latencies, overslept): (Vec<_>, Vec<_>) =
            samples.iter().map(|one| (one.latency.as_micros(), one.overslept.as_micros())).unzip();
        print!(r#"{{"ticks": {ticks:?}, "latencies_us": {latencies:?}, "#);
        println!(r#""overslept_us": {overslept:?}}}"#);
    }
}

/// Returns the time by which the sleep was too long, or zero if none was needed.
fn sleep_until(time: Instant) -> Duration {
    time.checked_duration_since(Instant::now()).map_or(Duration::ZERO, |remaining| {
        thread::sleep(remaining);
        time.elapsed()
    })
}

/// Returns the next frame without its size.
fn read_frame(reader: &mut impl Read) -> io::Result<Vec<u8>> {
    let mut size = [0; SIZE_BYTES];
    reader.read_exact(&mut size)?;
    let mut frame = vec![0; u32::from_be_bytes(size) as usize];
    reader.read_exact(&mut frame)?;
    Ok(frame)
}

/// Checks that a response has this number of partitions, and no error.
fn check(response: &[u8], partitions: usize) -> Result<()> {
    let name_length = response.get(TOPIC_AT..).and_then(<[u8]>::first_chunk);
    let name_length = usize::from(u16::from_be_bytes(*name_length.ok_or("a short response")?));
    let partitions_at = TOPIC_AT + size_of::<i16>() + name_length + size_of::<i32>();
    if response.len() != partitions_at + partitions * PARTITION_BYTES + THROTTLE_BYTES {
        return Err(format!("{} bytes for {partitions} partitions", response.len()).into());
    }
    for part in response[partitions_at..].as_chunks::<PARTITION_BYTES>().0 {
        let index = i32::from_be_bytes([part[0], part[1], part[2], part[3]]);
        let error = i16::from_be_bytes([part[4], part[5]]);
        if error != 0 {
            return Err(format!("partition {index} has the error {error}").into());
        }
    }
    Ok(())
}
