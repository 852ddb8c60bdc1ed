//! Checks the responses to Fetch and `ListOffsets` against the logs.

use std::collections::{HashMap, HashSet};
use std::ops::Range;

use kraftig_spec::partition::client_trace::{
    Batches, FetchRequest, FetchResponse, ListedOffset, Partition, Position, Read, Served,
};
use kraftig_spec::partition::{Answer, Ends, Fetch, FetchError, Isolation, Reader};
use kraftig_spec::producer::aborted_in;
use kraftig_spec::types::{Epoch, NodeId, Offset};
use kraftig_wire::ErrorCode;

use super::consumers::{OtherPartitions, check_header, check_nothing};
use super::sessions::{Positions, Sent, Sessions, is_incremental};
use super::timeline::{Context, Moment, Offsets, Time, Timeline, any_passes};
use super::{Rule, without_request};
use crate::Deviation;
use crate::cleanup::check_announcement;
use crate::partition::{EVERYWHERE, Running};
use crate::repair::{DAMAGED, check_read};

/// The first version of Fetch with the log start offset.
const LOG_START_VERSION: i16 = 5;
/// The first version of Fetch with the rack of the consumer.
const RACK_VERSION: i16 = 11;
/// The first version of Fetch with tagged fields, which have the purges.
const PURGES_VERSION: i16 = 12;
/// The timestamp in `ListOffsets` that requests the record with the largest timestamp.
const MAX_TIMESTAMP: i64 = -3;
/// The error in the trace of a response that a quota has emptied. Its session continues.
const THROTTLED: i16 = ErrorCode::THROTTLING_QUOTA_EXCEEDED.0;
/// Why the records of a response are excused.
const TRUNCATED: &str = "the log was truncated meanwhile";

/// The reads that a process has received.
#[derive(Default)]
pub(super) struct Reads {
    fetches: HashMap<u64, (Time, FetchRequest)>,
    /// The fetches of replicas that repair their logs.
    repairs: HashMap<u64, (Time, FetchRequest)>,
    /// The fetches and partitions whose response has only an empty batch.
    headers: HashSet<(u64, Partition)>,
    lists: HashMap<u64, Time>,
    sessions: Sessions,
}

/// A fetch of one partition.
struct Query {
    since: Time,
    version: i16,
    reader: Reader,
    follower: Option<(NodeId, i64)>,
    /// `None` if the session is unknown.
    position: Option<Position>,
    /// Whether the response to a consumer has only an empty batch.
    is_header: bool,
    others: OtherPartitions,
}

impl Reads {
    pub(super) fn fetch(&mut self, context: &Context<'_>, number: u64, request: &FetchRequest) {
        self.fetches.insert(number, (context.now(), request.clone()));
    }

    pub(super) fn repair_fetch(
        &mut self,
        context: &Context<'_>,
        number: u64,
        request: &FetchRequest,
    ) {
        self.repairs.insert(number, (context.now(), request.clone()));
    }

    pub(super) fn header_sent(&mut self, number: u64, partition: &Partition) {
        self.headers.insert((number, partition.clone()));
    }

    pub(super) fn list_offsets(&mut self, context: &Context<'_>, number: u64) {
        self.lists.insert(number, context.now());
    }

    /// Checks a response to Fetch. Returns the number of checked partitions.
    pub(super) fn fetched(
        &mut self,
        context: &Context<'_>,
        number: u64,
        response: &FetchResponse,
    ) -> Result<u64, Deviation> {
        if let Some((since, request)) = self.repairs.remove(&number) {
            return check_donation(context, since, &request, response);
        }
        let (since, request) =
            self.fetches.remove(&number).ok_or_else(|| without_request(number))?;
        let positions = self.sessions.take(&request);
        let FetchRequest { version, follower, isolation_level, .. } = request;
        let reader = Reader::of_fetch(follower.is_some(), isolation_level, version >= RACK_VERSION);
        let others = OtherPartitions::of(response.reads.iter().map(|(_, read)| read));
        let mut checked = 0;
        for (partition, read) in &response.reads {
            let is_out_of_range = *read == Read::Error(ErrorCode::OFFSET_OUT_OF_RANGE.0);
            let has_offsets =
                matches!(read, Read::Served(_) | Read::Purged(..) | Read::Diverging(_));
            // Other errors claim nothing about the log.
            if !has_offsets && !is_out_of_range {
                continue;
            }
            let position = positions.as_ref().and_then(|all| all.get(partition)).map(|it| it.0);
            if position.is_none() && positions.is_some() {
                let why = format!("the response has {partition:?}, which is not requested");
                return Err(Rule::ReadIsFromLog.broken(why));
            }
            let is_header =
                !self.headers.is_empty() && self.headers.remove(&(number, partition.clone()));
            let query = Query { since, version, reader, follower, position, is_header, others };
            context.check(partition, Rule::ReaderIsServed, |timeline, running| {
                query.check(timeline, running, read)
            })?;
            checked += 1;
        }
        match (response.session, positions) {
            (Ok(id), Some(mut positions)) => {
                if is_incremental(&request, id) {
                    check_omitted(context, since, reader, &positions, response)?;
                }
                for (partition, read) in &response.reads {
                    if let Some((_, sent)) = positions.get_mut(partition) {
                        *sent = Sent::of(read);
                    }
                }
                self.sessions.put(id, &request, positions);
            }
            (Err(THROTTLED), Some(positions)) if is_incremental(&request, request.session.0) => {
                self.sessions.put(request.session.0, &request, positions);
            }
            _ => {}
        }
        Ok(checked)
    }

    /// Checks a response to `ListOffsets`. Returns the number of checked partitions.
    pub(super) fn offsets_listed(
        &mut self,
        context: &Context<'_>,
        number: u64,
        reader: Reader,
        offsets: &[(Partition, ListedOffset)],
    ) -> Result<u64, Deviation> {
        let since = self.lists.remove(&number).ok_or_else(|| without_request(number))?;
        for (partition, listed) in offsets {
            context.check(partition, Rule::ReaderIsServed, |timeline, _| {
                let moments = timeline.since(since).iter().rev();
                any_passes(moments.map(|moment| check_listed(moment, reader, listed)), || {
                    Rule::ReaderIsServed.broken("the replica has no log")
                })
            })?;
        }
        Ok(offsets.len() as u64)
    }
}

impl Query {
    fn check(&self, timeline: &Timeline, running: &Running, read: &Read) -> Result<(), Deviation> {
        let moments = timeline.since(self.since);
        match read {
            Read::Diverging(end) => self.check_decision(timeline, Answer::Diverging(*end)),
            Read::Served(served) | Read::Purged(served, _) => {
                if self.follower.is_some() {
                    self.check_decision(timeline, Answer::Records)?;
                }
                let has_offsets = |Moment { offsets, .. }: &&Moment| {
                    offsets.high_watermark == served.high_watermark
                        && (offsets.start == served.log_start || self.version < LOG_START_VERSION)
                };
                let candidates = moments.iter().rev().filter(has_offsets);
                let announced =
                    if let Read::Purged(_, purges) = read { Some(*purges) } else { None };
                let is_copied = self.follower.is_some()
                    && self.version >= PURGES_VERSION
                    && served.batches.is_some();
                let copied_from = self.position.filter(|_| is_copied).map(|it| it.offset);
                let check = |moment: &Moment| {
                    self.check_served(moment, running, served)?;
                    check_announcement(moment.offsets.purges, announced, copied_from)
                };
                any_passes(candidates.map(check), || {
                    let now = moments.last().map(|moment| moment.offsets);
                    let why = format!("the response has {served:?}, and the replica {now:?}");
                    Rule::OffsetsAreCurrent.broken(why)
                })
            }
            // The log may have lost the offset after the decision.
            Read::Error(_) if self.follower.is_some() => self
                .check_decision(timeline, Answer::Records)
                .or_else(|_| self.check_decision(timeline, Answer::Error(FetchError::OutOfRange))),
            Read::Error(_) => self.check_out_of_range(moments),
            Read::Redirected(_) => Ok(()),
        }
    }

    /// Checks that the core has decided on `answer` for exactly this fetch.
    fn check_decision(&self, timeline: &Timeline, answer: Answer) -> Result<(), Deviation> {
        let is_it = |fetch: &Fetch| {
            let Fetch { from, broker_epoch, leader_epoch, offset, last_epoch } = *fetch;
            self.follower == Some((from, broker_epoch))
                && self
                    .position
                    .is_none_or(|it| it == Position { leader_epoch, offset, last_epoch })
        };
        let mut decided = timeline.answers.iter().rev().take_while(|it| it.0 > self.since);
        let was_decided = decided.any(|(_, fetch, decision)| is_it(fetch) && *decision == answer);
        Rule::FollowerGetsDecision.require(was_decided, || {
            let Self { follower, position, .. } = self;
            format!("the core has not decided on {answer:?} for {follower:?} at {position:?}")
        })
    }

    /// A consumer that receives this error resets its position, and may skip records.
    fn check_out_of_range(&self, moments: &[Moment]) -> Result<(), Deviation> {
        let Some(Position { offset, .. }) = self.position else {
            Rule::OffsetsAreCurrent.excused("the fetch session is unknown");
            return Ok(());
        };
        let is_known = moments.iter().any(|Moment { replica, offsets, .. }| {
            let is_in_sync = replica.is_leader() || replica.known().isr.contains(&replica.id());
            is_in_sync && !(offsets.start..=offsets.end).contains(&offset)
        });
        Rule::OffsetsAreCurrent.require(is_known, || {
            format!(
                "{offset} is reported as out of range, and the replica has it or is not in sync"
            )
        })
    }

    fn check_served(
        &self,
        moment: &Moment,
        running: &Running,
        served: &Served,
    ) -> Result<(), Deviation> {
        let (offsets, history) = (moment.offsets, &running.batches);
        check_reader(moment, self.reader, self.position.and_then(|it| it.leader_epoch))?;
        let last_stable_offset = served.last_stable_offset;
        Rule::OffsetsAreCurrent.require(may_be_stable(offsets, last_stable_offset), || {
            format!(
                "the last stable offset is {last_stable_offset}, and the replica has {offsets:?}"
            )
        })?;
        let requested = self.position.map(|position| position.offset);
        let is_in_range = requested.is_none_or(|it| (offsets.start..=offsets.end).contains(&it));
        Rule::ReadIsFromLog.require(is_in_range, || {
            format!("{requested:?} is served from a log from {} to {}", offsets.start, offsets.end)
        })?;
        // Large responses are read from their files while they are sent, so a truncation may have
        // replaced the uncommitted records for a follower.
        let is_same_log = offsets.generation == history.generation();
        let (isolation, is_consumer) = (self.reader.isolation, self.follower.is_none());
        let visible = isolation.visible_end(ends(offsets, last_stable_offset));
        let Some(batches) = served.batches else {
            let from = requested.filter(|from| is_consumer && is_same_log && *from < visible);
            // A trace has no batches for bytes that cannot be parsed.
            if from.is_some_and(|from| running.repair.may_serve_damage(from)) {
                Rule::FetchHasRecords.excused(DAMAGED);
                return Ok(());
            }
            return from.map_or(Ok(()), |from| check_nothing(history, from..visible, self.others));
        };
        if !is_same_log && (!is_consumer || self.is_header) {
            Rule::ReadIsFromLog.excused(TRUNCATED);
            return Ok(());
        }
        let from = requested.unwrap_or(batches.offset);
        if self.is_header {
            check_read(&moment.holes, from, batches.end)?;
            return check_header(history, from..visible, batches);
        }
        let is_intact = check_batches(moment, running, from..visible, batches, is_consumer)?;
        if !is_intact || !isolation.lists_aborted() {
            return Ok(());
        }
        let is_known = history.unchanged_from() < EVERYWHERE && history.knows_aborted(from);
        if !is_same_log || offsets.stable.is_none() || !is_known {
            Rule::AbortedAreListed.excused("the transactions of the log are unknown");
            return Ok(());
        }
        // Without a position, the first batch may begin before the log.
        check_aborted(running, from.max(offsets.start), batches.end, &served.aborted)
    }
}

/// Checks the partitions of a session that an incremental response omits.
fn check_omitted(
    context: &Context<'_>,
    since: Time,
    reader: Reader,
    positions: &Positions,
    response: &FetchResponse,
) -> Result<(), Deviation> {
    let rule = Rule::OmittedIsUnchanged;
    // A follower gets no records while they are throttled or verified, which no trace shows.
    let expects_records = response.reads.is_empty() && reader.isolation != Isolation::None;
    let check = |moment: &Moment, running: &Running, (position, sent): (Position, Sent)| {
        let (offsets, history) = (moment.offsets, &running.batches);
        let Offsets { high_watermark, start: log_start, .. } = offsets;
        let serves = moment.replica.serves(reader, position.leader_epoch);
        let is_sent = sent == Sent::Unknown || sent == Sent::Offsets { high_watermark, log_start };
        rule.require(serves.is_ok() && is_sent, || {
            format!(
                "a response omits it after {sent:?}; the replica has {offsets:?}, and the core \
                 returns {serves:?} for {reader:?} at {position:?}"
            )
        })?;
        let stable = offsets.stable.filter(|it| it.is_exact).map_or(log_start, |it| it.at_most);
        let visible = position.offset..reader.isolation.visible_end(ends(offsets, stable));
        if expects_records && !visible.is_empty() && offsets.generation == history.generation() {
            check_nothing(history, visible, OtherPartitions::default())?;
        }
        Ok(())
    };
    let returned: HashSet<_> = response.reads.iter().map(|(partition, _)| partition).collect();
    let omitted = positions.iter().filter(|(partition, _)| !returned.contains(partition));
    let results = omitted.map(|(partition, state)| {
        context.check(partition, rule, |timeline, running| {
            let moments = timeline.since_notified(since).iter().rev();
            any_passes(moments.map(|moment| check(moment, running, *state)), || {
                rule.broken("the replica has no log")
            })
        })
    });
    // The report must not depend on the order of the map.
    results.filter_map(Result::err).min_by(|a, b| a.why.cmp(&b.why)).map_or(Ok(()), Err)
}

/// Checks a response to a replica that repairs its log. A replica in any role sends its
/// batches, also those above its high watermark. Returns the number of checked partitions.
fn check_donation(
    context: &Context<'_>,
    since: Time,
    request: &FetchRequest,
    response: &FetchResponse,
) -> Result<u64, Deviation> {
    let mut checked = 0;
    for (partition, read) in &response.reads {
        let (Read::Served(served) | Read::Purged(served, _)) = read else { continue };
        let Some(batches) = served.batches else { continue };
        let Some((_, position)) = request.positions.iter().find(|(it, _)| it == partition) else {
            let why = format!("the response has {partition:?}, which is not requested");
            return Err(Rule::ReadIsFromLog.broken(why));
        };
        context.check(partition, Rule::ReaderIsServed, |timeline, running| {
            let check = |moment: &Moment| {
                let readable = position.offset..moment.offsets.end;
                check_batches(moment, running, readable, batches, false).map(drop)
            };
            any_passes(timeline.since(since).iter().rev().map(check), || {
                Rule::ReaderIsServed.broken("the replica has no log")
            })
        })?;
        checked += 1;
    }
    Ok(checked)
}

/// Checks the batches of a response, for a reader that may receive the offsets `readable`. Returns
/// `false` if they are excused as damaged.
fn check_batches(
    moment: &Moment,
    running: &Running,
    readable: Range<Offset>,
    batches: Batches,
    is_consumer: bool,
) -> Result<bool, Deviation> {
    let (history, Range { start: from, end: visible }) = (&running.batches, readable);
    check_read(&moment.holes, from, batches.end)?;
    let stored = history.between(from, batches.end).iter().copied();
    let expected = Batches::of(stored.filter(|batch| !(is_consumer && batch.is_empty())));
    if expected != Some(batches) && running.repair.may_serve_damage(from.max(batches.offset)) {
        Rule::ReadIsFromLog.excused(DAMAGED);
        return Ok(false);
    }
    Rule::ReadIsVisible.require(batches.end <= visible, || {
        format!("the records end at {}, and those for this reader at {visible}", batches.end)
    })?;
    if moment.offsets.generation != history.generation() {
        Rule::ReadIsFromLog.excused(TRUNCATED);
    } else if from < history.known_from() {
        Rule::ReadIsFromLog.excused("the trace lacks the batches");
    } else if from < history.unchanged_from() {
        Rule::ReadIsFromLog.excused("a compaction has changed the batches");
    } else {
        Rule::ReadIsFromLog.require(expected == Some(batches), || {
            format!("a read from {from} returns {batches:?}, and the log has {expected:?}")
        })?;
    }
    Ok(true)
}

fn check_reader(moment: &Moment, reader: Reader, epoch: Option<Epoch>) -> Result<(), Deviation> {
    Rule::ReaderIsServed.checked();
    moment.replica.serves(reader, epoch).map_err(|error| {
        let why =
            format!("{reader:?} in epoch {epoch:?} is served, and the core returns {error:?}");
        Rule::ReaderIsServed.broken(why)
    })
}

fn may_be_stable(offsets: Offsets, offset: Offset) -> bool {
    match offsets.stable {
        Some(stable) if stable.is_exact => offset == stable.at_most,
        Some(stable) => offset <= stable.at_most,
        None => offset <= offsets.high_watermark,
    }
}

fn ends(offsets: Offsets, last_stable_offset: Offset) -> Ends {
    Ends { last_stable_offset, high_watermark: offsets.high_watermark, log_end: offsets.end }
}

/// A consumer skips the records of a listed producer from the first offset to the next abort
/// marker. So the list may have later transactions, but no earlier ones. It may lack those whose
/// records a compaction has removed.
fn check_aborted(
    running: &Running,
    from: Offset,
    end: Offset,
    listed: &[(i64, i64)],
) -> Result<(), Deviation> {
    let (history, is_remote) = (&running.batches, running.is_remote(from));
    let up_to = |end: i64, first_marker: Offset| -> HashSet<(i64, i64)> {
        let aborted = aborted_in(history.aborted(), &(from.0..end)).into_iter();
        let aborted = aborted.filter(|it| it.last_offset >= first_marker.0);
        aborted.map(|it| (it.producer_id, history.compared_first(it.first_offset, from))).collect()
    };
    let last = listed.iter().map(|(_, first)| first.saturating_add(1)).max();
    let required = up_to(end.0, history.unchanged_from());
    let mut allowed = up_to(last.unwrap_or_default().max(end.0), Offset::ZERO);
    let revived = running.revived(from).iter();
    allowed
        .extend(revived.map(|it| (it.producer_id, history.compared_first(it.first_offset, from))));
    let listed: HashSet<_> =
        listed.iter().map(|(id, first)| (*id, history.compared_first(*first, from))).collect();
    let is_complete =
        required.is_subset(&listed) || is_remote && history.has_nothing_to_skip(from, end);
    let is_skipped = |producer_id: i64, offset: Offset| {
        let since = history.last_abort(producer_id, from..offset).map_or(i64::MIN, |it| it.0);
        listed.iter().any(|(id, first)| {
            *id == producer_id && since < *first && *first <= offset.0.max(from.0)
        })
    };
    let is_right = is_complete && listed.is_subset(&allowed)
        || history.tolerates_damaged_list(from..end, &is_skipped);
    Rule::AbortedAreListed.require(is_right, || {
        format!("a read from {from} to {end} lists {listed:?}, and the log has {required:?}")
    })
}

fn check_listed(moment: &Moment, reader: Reader, listed: &ListedOffset) -> Result<(), Deviation> {
    let (offsets, ListedOffset { leader_epoch, timestamp, offset }) = (moment.offsets, *listed);
    check_reader(moment, reader, leader_epoch)?;
    let stable = offsets.stable.map_or(offsets.high_watermark, |stable| stable.at_most);
    let visible = reader.isolation.visible_end(ends(offsets, stable));
    let is_by_time = timestamp >= 0 || timestamp == MAX_TIMESTAMP;
    let is_about_end = timestamp == ListedOffset::LATEST || is_by_time && offset < Offset::ZERO;
    Rule::ReaderIsServed
        .require(!is_about_end || moment.replica.knows_end(reader.isolation), || {
            format!("{listed:?} is returned before the records of former leaders are committed")
        })?;
    let is_right = match timestamp {
        ListedOffset::LATEST if reader.isolation == Isolation::Committed => {
            may_be_stable(offsets, offset)
        }
        ListedOffset::LATEST => offset == visible,
        ListedOffset::EARLIEST => offset == offsets.start,
        _ => !is_by_time || offset < visible,
    };
    Rule::OffsetsAreCurrent
        .require(is_right, || format!("{reader:?} receives {listed:?} from {offsets:?}"))
}
