//! What the checker needs of the operating system and that differs between systems.
//!
//! Figures of memory come from Linux's `/proc`, or from `ps` where that is missing.

use std::fs::{self, File};
use std::io;
use std::path::Path;
use std::process::Command;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

/// Returns the free memory of the system in bytes, or 4 GiB if it is unknown. In a container, it is
/// at most the container's limit.
pub fn free_memory() -> usize {
    let free = bytes_in("/proc/meminfo", "MemAvailable:").unwrap_or(4 << 30);
    let groups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    free.min(limit_of_groups(Path::new("/sys/fs/cgroup"), &groups).unwrap_or(u64::MAX)) as usize
}

/// Returns the lowest memory limit of the control groups in `/proc/self/cgroup`, and of those above
/// them.
fn limit_of_groups(root: &Path, groups: &str) -> Option<u64> {
    let mut limits = Vec::new();
    for line in groups.lines() {
        let (mount, file, group) = match line.splitn(3, ':').collect::<Vec<_>>()[..] {
            [_, "", group] => ("", "memory.max", group),
            [_, "memory", group] => ("memory", "memory.limit_in_bytes", group),
            _ => continue,
        };
        for group in Path::new(group.trim_start_matches('/')).ancestors() {
            let text = fs::read_to_string(root.join(mount).join(group).join(file));
            limits.extend(text.ok().and_then(|text| text.trim().parse::<u64>().ok()));
        }
    }
    limits.into_iter().min()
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
        let limit = |groups| limit_of_groups(root.path(), groups);
        assert_eq!(["0::/a/b\n", "0::/\n", "3:cpu:/a\n"].map(limit), [Some(700), Some(900), None]);
    }
}
