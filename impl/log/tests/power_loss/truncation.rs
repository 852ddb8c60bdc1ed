//! Tests a power loss after a start that has found an interrupted truncation.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use kraftig_log::disk::simulated::{Access, Disk};
use kraftig_log::{Known, Log, LogConfig};
use kraftig_wire::batch::BatchBuilder;

use crate::store::TOPIC;

/// Removed batches that return could precede later ones, so that no leader notices the divergence.
#[test]
fn batches_that_a_start_has_not_found_do_not_return() {
    let path = Path::new("/simulated/truncation");
    let left_path = Path::new("/simulated/truncation-left");
    let config = Arc::new(LogConfig { index_bytes: 4096, ..LogConfig::default() });
    let end_at_start = |root: &Path| {
        let (log, _) = Log::open(&root.join("t-0"), Known::default(), config.clone(), 0).unwrap();
        log.end_offset()
    };
    let disk = Disk::mount(path);
    let mut log = Log::create(&path.join("t-0"), TOPIC, Some(0), config.clone(), 0).unwrap();
    for offset in 0..3 {
        let mut batch = BatchBuilder::new(offset, 0, 0);
        batch.push(None, Some(b"value"));
        log.append(&batch.build(), 0).unwrap();
    }
    log.flush(0).unwrap();

    // The process ends after it has shortened the file, and before it has flushed it.
    let has_failed = AtomicBool::new(false);
    disk.observe(move |access, file| {
        let is_cut = access == Access::Flush && file.extension().is_some_and(|it| it == "log");
        let fails = is_cut && !has_failed.swap(true, Ordering::Relaxed);
        if fails { Err(io::Error::other("the process has ended")) } else { Ok(()) }
    });
    assert!(log.truncate_to(1, 0).is_err());
    drop(log);
    assert_eq!(end_at_start(path), 1);

    for seed in 0..40 {
        let _left = disk.after_power_loss(left_path, seed);
        assert_eq!(end_at_start(left_path), 1, "seed {seed}");
    }
}
