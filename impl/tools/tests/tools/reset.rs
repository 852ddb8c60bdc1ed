//! `kraftig quorum reset` on the directories of stopped nodes.

use std::fs;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use super::recover::{CLUSTER, files, kraftig};
use super::running::stop;

const FETCH_AGAIN: [&str; 3] = ["quorum", "reset", "--fetch-again"];
const ACCEPT_LOSS: [&str; 3] = ["quorum", "reset", "--accept-loss"];
const LOG: &str = "data/__cluster_metadata-0";
const SEGMENT: &str = "data/__cluster_metadata-0/00000000000000000000.log";
const ONLY_VOTER: &str = "process.roles=broker,controller\n\
    listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0\n\
    controller.quorum.voters=1@127.0.0.1:9093\n\
    metadata.max.idle.interval.ms=0";

fn configured(base: &Path, lines: &str) -> PathBuf {
    let (file, data) = (base.join("server.properties"), base.join("data"));
    let common = "node.id=1\ncontroller.listener.names=CONTROLLER";
    fs::write(&file, format!("{common}\nlog.dirs={}\n{lines}\n", data.display())).unwrap();
    file
}

#[track_caller]
fn succeeds(command: &[&str], file: &Path) -> String {
    let (status, printed, error) = kraftig(command, file);
    assert_eq!(status, Some(0), "{error}");
    printed
}

#[track_caller]
fn refuses(command: &[&str], file: &Path, words: &str) {
    let before = files(file.parent().unwrap());
    let (status, printed, error) = kraftig(command, file);
    assert_eq!((status, printed.as_str()), (Some(1), ""), "{error}");
    assert!(error.contains(words), "{error}");
    assert_eq!(files(file.parent().unwrap()), before, "something was changed");
}

/// Starts a node, calls `while_ready`, and stops it. The error is the log of a node that has ended
/// before.
fn run_node(file: &Path, while_ready: impl FnOnce()) -> Result<(), String> {
    let mut command = Command::new(env!("CARGO_BIN_EXE_kraftig"));
    command.args(["server", "start"]).arg(file).env_remove("RUST_LOG");
    let mut node = command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let (mut log, mut printed) = (BufReader::new(node.stderr.take().unwrap()), String::new());
    while !printed.contains("is ready after") && log.read_line(&mut printed).unwrap() > 0 {}
    if printed.contains("is ready after") {
        while_ready();
        stop(node, log);
        Ok(())
    } else {
        node.wait().unwrap();
        Err(printed)
    }
}

/// Formats and runs the only voter of a cluster. Returns its configuration.
fn only_voter(base: &Path) -> PathBuf {
    let file = configured(base, ONLY_VOTER);
    succeeds(&["storage", "format", "--cluster-id", CLUSTER], &file);
    run_node(&file, || ()).unwrap();
    file
}

/// Returns the position and the offset of each batch of a segment, and then those of its end.
fn boundaries(segment: &[u8]) -> Vec<(usize, i64)> {
    let mut boundaries = vec![(0, 0)];
    for batch in kraftig_wire::batch::batches(segment.to_vec().into()) {
        let batch = batch.unwrap();
        let position = boundaries.last().unwrap().0 + batch.header().size();
        boundaries.push((position, batch.header().next_offset()));
    }
    boundaries
}

#[test]
fn wrong_calls_change_nothing() {
    let base = tempfile::tempdir().unwrap();
    let file = configured(base.path(), ONLY_VOTER);
    for flags in [&["quorum", "reset"][..], &["quorum", "reset", "--fetch-again", "--accept-loss"]]
    {
        let (status, _, error) = kraftig(flags, &file);
        assert_eq!(status, Some(2), "{error}");
        assert!(error.contains("--fetch-again") && error.contains("--accept-loss"), "{error}");
    }
    refuses(&FETCH_AGAIN, &file, "kraftig storage format");
    only_voter(base.path());
    let mut running = Vec::new();
    run_node(&file, || running.extend([FETCH_AGAIN, ACCEPT_LOSS].map(|it| kraftig(&it, &file))))
        .unwrap();
    for (status, _, error) in running {
        assert!(status == Some(1) && error.contains("A node is running on"), "{error}");
    }
    refuses(&FETCH_AGAIN, &file, "Correct controller.quorum.voters first");
    refuses(&ACCEPT_LOSS, &file, "is not known to have lost any records");
    fs::remove_dir_all(base.path().join(LOG)).unwrap();
    refuses(&ACCEPT_LOSS, &file, "there is no metadata log");
}

#[test]
fn fetch_again_keeps_the_log_of_a_broker() {
    let base = tempfile::tempdir().unwrap();
    only_voter(base.path());
    let segment = fs::read(base.path().join(SEGMENT)).unwrap();
    let broker = "process.roles=broker\nlisteners=PLAINTEXT://127.0.0.1:0\n\
        controller.quorum.voters=2@127.0.0.1:9093";
    let file = configured(base.path(), broker);
    // An interrupted reset can be repeated.
    for _ in 0..2 {
        let printed = succeeds(&FETCH_AGAIN, &file);
        assert!(printed.contains("*-stray") && !printed.contains("add-controller"), "{printed}");
        assert!(!base.path().join(SEGMENT).exists());
        assert_eq!(fs::read(base.path().join(format!("{SEGMENT}.1.set-aside"))).unwrap(), segment);
    }
}

#[test]
fn a_dynamic_voter_needs_another_controller_to_fetch_from() {
    let base = tempfile::tempdir().unwrap();
    let with = |servers: &str| {
        let own = "process.roles=controller\nlisteners=CONTROLLER://localhost:9093";
        configured(base.path(), &format!("{own}\ncontroller.quorum.bootstrap.servers={servers}"))
    };
    let file = with("127.0.0.1:9093");
    succeeds(&["storage", "format", "--cluster-id", CLUSTER, "--standalone"], &file);
    refuses(&FETCH_AGAIN, &file, "Add the others to controller.quorum.bootstrap.servers first");
    let printed = succeeds(&FETCH_AGAIN, &with("localhost:9093,localhost:9094"));
    assert!(printed.contains("remove-controller --controller-id 1 "), "{printed}");
    assert!(printed.contains("add-controller"), "{printed}");
    // The snapshot of the format would make it the only voter again.
    let left = files(&base.path().join(LOG));
    assert!(left.keys().all(|path| path.extension().is_none_or(|it| it != "checkpoint")));
}

#[test]
fn the_only_voter_starts_after_it_has_accepted_a_loss() {
    for damage in ["middle", "last batch", "no last batch", "no segment", "no beginning"] {
        let base = tempfile::tempdir().unwrap();
        let (file, segment) = (only_voter(base.path()), base.path().join(SEGMENT));
        let mut bytes = fs::read(&segment).unwrap();
        let [.., middle, last, end] = boundaries(&bytes)[..] else { panic!("too few batches") };
        fs::remove_file(&segment).unwrap();
        let kept = match damage {
            "middle" => {
                bytes[last.0 - 1] ^= 1;
                fs::write(&segment, &bytes).map(|()| middle.1)
            }
            "last batch" => {
                bytes[end.0 - 1] ^= 1;
                fs::write(&segment, &bytes).map(|()| last.1)
            }
            "no last batch" => fs::write(&segment, &bytes[..last.0]).map(|()| last.1),
            "no segment" => Ok(0),
            _ => {
                let later = segment.with_file_name(format!("{:020}.log", last.1));
                fs::write(later, &bytes[last.0..]).map(|()| 0)
            }
        };
        let kept = kept.unwrap();
        let refusal = run_node(&file, || ()).unwrap_err();
        assert!(refusal.contains("--accept-loss"), "{damage}: {refusal}");
        let printed = succeeds(&ACCEPT_LOSS, &file);
        for words in [format!("ends at offset {kept}."), format!("Given up: {} ", end.1 - kept)] {
            assert!(printed.contains(&words), "{damage}: {printed}");
        }
        assert_eq!(run_node(&file, || ()), Ok(()), "{damage}");
    }
}
