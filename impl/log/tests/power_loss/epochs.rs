//! Tests that a flush includes the leader epochs with which a log was created.

use std::path::Path;
use std::sync::Arc;

use kraftig_log::disk::simulated::Disk;
use kraftig_log::disk::{create_dir_durably, replace};
use kraftig_log::{Known, Log, LogConfig};

use crate::store::TOPIC;

/// A power loss may leave only the epochs of a new log, which is then created again.
#[test]
fn the_epochs_of_an_earlier_attempt_do_not_return() {
    let path = Path::new("/simulated/epochs");
    let left_path = Path::new("/simulated/epochs-left");
    let config = Arc::new(LogConfig { index_bytes: 4096, ..LogConfig::default() });
    let disk = Disk::mount(path);
    let directory = path.join("t-0");
    create_dir_durably(&directory).unwrap();
    replace(&directory.join("leader-epoch-checkpoint"), b"0\n1\n0 0\n").unwrap();
    let mut log = Log::create(&directory, TOPIC, Some(2), config.clone(), 0).unwrap();
    log.flush(0).unwrap();
    log.close(0).unwrap();
    for seed in 0..40 {
        let _left = disk.after_power_loss(left_path, seed);
        let known = Known { clean: true, ..Known::default() };
        let (log, _) = Log::open(&left_path.join("t-0"), known, config.clone(), 0).unwrap();
        assert_eq!(log.epoch_boundaries(), [(2, 0)], "seed {seed}");
    }
}
