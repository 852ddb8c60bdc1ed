//! Metrics of the process, with the names of Prometheus' client libraries.

use std::sync::LazyLock;
use std::time::Duration;

use rustix::param::{clock_ticks_per_second, page_size};
use rustix::process::{Resource, getrlimit};

use super::super::page::Page;

/// The boot time of the system since 1970. Cached, because the file is long: it has a line for each
/// processor.
static BOOT: LazyLock<Duration> = LazyLock::new(|| {
    let stat = std::fs::read_to_string("/proc/stat").unwrap_or_default();
    let line = stat.lines().find_map(|line| line.strip_prefix("btime "));
    Duration::from_secs(line.and_then(|text| text.trim().parse().ok()).unwrap_or_default())
});

/// Values of `/proc/self/stat`.
#[derive(Debug, PartialEq, Eq)]
struct Stat {
    cpu_ticks: u64,
    threads: u64,
    start_ticks: u64,
    virtual_bytes: u64,
    resident_pages: u64,
}

impl Stat {
    fn parse(text: &str) -> Option<Self> {
        // The program name is in parentheses and may contain blanks. The fields after it are
        // numbered from 3.
        let (_, fields) = text.rsplit_once(')')?;
        let fields: Vec<&str> = fields.split_whitespace().collect();
        let field = |number: usize| fields.get(number - 3)?.parse::<u64>().ok();
        Some(Self {
            cpu_ticks: field(14)? + field(15)?,
            threads: field(20)?,
            start_ticks: field(22)?,
            virtual_bytes: field(23)?,
            resident_pages: field(24)?,
        })
    }
}

/// Writes the metrics, or none if `/proc` is unavailable.
pub(super) fn write(page: &mut Page<'_>) {
    let stat = std::fs::read_to_string("/proc/self/stat").unwrap_or_default();
    let (Some(stat), Ok(open_files)) = (Stat::parse(&stat), std::fs::read_dir("/proc/self/fd"))
    else {
        return;
    };
    let ticks = clock_ticks_per_second();
    let time = |count: u64| Duration::from_millis(count * 1000 / ticks);
    // Listing the directory opens a descriptor itself.
    let open_files = open_files.count().saturating_sub(1);
    page.metric("process_cpu_seconds_total", "CPU time in user and system mode, in seconds")
        .sample(&[], time(stat.cpu_ticks).as_secs_f64());
    page.metric("process_start_time_seconds", "Start of the process, in seconds since 1970")
        .sample(&[], (*BOOT + time(stat.start_ticks)).as_secs_f64());
    page.metric("process_resident_memory_bytes", "Resident memory, with mapped files")
        .sample(&[], stat.resident_pages * page_size() as u64);
    page.metric("process_virtual_memory_bytes", "Virtual memory").sample(&[], stat.virtual_bytes);
    page.metric("process_open_fds", "Open file descriptors").sample(&[], open_files);
    page.metric("process_max_fds", "Limit of open file descriptors")
        .sample(&[], getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX));
    page.metric("process_threads", "Threads").sample(&[], stat.threads);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_of_the_program_may_have_anything() {
        let text = "7 (a) b (c) S 1 7 7 0 -1 4194560 9 0 0 0 30 12 0 0 20 0 9 0 500 4096 2 18446744073709551615";
        let stat = Stat {
            cpu_ticks: 42,
            threads: 9,
            start_ticks: 500,
            virtual_bytes: 4096,
            resident_pages: 2,
        };
        assert_eq!(Stat::parse(text), Some(stat));
        assert_eq!(Stat::parse("7 (a) S 1"), None);
    }
}
