//! Tests reads that verify only their own batches.

use std::fs;

use crate::common::{FIRST, Replica, batch, small};
use crate::transactions::{end, write};
use bytes::Bytes;
use kraftig_log::{Known, Log, LogConfig};

/// The batches of a response, and the producers and first offsets of its aborted transactions.
type Response = (Bytes, Vec<(i64, i64)>);

/// Reads as a broker does. Returns `None` if that needs the verification of a segment.
fn read(log: &mut Log, offset: i64, max_bytes: usize, lists_aborted: bool) -> Option<Response> {
    log.verifies_excerpts_at(offset).then_some(())?;
    let fetched = log.fetch(offset, max_bytes, true, i64::MAX).ok()?;
    let aborted = lists_aborted.then(|| log.aborted_transactions(offset, &fetched));
    let aborted = aborted.transpose().ok()?;
    let slice = match log.excerpt(offset, &fetched, aborted.as_deref()).ok()? {
        Some(excerpt) => {
            let confirmed = excerpt.run()?;
            log.note_confirmed(&confirmed);
            confirmed.slice
        }
        None => fetched.slice?,
    };
    let aborted = aborted.iter().flatten().map(|it| (it.producer_id, it.first_offset));
    Some((slice.read().unwrap(), aborted.collect()))
}

fn reopen(replica: &Replica, end: i64) -> Log {
    replica.open(Known { clean: true, recovery_point: end, ..Known::default() }).0
}

/// Returns a closed log of two segments with two records in each batch, and the batches.
fn closed() -> (Replica, Vec<Bytes>) {
    let replica = Replica::new(small());
    let mut log = replica.create();
    let all: Vec<_> = (0..14).map(|at| batch(2 * at, 2, if at < 4 { 1 } else { 3 }, 5)).collect();
    for batch in &all {
        log.append(batch, 0).unwrap();
    }
    log.close(0).unwrap();
    (replica, all)
}

#[test]
fn an_intact_log_needs_no_verification_of_a_segment() {
    for (max_bytes, lists_aborted) in [(1, false), (200, true), (usize::MAX, true)] {
        let (replica, all) = closed();
        let mut log = reopen(&replica, 28);
        for offset in (0..28).rev() {
            let (bytes, _) = read(&mut log, offset, max_bytes, lists_aborted).unwrap();
            let expected = &all[offset as usize / 2..];
            assert!(bytes.len() >= expected[0].len() && expected.concat().starts_with(&bytes));
            assert!(log.unverified_for(offset, false).is_some());
        }
    }
}

#[test]
fn confirmed_batches_are_not_read_again() {
    let (replica, all) = closed();
    let mut log = reopen(&replica, 28);
    let needs_excerpt = |log: &mut Log, offset| {
        let fetched = log.fetch(offset, all[0].len(), true, i64::MAX).unwrap();
        log.excerpt(offset, &fetched, None).unwrap().is_some()
    };
    for offset in [2, 4] {
        read(&mut log, offset, 1, false).unwrap();
    }
    assert_eq!([0, 2, 4, 6].map(|at| needs_excerpt(&mut log, at)), [true, false, false, true]);
    log.suspect(2);
    assert!(!log.verifies_excerpts_at(2));
}

#[test]
fn batches_between_two_reads_are_not_confirmed() {
    let (replica, _) = closed();
    let mut log = reopen(&replica, 28);
    for offset in [0, 8] {
        read(&mut log, offset, 1, false).unwrap();
    }
    let fetched = log.fetch(4, 1, true, i64::MAX).unwrap();
    assert!(log.excerpt(4, &fetched, None).unwrap().is_some());
}

#[test]
fn no_changed_byte_reaches_a_reader() {
    let (intact, all) = closed();
    let names = crate::common::listing(&intact.path()).into_iter().map(|(name, _)| name);
    let is_used = |name: &String| {
        ["log", "index", "checkpoint"].contains(&name.rsplit(['.', '-']).next().unwrap())
    };
    let mut served = 0;
    for name in names.filter(is_used) {
        let original = fs::read(intact.file(&name)).unwrap();
        // Of a segment, these are the first two batches and the last two.
        let is_tried = |at: &usize| *at < 190 || at + 190 >= original.len();
        for at in (0..original.len()).filter(is_tried) {
            let (replica, mut bytes) = (intact.crash(), original.clone());
            bytes[at] ^= 1 << (at % 3);
            fs::write(replica.file(&name), bytes).unwrap();
            let mut log = reopen(&replica, 28);
            // Earlier readers, before and behind an offset, have confirmed batches.
            let offsets = (0..14).rev().chain(0..14).map(|index| 2 * index);
            for (offset, max_bytes) in offsets.zip([1000, 1, 1000].into_iter().cycle()) {
                let Some((bytes, _)) = read(&mut log, offset, max_bytes, false) else { continue };
                let expected = all[offset as usize / 2..].concat();
                assert!(expected.starts_with(&bytes), "byte {at} of {name}, offset {offset}");
                served += 1;
            }
        }
    }
    assert!(served > 5000, "{served}");
}

#[test]
fn the_file_of_another_partition_is_not_served() {
    let (replica, all) = closed();
    let path = replica.file(&format!("{FIRST}.log"));
    let size = fs::read(&path).unwrap().len();
    let other = (0..14).map(|at| batch(2 * at, 2, if at < 4 { 1 } else { 3 }, 6));
    let other = other.collect::<Vec<_>>().concat();
    assert_eq!(other.len(), all.concat().len());
    fs::write(path, &other[..size]).unwrap();
    assert_eq!(read(&mut reopen(&replica, 28), 4, 1, false), None);
}

#[test]
fn a_gap_needs_the_verification_of_its_segment() {
    let replica = Replica::new(LogConfig::default());
    let mut log = replica.create();
    for base in [0, 1, 2, 5, 6] {
        log.append_as_follower(&batch(base, 1, 0, 5), 0).unwrap();
    }
    log.close(0).unwrap();
    let mut log = reopen(&replica, 7);
    let len = |log: &mut Log, offset| read(log, offset, 1000, false).map(|(bytes, _)| bytes.len());
    let two = Some(2 * batch(0, 1, 0, 5).len());
    assert_eq!([0, 2, 3, 5].map(|offset| len(&mut log, offset)), [two, None, None, two]);
}

#[test]
fn a_listed_segment_with_gaps_needs_its_verification() {
    let replica = Replica::new(LogConfig { segment_ms: 10, ..LogConfig::default() });
    let mut log = replica.create();
    for (base, time) in [(0, 0), (2, 0), (3, 100)] {
        log.append_as_follower(&batch(base, 1, 0, time), time).unwrap();
    }
    log.close(0).unwrap();
    let log = reopen(&replica, 4);
    assert_eq!([2, 3].map(|offset| log.verifies_excerpts_at(offset)), [false, true]);
}

#[test]
fn the_offsets_of_an_empty_segment_have_no_excerpt() {
    let (replica, _) = closed();
    replica.remove_manifest();
    for extension in ["log", "index", "timeindex"] {
        fs::write(replica.file(&format!("{FIRST}.{extension}")), b"").unwrap();
    }
    let log = reopen(&replica, 28);
    assert_eq!([0, 27].map(|offset| log.verifies_excerpts_at(offset)), [false, true]);
}

#[test]
fn the_last_segment_needs_its_stored_end() {
    let (replica, _) = closed();
    let log = replica.open_clean();
    assert_eq!([0, 27].map(|offset| log.verifies_excerpts_at(offset)), [true, false]);
}

#[test]
fn a_changed_index_of_aborted_transactions_misleads_no_reader() {
    let intact = Replica::new(LogConfig::default());
    let mut log = intact.create();
    for commits in [false, true, false] {
        write(&mut log, 1, 1);
        write(&mut log, 3, 1);
        end(&mut log, 1, commits);
        end(&mut log, 3, true);
    }
    log.close(0).unwrap();
    let name = format!("{FIRST}.txnindex");
    let original = fs::read(intact.file(&name)).unwrap();
    let flipped =
        (0..original.len()).flat_map(|at| [(at, 2), (at, 4), (at, 8)]).map(|(at, bit)| {
            let mut bytes = original.clone();
            bytes[at] ^= bit;
            bytes
        });
    let shorter = [Vec::new(), original[..original.len() / 2].to_vec()];
    for bytes in flipped.chain(shorter).chain([original.clone()]) {
        let replica = intact.crash();
        fs::write(replica.file(&name), &bytes).unwrap();
        let mut log = reopen(&replica, 12);
        // This reader does not verify the list.
        read(&mut log, 0, usize::MAX, false);
        for (offset, producer) in [(0, 1), (1, 3), (4, 1), (5, 3), (8, 1), (9, 3)] {
            let response = read(&mut log, offset, 1, true);
            assert!(response.is_some() || bytes != original, "offset {offset}");
            let Some((_, listed)) = response else { continue };
            let is_skipped = listed.iter().any(|it| it.0 == producer && it.1 <= offset);
            assert_eq!(is_skipped, offset % 8 == 0, "offset {offset} with {bytes:?}");
        }
    }
}
