//! Plans the faults that need certain settings. Each group of them has random numbers of its own. A
//! seed keeps its other faults, except for those that would disturb a long sequence.

use fastrand::Rng;
use kraftig_spec::controller::ELR_VERSION;

use super::guarantee::Guarantee;
use super::plan::{Kind, LAST_START_MS, Planned};
use crate::cluster::plan::random;
use crate::cluster::settings::{Settings, pick};
use crate::cluster::workloads::{Removal, Workload};

/// The time until the workloads have created their topics, and have written to them.
const FIRST_START_MS: u64 = 900;
/// Of this many faults that would disturb a sequence, one remains.
const FAULTS_PER_REMAINING_ONE: u8 = 6;
/// One seed of this many has a move, if its settings allow that.
const SEEDS_PER_MOVE: u8 = 2;
/// One seed of this many has an overtaken change of an ISR, if a leader may commit records alone.
const SEEDS_PER_OVERTAKEN_CHANGE: u8 = 6;
/// One seed of this many has a replaced disk, if the guarantees cover that.
const SEEDS_PER_REPLACEMENT: u8 = 2;
/// One seed of this many has swapped addresses.
const SEEDS_PER_SWAP: u8 = 10;
/// A seed with tiered storage has each of these faults of its store with a probability of 1/2.
const MAX_STORE_FAULTS: u8 = 4;
const SEEDS_PER_STORE_FAULT: u8 = 2;
/// The time until logs have closed segments.
const FIRST_DAMAGE_MS: u64 = 2000;
/// No damage is planned this close to the end of the faults, so that they also strike its repair.
const LAST_DAMAGE_MS: u64 = 4000;
/// The time that a mishap of a single node has before the next one.
const MISHAP_MS: u64 = 3500;

/// Adds these faults to the others of a seed, unless it has none.
pub(crate) fn add_special(faults: &mut Vec<Planned>, settings: &Settings, seed: u64) {
    if faults.is_empty() {
        return;
    }
    if settings.workloads.contains(&Workload::Cleanup) {
        let kinds: &[Kind] = match settings.removal {
            Removal::Purges => &[Kind::MissedPurge],
            Removal::Compaction => &[Kind::HiddenDivergence],
            Removal::DeleteRecords => &[Kind::MissedDeletion, Kind::DeletionWithoutFollowers],
        };
        begin_with(faults, kinds, &mut random(seed, "cleanup faults"));
    } else if settings.min_insync_replicas() == 1 {
        let random = &mut random(seed, "overtaken ISR changes");
        if random.u8(..SEEDS_PER_OVERTAKEN_CHANGE) == 0 {
            begin_with(faults, &[Kind::OvertakenIsrChange], random);
        }
    }
    // An administrator requires that each clean shutdown counts. One during a move may not.
    let has_admin = settings.workloads.contains(&Workload::Admin);
    if !has_admin && settings.nodes.iter().any(|node| node.disks > 1) {
        let random = &mut random(seed, "moves");
        faults.extend(sometimes(Kind::MovedReplicas, SEEDS_PER_MOVE, settings, random));
    }
    if !Guarantee::new(settings).replaceable().is_empty() {
        let random = &mut random(seed, "replaced disks");
        faults.extend(sometimes(Kind::ReplacedDisk, SEEDS_PER_REPLACEMENT, settings, random));
    }
    // `records` compares all records of the replicas. The sequences of `cleanup` need each broker.
    let has = |workload: Workload| settings.workloads.contains(&workload);
    if has(Workload::Records) && !has(Workload::Cleanup) && Guarantee::new(settings).admits_losses()
    {
        let random = &mut random(seed, "interrupted flushes");
        let at_ms = random.u64(FIRST_START_MS..settings.faults_ms / 2);
        faults.push(planned(Kind::InterruptedFlush, at_ms, random));
    }
    // It comes late, when the sequences have mostly ended. Only these seeds compare the values.
    let compacts = has(Workload::Cleanup) && settings.removal != Removal::DeleteRecords;
    if compacts && Guarantee::new(settings).admits_losses() {
        let random = &mut random(seed, "interrupted compactions");
        let at_ms = settings.faults_ms - random.u64(2000..3000);
        faults.push(planned(Kind::InterruptedCompaction, at_ms, random));
    }
    if settings.has_tiering() {
        let random = &mut random(seed, "store faults");
        let fault = |_| sometimes(Kind::FailingStore, SEEDS_PER_STORE_FAULT, settings, random);
        faults.extend((0..MAX_STORE_FAULTS).filter_map(fault));
    }
    let random = &mut random(seed, "swapped addresses");
    faults.extend(sometimes(Kind::SwappedAddresses, SEEDS_PER_SWAP, settings, random));
    faults.sort_by_key(|fault| fault.at_ms);
}

/// Adds the damage of a seed that has some, also if it has no other fault.
pub(crate) fn add_damage(faults: &mut Vec<Planned>, settings: &Settings, seed: u64) {
    if !settings.has_damage {
        return;
    }
    let random = &mut random(seed, "damaged files");
    let seeds_per_outage = if settings.min_insync_replicas() == 1 { 2 } else { 8 };
    let mut kinds = Vec::new();
    if random.u8(..seeds_per_outage) == 0 && settings.feature(ELR_VERSION) > 0 {
        kinds.push(Kind::DamagedLeader);
    } else if random.u8(..3) == 0 {
        kinds.push(Kind::DamagedPair);
    }
    kinds.extend(vec![Kind::DamagedFile; random.usize(1..=2)]);
    // A partition is damaged only once, so the kinds with more conditions come first.
    let time = |_| random.u64(FIRST_DAMAGE_MS..settings.faults_ms - LAST_DAMAGE_MS);
    let mut times: Vec<u64> = (0..kinds.len()).map(time).collect();
    times.sort_unstable();
    faults.extend(kinds.into_iter().zip(times).map(|(kind, at_ms)| planned(kind, at_ms, random)));
    faults.sort_by_key(|fault| fault.at_ms);
}

/// Returns all faults of a seed with mishaps. With others, no time could be promised to a client.
pub(crate) fn mishaps(settings: &Settings, random: &mut Rng) -> Vec<Planned> {
    use Kind::{LastingFullDisk, RemovedSegments, RestoredCopy};
    let first_ms = FIRST_DAMAGE_MS + random.u64(..1000);
    if !settings.is_single_node() {
        return vec![planned(LastingFullDisk, first_ms, random)];
    }
    let kinds = [LastingFullDisk, RemovedSegments, RemovedSegments, RestoredCopy, RestoredCopy];
    let (certain, mut faults) = (random.u64(..3), Vec::new());
    for turn in 0..3 {
        if turn == certain || random.bool() {
            let kind = pick(random, &kinds);
            faults.push(planned(kind, first_ms + turn * MISHAP_MS, random));
        }
    }
    faults
}

/// Returns the only fault of a seed with a scenario.
pub(crate) fn lasting(random: &mut Rng) -> Planned {
    planned(Kind::Lasting, 0, random)
}

/// Lets the faults begin with long sequences, which need an otherwise healthy cluster.
fn begin_with(faults: &mut Vec<Planned>, kinds: &[Kind], random: &mut Rng) {
    let (mut at_ms, mut sequences) = (FIRST_START_MS + random.u64(..600), Vec::new());
    for kind in kinds {
        sequences.push(planned(*kind, at_ms, random));
        at_ms += kind.profile().occupies_ms;
    }
    faults.retain(|fault| fault.at_ms >= at_ms || random.u8(..FAULTS_PER_REMAINING_ONE) == 0);
    faults.extend(sequences);
}

/// Returns a fault at any time, for one seed of `seeds`.
fn sometimes(kind: Kind, seeds: u8, settings: &Settings, random: &mut Rng) -> Option<Planned> {
    let at_ms = random.u64(FIRST_START_MS..settings.faults_ms - LAST_START_MS);
    (random.u8(..seeds) == 0).then(|| planned(kind, at_ms, random))
}

fn planned(kind: Kind, at_ms: u64, random: &mut Rng) -> Planned {
    let (length_ms, seed) = (random.u64(kind.profile().length_ms), random.u32(..));
    Planned { kind, at_ms, moment: None, length_ms, seed }
}
