//! `--once`: compares the whole logs of each partition.

use std::collections::BTreeMap;
use std::ops::Range;
use std::process::ExitCode;
use std::time::Duration;

use kraftig_client::Client;
use kraftig_tools_common::output::Output;
use kraftig_tools_common::time::now_ms;
use tokio::time;

use super::batches::{Batches, Summary};
use super::bounds::{Offsets, later_starts};
use super::cluster::{self, Partition};
use super::keys::{self, Keys, Value};
use super::page::Damage;
use super::printing::Printer;
use super::replica::{Cursor, Replica, Trouble};
use super::report::{Finding, Kind, Report, Side, Verdict, members, named, sides};

/// Maximum number of comparisons of a partition whose metadata changes meanwhile.
const MAX_ATTEMPTS: usize = 3;
/// Time in which a replica that is not in sync has to catch up. There may be thousands of them.
const OUT_OF_SYNC_TIMEOUT: Duration = Duration::from_millis(200);
/// Minimum timeout for a request, so that replicas are also read with `--timeout-ms 0`. A broker
/// holds a fetch for up to 5 s while it verifies or downloads the records.
const MIN_RESPONSE_TIMEOUT: Duration = Duration::from_secs(6);

pub(super) struct Settings {
    pub(super) fetch_bytes: i32,
    /// Time in which an in-sync replica has to catch up.
    pub(super) timeout: Duration,
    pub(super) by_key: bool,
    pub(super) max_key_bytes: usize,
    pub(super) json: bool,
}

impl Settings {
    fn response_timeout(&self) -> Duration {
        self.timeout.max(MIN_RESPONSE_TIMEOUT)
    }
}

/// Compares the partitions one after the other, and prints the results.
pub(super) async fn run(
    client: &Client,
    partitions: Vec<Partition>,
    settings: &Settings,
    out: &mut Output,
) -> ExitCode {
    let mut printer = Printer::new(settings.json);
    let mut unreachable = BTreeMap::new();
    let mut has_metadata_timed_out = false;
    for mut partition in partitions {
        let mut report = compare(client, &partition, settings, &mut unreachable).await;
        // An election, a reassignment or a new `cleanup.policy` may have caused the findings.
        for _ in 1..MAX_ATTEMPTS {
            if report.verdict() == Verdict::Equal || has_metadata_timed_out {
                break;
            }
            let found =
                time::timeout(settings.response_timeout(), changed(client, &partition)).await;
            has_metadata_timed_out = found.is_err();
            let Ok(Some(current)) = found else { break };
            partition = current;
            report = compare(client, &partition, settings, &mut unreachable).await;
        }
        printer.partition(&partition, &report, out);
    }
    printer.finish(out)
}

/// Returns the partition's metadata if it has changed.
async fn changed(client: &Client, partition: &Partition) -> Option<Partition> {
    let all = cluster::partitions(client, Some(&partition.topic), None).await.ok()?;
    all.into_iter().find(|it| it.index == partition.index).filter(|it| it != partition)
}

async fn compare(
    client: &Client,
    partition: &Partition,
    settings: &Settings,
    unreachable: &mut BTreeMap<i32, String>,
) -> Report {
    let by_key = settings.by_key || partition.cleanup.is_compacted;
    let mut report = Report::new(&partition.replicas, by_key);
    let mut replicas = Vec::new();
    for &id in &partition.replicas {
        if let Some(why) = unreachable.get(&id) {
            report.add(Finding::unread(id, why));
            continue;
        }
        let is_in_sync = partition.in_sync.contains(&id);
        let timeout = if is_in_sync { settings.timeout } else { OUT_OF_SYNC_TIMEOUT };
        let (response_timeout, fetch_bytes) = (settings.response_timeout(), settings.fetch_bytes);
        replicas.push(Replica { client, partition, id, timeout, response_timeout, fetch_bytes });
    }
    let mut comparison = Comparison { partition, replicas, report, unreachable };
    let highest = comparison.catch_up().await;
    // The remaining replicas have caught up, whatever the metadata says.
    for replica in &mut comparison.replicas {
        replica.timeout = settings.timeout;
    }
    comparison.report.offsets = highest.stable();
    if highest.last_stable < highest.high_watermark {
        let (first, last) = (highest.last_stable, highest.high_watermark - 1);
        let note = format!("Offsets {first} to {last} are not compared: a transaction is open.");
        comparison.report.notes.push(note);
    }
    if highest.start > 0 {
        comparison.compare_starts().await;
    }
    if by_key {
        comparison.compare_keys(Keys::new(settings.max_key_bytes)).await;
    } else {
        comparison.compare_batches().await;
    }
    comparison.report
}

/// The comparison of one partition.
struct Comparison<'a> {
    partition: &'a Partition,
    /// The replicas that can still be compared.
    replicas: Vec<Replica<'a>>,
    report: Report,
    /// The brokers that have not responded, with the reason. Later partitions do not wait for them.
    unreachable: &'a mut BTreeMap<i32, String>,
}

impl<'a> Comparison<'a> {
    fn replica(&self, id: i32) -> Option<Replica<'a>> {
        self.replicas.iter().find(|replica| replica.id == id).copied()
    }

    fn exclude(&mut self, id: i32, finding: Finding) {
        self.replicas.retain(|replica| replica.id != id);
        self.report.add(finding);
    }

    /// Returns the result of a read. After a failure it excludes the replica.
    fn unless_failed<T>(&mut self, id: i32, result: Result<T, Trouble>) -> Option<T> {
        result.map_err(|trouble| self.give_up(id, trouble)).ok()
    }

    fn give_up(&mut self, id: i32, trouble: Trouble) {
        let finding = match trouble {
            Trouble::Unreachable(why) => {
                Finding::unread(id, self.unreachable.entry(id).or_insert(why))
            }
            Trouble::Unavailable(why) => Finding::unread(id, &why),
            Trouble::Damaged(Damage { offset, why }) => {
                let text = format!("Replica {id} has a damaged batch at offset {offset}: {why}.");
                Finding::new(Kind::Damaged, vec![vec![id]], Some(offset), text)
            }
        };
        self.exclude(id, finding);
    }

    /// Returns the offsets of each replica as soon as they satisfy a condition, or after a timeout.
    async fn offsets(&mut self, is_awaited: &dyn Fn(Offsets) -> bool) -> Vec<(i32, Offsets)> {
        let mut all = Vec::new();
        for replica in self.replicas.clone() {
            let offsets = replica.offsets(is_awaited).await;
            all.extend(self.unless_failed(replica.id, offsets).map(|it| (replica.id, it)));
        }
        all
    }

    /// Returns the highest offsets of the replicas, and excludes those that do not reach them.
    async fn catch_up(&mut self) -> Offsets {
        let all = self.offsets(&|_| true).await;
        let highest = all.iter().map(|it| it.1).fold(Offsets::default(), Offsets::highest);
        if all.iter().any(|it| it.1.shortfall(highest).is_some()) {
            for (id, offsets) in self.offsets(&|it| it.shortfall(highest).is_none()).await {
                if let Some(shortfall) = offsets.shortfall(highest) {
                    self.exclude(id, shortfall.finding(id));
                }
            }
        }
        highest
    }

    /// Reports the replicas whose logs start elsewhere than the leader's.
    async fn compare_starts(&mut self) {
        if self.partition.leader < 0 {
            for finding in later_starts(&self.offsets(&|_| true).await) {
                self.report.add(finding);
            }
        }
        // A leader that cannot be read has been reported.
        let Some(leader) = self.replica(self.partition.leader) else { return };
        let offsets = leader.offsets(&|_| true).await;
        let Some(Offsets { start: expected, .. }) = self.unless_failed(leader.id, offsets) else {
            return;
        };
        // Followers adopt the log start offset of the leader with their next fetch.
        let all = self.offsets(&|offsets| offsets.start >= expected).await;
        let followers = all.iter().filter(|it| it.0 != leader.id);
        let starts: Vec<_> = followers.map(|(id, offsets)| (*id, offsets.start)).collect();
        for (ids, start) in sides(&starts).into_iter().filter(|side| side.1 != expected) {
            let fact = format!("The log starts at offset {start} on {}", named(&ids));
            let (offset, text) = if start < expected {
                (start, format!("{fact}, but the leader has deleted all records below {expected}."))
            } else {
                let record = leader.first_record(expected..start).await;
                let Some(record) = self.unless_failed(leader.id, record) else { return };
                let cleanup = self.partition.cleanup;
                let is_due = |timestamp| cleanup.may_expire(now_ms().saturating_sub(timestamp));
                let Some(record) = record.filter(|record| !is_due(record.timestamp)) else {
                    self.report.notes.push(format!("{fact}, and at {expected} on the leader."));
                    continue;
                };
                let offset = record.offset;
                (offset, format!("{fact}, but the leader's record at {offset} has not expired."))
            };
            self.report.add(Finding::new(Kind::LogStart, vec![ids], Some(offset), text));
        }
    }

    /// Stops comparing the offsets that a replica has deleted.
    fn raise_start(&mut self, log_start: i64) {
        let offsets = &mut self.report.offsets;
        offsets.start = log_start.clamp(offsets.start, offsets.end);
    }

    async fn compare_batches(&mut self) {
        let offsets = self.report.offsets.clone();
        let mut cursors: Vec<_> =
            self.replicas.iter().map(|replica| Cursor::new(*replica, offsets.clone())).collect();
        let mut batches = Batches::new(offsets.start);
        let mut heads = Vec::new();
        loop {
            heads.clear();
            for cursor in &mut cursors {
                let id = cursor.replica.id;
                let head = cursor.peek().await.map(|head| head.map(Summary::of));
                heads.extend(self.unless_failed(id, head).map(|head| (id, head)));
                self.raise_start(cursor.log_start);
            }
            cursors.retain(|cursor| self.replica(cursor.replica.id).is_some());
            let Some(last_offset) = batches.compare(&heads, &mut self.report) else { break };
            for cursor in &mut cursors {
                cursor.skip(last_offset);
            }
        }
        batches.finish(&mut self.report);
    }

    /// The module [`keys`] explains the steps.
    async fn compare_keys(&mut self, mut table: Keys) {
        loop {
            self.read_keys(&mut table, self.report.offsets.clone()).await;
            let now = self.catch_up().await.stable();
            self.raise_start(now.start);
            let offsets = self.report.offsets.clone();
            self.read_keys(&mut table, offsets.end.max(now.start)..now.end).await;
            let ids: Vec<i32> = self.replicas.iter().map(|replica| replica.id).collect();
            for suspect in table.suspects(&offsets, &ids) {
                if self.report.is_full() {
                    self.report.count(&members(&suspect));
                } else if let Some(key) = self.confirm(&suspect).await {
                    self.report.add(keys::finding(key, &suspect));
                }
            }
            if !table.next_round() {
                return;
            }
        }
    }

    async fn read_keys(&mut self, table: &mut Keys, offsets: Range<i64>) {
        for replica in self.replicas.clone() {
            if let Err(trouble) = add_records(table, Cursor::new(replica, offsets.clone())).await {
                self.give_up(replica.id, trouble);
            }
        }
    }

    /// Returns the key of a suspect if a replica still has the value that was read from it.
    async fn confirm(&mut self, suspect: &[Side<Option<Value>>]) -> Option<Vec<u8>> {
        for (ids, value) in suspect {
            for &id in ids {
                let Some((replica, value)) = self.replica(id).zip(*value) else { continue };
                let record =
                    replica.first_record(value.offset..value.offset.saturating_add(1)).await;
                if let Some(found) = self.unless_failed(id, record).flatten() {
                    return found.key;
                }
            }
        }
        None
    }
}

async fn add_records(table: &mut Keys, mut cursor: Cursor<'_>) -> Result<(), Trouble> {
    let id = cursor.replica.id;
    while let Some(stored) = cursor.take().await? {
        stored.visit(&mut |record| table.add(id, record))?;
    }
    Ok(())
}
