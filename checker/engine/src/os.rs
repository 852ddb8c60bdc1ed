//! What the checker needs of the operating system and that differs between systems.
//!
//! Figures of memory come from Linux's `/proc`, or from `ps` where that is missing.

use std::fs::{self, File};
use std::io;
use std::path::Path;
use std::process::Command;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use tokio::runtime::Builder;

/// Time after Ctrl-C in which another one is ignored: `timeout` sends its signal twice.
const REPEATED_SIGNAL: Duration = Duration::from_secs(1);

/// Calls `notify` at the first Ctrl-C. A second one ends the process with the status 130.
pub(crate) fn on_ctrl_c(notify: Box<dyn FnOnce() + Send>) -> io::Result<()> {
    let runtime = Builder::new_current_thread().enable_all().build()?;
    let mut signals = {
        let _context = runtime.enter();
        #[cfg(unix)]
        let signals = tokio::signal::unix::signal(tokio::signal::unix::SignalKind::interrupt());
        #[cfg(windows)]
        let signals = tokio::signal::windows::ctrl_c();
        signals?
    };
    std::thread::Builder::new().spawn(move || {
        let mut receive = || runtime.block_on(signals.recv()).map(|()| Instant::now());
        let Some(first) = receive() else { return };
        notify();
        while let Some(next) = receive() {
            if next.duration_since(first) >= REPEATED_SIGNAL {
                std::process::exit(130);
            }
        }
    })?;
    Ok(())
}

/// Calls `notify` at the first SIGTERM or SIGHUP. From now on, neither ends the process.
#[cfg(unix)]
pub(crate) fn on_termination(notify: Box<dyn FnOnce() + Send>) -> io::Result<()> {
    use std::task::Poll;

    use tokio::signal::unix::{SignalKind, signal};

    let runtime = Builder::new_current_thread().enable_all().build()?;
    let mut signals = Vec::new();
    {
        let _context = runtime.enter();
        signals.push(signal(SignalKind::terminate())?);
        if !ignores_hangup() {
            signals.push(signal(SignalKind::hangup())?);
        }
    }
    std::thread::Builder::new().spawn(move || {
        runtime.block_on(std::future::poll_fn(|context| {
            let has_arrived = signals.iter_mut().any(|it| it.poll_recv(context).is_ready());
            if has_arrived { Poll::Ready(()) } else { Poll::Pending }
        }));
        notify();
    })?;
    Ok(())
}

/// Whether SIGHUP is known to be ignored, as under `nohup`.
#[cfg(unix)]
fn ignores_hangup() -> bool {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    mask.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok()).is_some_and(|it| it & 1 != 0)
}

/// Returns the free memory of the system in bytes, or 4 GiB if it is unknown. In a container, it is
/// at most what its limit leaves.
pub fn free_memory() -> usize {
    let free = bytes_in("/proc/meminfo", "MemAvailable:").unwrap_or(4 << 30) as usize;
    free.min(free_in_container().unwrap_or(usize::MAX))
}

/// Returns the memory in bytes that the control groups of this process leave, if they have a limit.
pub fn free_in_container() -> Option<usize> {
    let groups = fs::read_to_string("/proc/self/cgroup").ok()?;
    usize::try_from(free_in_groups(Path::new("/sys/fs/cgroup"), &groups)?).ok()
}

/// Returns the lowest free memory of the control groups in `/proc/self/cgroup`, and of those above
/// them. A container may see only its own group, at the root.
fn free_in_groups(root: &Path, groups: &str) -> Option<u64> {
    let mut free = Vec::new();
    for line in groups.lines() {
        let (mount, limit, usage, group) = match line.splitn(3, ':').collect::<Vec<_>>()[..] {
            [_, "", group] => ("", "memory.max", ["anon", "shmem"], group),
            [_, controllers, group] if controllers.split(',').any(|it| it == "memory") => {
                ("memory", "memory.limit_in_bytes", ["total_rss", "total_shmem"], group)
            }
            _ => continue,
        };
        for group in Path::new(group.trim_start_matches('/')).ancestors() {
            free.extend(free_in_group(&root.join(mount).join(group), limit, usage));
        }
    }
    free.into_iter().min()
}

/// Returns the limit in a file of a control group, minus the `usage` in its statistics. Cached
/// files do not count, because the kernel reclaims them.
fn free_in_group(directory: &Path, limit: &str, usage: [&str; 2]) -> Option<u64> {
    let limit: u64 = fs::read_to_string(directory.join(limit)).ok()?.trim().parse().ok()?;
    let statistics = fs::read_to_string(directory.join("memory.stat")).unwrap_or_default();
    let rows = statistics.lines().filter_map(|line| line.split_once(' '));
    let used = rows.filter(|(name, _)| usage.contains(name));
    Some(limit.saturating_sub(used.filter_map(|(_, bytes)| bytes.parse::<u64>().ok()).sum()))
}

/// Returns the current memory of this process in bytes, or 0 if it is unknown.
pub fn resident_bytes() -> u64 {
    bytes_in("/proc/self/status", "VmRSS:").or_else(resident_bytes_by_ps).unwrap_or(0)
}

/// Returns the maximum memory of this process in bytes, or the current one if that is unknown.
pub fn peak_resident_bytes() -> u64 {
    bytes_in("/proc/self/status", "VmHWM:").unwrap_or_else(resident_bytes)
}

/// Returns the value of a line such as `VmRSS: 1024 kB`.
fn bytes_in(file: &str, name: &str) -> Option<u64> {
    let text = fs::read_to_string(file).ok()?;
    kilobytes(text.lines().find_map(|line| line.strip_prefix(name))?)
}

/// Starts `ps` at most once a second, because a search calls this often.
fn resident_bytes_by_ps() -> Option<u64> {
    static LAST: Mutex<Option<(Instant, Option<u64>)>> = Mutex::new(None);
    let mut last = LAST.lock().unwrap_or_else(PoisonError::into_inner);
    last.take_if(|(time, _)| time.elapsed() >= Duration::from_secs(1));
    last.get_or_insert_with(|| (Instant::now(), run_ps())).1
}

fn run_ps() -> Option<u64> {
    let id = std::process::id().to_string();
    let output = Command::new("ps").args(["-o", "rss=", "-p", &id]).output().ok()?;
    kilobytes(str::from_utf8(&output.stdout).ok()?)
}

/// Converts a number of kilobytes to bytes.
fn kilobytes(text: &str) -> Option<u64> {
    Some(text.trim().trim_end_matches("kB").trim().parse::<u64>().ok()? << 10)
}

/// Makes the names in a directory durable. Windows cannot open a directory as a file.
pub(crate) fn sync_directory(directory: &Path) -> io::Result<()> {
    if cfg!(unix) { File::open(directory)?.sync_all() } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lowest_limit_above_a_control_group_applies() {
        let root = tempfile::tempdir().unwrap();
        fs::create_dir_all(root.path().join("a/b")).unwrap();
        for (group, limit) in [(".", "900\n"), ("a", "700\n"), ("a/b", "max\n")] {
            fs::write(root.path().join(group).join("memory.max"), limit).unwrap();
        }
        let limit = |groups| free_in_groups(root.path(), groups);
        assert_eq!(["0::/a/b\n", "0::/\n", "3:cpu:/a\n"].map(limit), [Some(700), Some(900), None]);
    }

    #[test]
    fn both_versions_of_control_groups_subtract_what_is_used() {
        let root = tempfile::tempdir().unwrap();
        fs::create_dir(root.path().join("memory")).unwrap();
        for (file, text) in [
            ("memory.max", "900\n"),
            ("memory.stat", "anon 100\nfile 700\nshmem 10\nanon_thp 50\n"),
            ("memory/memory.limit_in_bytes", "500\n"),
            ("memory/memory.stat", "rss 1\ntotal_cache 300\ntotal_rss 200\ntotal_shmem 20\n"),
        ] {
            fs::write(root.path().join(file), text).unwrap();
        }
        let free = |groups| free_in_groups(root.path(), groups);
        let groups = ["0::/\n", "4:memory:/docker/hidden\n", "4:cpu,memory:/\n0::/\n"];
        assert_eq!(groups.map(free), [Some(790), Some(280), Some(280)]);
    }
}
