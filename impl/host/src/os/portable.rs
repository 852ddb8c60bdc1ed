//! The functions that use only what both macOS and Linux have.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io;
use std::mem::MaybeUninit;
use std::num::NonZero;
use std::ops::Range;
use std::os::fd::BorrowedFd;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicBool, AtomicI32, Ordering};
use std::time::Duration;

use rustix::buffer::spare_capacity;
use rustix::io::{Errno, pread, retry_on_intr};
use rustix::net::{SendFlags, send};
use rustix::process::{
    Pid, Resource, Rlimit, Signal, getpid, getppid, getrlimit, kill_process, setrlimit,
};
use tokio::io::Interest;
use tokio::net::TcpStream;
use tokio::time::sleep;

use super::{
    CachedRead, RunningProcess, SendFileError, Shortening, ThreadId, ThreadState, Usage,
    program_name,
};

/// Maximum number of bytes that [`send_file`] reads at once. Those that the socket does not accept
/// are read again by the next call.
const SEND_CHUNK_BYTES: usize = 64 << 10;
/// Interval of checks for an event that the system does not notify of.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

pub(super) fn send_file(
    socket: BorrowedFd<'_>,
    file: &File,
    position: u64,
    len: usize,
) -> Result<usize, SendFileError> {
    let mut chunk = Vec::with_capacity(len.min(SEND_CHUNK_BYTES));
    let read = retry_on_intr(|| pread(file, spare_capacity(&mut chunk), position));
    read.map_err(|errno| SendFileError::File(errno.into()))?;
    // The capacity may be larger than requested.
    chunk.truncate(len);
    if chunk.is_empty() {
        return Err(SendFileError::File(io::ErrorKind::UnexpectedEof.into()));
    }
    // Rust programs ignore SIGPIPE, so a closed socket needs no flag.
    let sent = retry_on_intr(|| send(socket, &chunk, SendFlags::empty()));
    sent.map_err(|errno| SendFileError::Socket(errno.into()))
}

/// The bytes may get a packet of their own.
pub(super) fn send_before_more(stream: &TcpStream, bytes: &[u8]) -> io::Result<usize> {
    Ok(send(stream, bytes, SendFlags::empty())?)
}

/// Does nothing. Callers rely on Linux to wake the reader when the mark is lowered, which POSIX
/// does not require.
pub(super) fn set_low_water(_: &TcpStream, _: usize) {}

pub(super) fn tune_sending(_: &TcpStream, _: u32, _: bool) {}

/// Calls `set` with the size of a socket's buffer, or with a smaller one if the system refuses it.
/// Linux reduces a size above its limit by itself.
pub(crate) fn set_buffer_size(
    mut bytes: usize,
    set: impl Fn(usize) -> io::Result<()>,
) -> io::Result<()> {
    loop {
        match set(bytes) {
            Err(error) if bytes > 1 && Errno::from_io_error(&error) == Some(Errno::NOBUFS) => {
                bytes /= 2;
            }
            result => return result,
        }
    }
}

pub(super) async fn read_closed(stream: &TcpStream) -> io::Result<()> {
    // A socket with unread bytes is always ready, so it has to be polled.
    while !stream.ready(Interest::READABLE).await?.is_read_closed() {
        sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

pub(super) async fn connection_lost(stream: &TcpStream) -> io::Result<()> {
    // kqueue has no filter for errors. A socket has a peer until its connection is lost.
    while stream.peer_addr().is_ok() {
        sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

pub(super) fn sync_data(file: &File) -> io::Result<()> {
    file.sync_data().or_else(|error| fsync_if_unsupported(file, error))
}

pub(super) fn sync_all(file: &File) -> io::Result<()> {
    file.sync_all().or_else(|error| fsync_if_unsupported(file, error))
}

/// On macOS the standard library flushes with `F_FULLFSYNC`, which network shares and some other
/// file systems lack. No other error is retried: a second flush could hide the loss of data.
fn fsync_if_unsupported(file: &File, error: io::Error) -> io::Result<()> {
    let unsupported = [Errno::NOTSUP, Errno::OPNOTSUPP, Errno::NOTTY, Errno::INVAL];
    if Errno::from_io_error(&error).is_some_and(|errno| unsupported.contains(&errno)) {
        return Ok(retry_on_intr(|| rustix::fs::fsync(file))?);
    }
    Err(error)
}

pub(super) fn anonymous_file() -> io::Result<File> {
    let path = std::env::temp_dir().join(format!("kraftig-{:016x}", getrandom::u64()?));
    let file = File::options().read(true).write(true).create_new(true).mode(0o600).open(&path)?;
    fs::remove_file(path)?;
    Ok(file)
}

/// The hard limit of macOS is usually infinite. Depending on its release, it refuses a soft limit
/// above that of the kernel, or accepts it without effect.
pub(super) fn raise_open_files_limit() -> io::Result<()> {
    let limit = getrlimit(Resource::Nofile);
    let set = |files| setrlimit(Resource::Nofile, Rlimit { current: Some(files), ..limit });
    let highest = limit.maximum.unwrap_or(u64::MAX).min(i32::MAX as u64);
    let lowest = limit.current.unwrap_or(highest).min(highest);
    let accepted = highest_accepted(lowest, highest, |files| set(files).is_ok());
    #[allow(unsafe_code, reason = "rustix lacks this call")]
    // SAFETY: the call has no arguments, and only returns the limit that is in effect.
    let effective = unsafe { libc::getdtablesize() };
    // The limits of connections are derived from the soft limit, so it must not be higher.
    Ok(set(u64::try_from(effective).map_or(accepted, |files| files.min(accepted)))?)
}

/// Searches for the highest accepted number in `low..=high`. `low` counts as accepted.
fn highest_accepted(mut low: u64, mut high: u64, is_accepted: impl Fn(u64) -> bool) -> u64 {
    while low < high {
        let middle = high - (high - low) / 2;
        if is_accepted(middle) {
            low = middle;
        } else {
            high = middle - 1;
        }
    }
    low
}

/// macOS reports the path by which the program was started, which may be a link with the name of
/// one of Kafka's scripts.
pub(super) fn current_program() -> io::Result<PathBuf> {
    std::env::current_exe()?.canonicalize()
}

pub(super) fn end_with_parent() -> io::Result<()> {
    let parent = getppid();
    let watch = move || {
        while getppid() == parent {
            std::thread::sleep(POLL_INTERVAL);
        }
        kill_process(getpid(), Signal::KILL)
    };
    std::thread::Builder::new().spawn(watch).map(drop)
}

/// Whether this process ignores the signal with this number.
#[allow(unsafe_code, reason = "rustix lacks this call")]
pub fn is_signal_ignored(number: i32) -> bool {
    let mut action = MaybeUninit::<libc::sigaction>::zeroed();
    // SAFETY: without a new action, the call only writes `action`, for which zeros are valid too.
    unsafe {
        libc::sigaction(number, std::ptr::null(), action.as_mut_ptr()) == 0
            && action.assume_init().sa_sigaction == libc::SIG_IGN
    }
}

/// Whether the program has its own handlers for the signals that end a process.
static ARE_SIGNALS_HANDLED: AtomicBool = AtomicBool::new(false);

/// Lets SIGHUP, SIGINT and SIGTERM end this process if it is the first one of a container, to which
/// the kernel delivers only the signals that have a handler.
#[allow(unsafe_code, reason = "rustix lacks these calls")]
pub fn end_on_signals_as_first_process() {
    extern "C" fn end(number: i32) {
        // Tokio's handler calls the one that it has replaced.
        if !ARE_SIGNALS_HANDLED.load(Ordering::Relaxed) {
            // SAFETY: this function may be called in a signal handler.
            unsafe { libc::_exit(128 + number) }
        }
    }
    for number in [libc::SIGHUP, libc::SIGINT, libc::SIGTERM] {
        if std::process::id() == 1 && !is_signal_ignored(number) {
            // SAFETY: the handler only reads an atomic variable, and ends the process.
            unsafe { libc::signal(number, end as *const () as libc::sighandler_t) };
        }
    }
}

/// Ends the effect of [`end_on_signals_as_first_process`], once the program handles the signals.
pub fn mark_signals_handled() {
    ARE_SIGNALS_HANDLED.store(true, Ordering::Relaxed);
}

/// Ends this process as if it had no handler for the signal. Returns in the first process of a
/// container, which such a signal does not reach.
#[allow(unsafe_code, reason = "rustix lacks these calls")]
pub fn end_by_signal(number: i32) {
    // SAFETY: the default action runs no code of this program.
    unsafe {
        libc::signal(number, libc::SIG_DFL);
        libc::raise(number);
    }
}

/// Whether a process has sent the last SIGINT or SIGQUIT.
static HAS_SENDER: AtomicBool = AtomicBool::new(false);

/// Prepares [`is_from_terminal`] for SIGINT or SIGQUIT. Tokio's handler for this signal must be
/// installed afterwards; it calls the one that it has replaced.
#[allow(unsafe_code, reason = "rustix lacks this call")]
pub fn note_senders_of(number: i32) {
    extern "C" fn note(_: i32, info: *mut libc::siginfo_t, _: *mut libc::c_void) {
        // SAFETY: with `SA_SIGINFO`, the system passes a valid description of the signal.
        HAS_SENDER.store(unsafe { (*info).si_pid() } != 0, Ordering::SeqCst);
    }
    // SAFETY: zeros are a valid action, and the handler only writes an atomic variable.
    unsafe {
        let mut action = MaybeUninit::<libc::sigaction>::zeroed().assume_init();
        action.sa_sigaction = note as *const () as libc::sighandler_t;
        action.sa_flags = libc::SA_SIGINFO | libc::SA_RESTART;
        libc::sigaction(number, &raw const action, std::ptr::null_mut());
    }
}

/// Returns whether the last signal of [`note_senders_of`] was typed at the terminal. All processes
/// of the foreground group have then received it.
pub fn is_from_terminal() -> bool {
    !HAS_SENDER.load(Ordering::SeqCst)
}

pub(super) fn continue_when_parent_ends() {}

pub(super) fn start_write_back(_: &File, _: Range<u64>) {}

/// POSIX cannot tell whether a file has readers.
#[allow(clippy::unnecessary_wraps, reason = "the version for Linux can fail")]
pub(super) fn shorten_unused(_: &Path, _: u64) -> io::Result<Shortening> {
    Ok(Shortening::Impossible)
}

pub(super) fn read_further_ahead(_: &File) {}

pub(super) fn drop_cached_range(_: &File, _: u64, _: Option<NonZero<u64>>) {}

pub(super) fn read_cached(_: &File, _: &mut Vec<u8>, _: usize, _: u64) -> CachedRead {
    CachedRead::Unsupported
}

pub(super) fn current_thread() -> ThreadId {
    static NEXT: AtomicI32 = AtomicI32::new(1);
    thread_local! {
        static ID: ThreadId = ThreadId(NEXT.fetch_add(1, Ordering::Relaxed));
    }
    ID.with(|id| *id)
}

pub(super) fn thread_state(_: ThreadId) -> Option<ThreadState> {
    None
}

pub(super) fn thread_states() -> Vec<ThreadState> {
    Vec::new()
}

pub(super) fn usage() -> Usage {
    Usage { cpu_time: cpu_time(), open_files: count_descriptors("/dev/fd"), ..Usage::default() }
}

#[allow(unsafe_code, reason = "rustix lacks this call")]
fn cpu_time() -> Option<Duration> {
    let mut usage = MaybeUninit::<libc::rusage>::zeroed();
    // SAFETY: the call only writes `usage`, for which zeros are valid too.
    let (status, usage) =
        unsafe { (libc::getrusage(libc::RUSAGE_SELF, usage.as_mut_ptr()), usage.assume_init()) };
    let duration = |time: libc::timeval| {
        Duration::from_secs(time.tv_sec as u64) + Duration::from_micros(time.tv_usec as u64)
    };
    (status == 0).then(|| duration(usage.ru_utime) + duration(usage.ru_stime))
}

/// Counts the entries of a directory that has one for each open file descriptor.
pub(super) fn count_descriptors(directory: &str) -> Option<u64> {
    // Listing the directory opens a descriptor itself.
    Some(fs::read_dir(directory).ok()?.count().saturating_sub(1) as u64)
}

/// `ps` shows the command lines, and `lsof` the programs and working directories.
pub(super) fn find_processes(
    program: &str,
    is_wanted: &dyn Fn(&str) -> bool,
) -> io::Result<Vec<RunningProcess>> {
    let listing = output_of("ps", &["-A", "-ww", "-o", "pid=", "-o", "args="])?;
    if listing.is_empty() {
        return Err(io::Error::other("ps lists no processes"));
    }
    let lines = listing.lines().filter_map(|line| line.trim_start().split_once(' '));
    let wanted: Vec<(&str, &str)> = lines.filter(|(_, command)| is_wanted(command)).collect();
    if wanted.is_empty() {
        return Ok(Vec::new());
    }
    let ids = wanted.iter().map(|(id, _)| *id).collect::<Vec<_>>().join(",");
    let files = output_of("lsof", &["-nPw", "-a", "-p", &ids, "-d", "cwd,txt", "-F", "pfn"])?;
    let inspect = |(id, command_line): (&str, &str)| {
        if program_name(open_file(&files, id, "txt")?) != Some(program) {
            return None;
        }
        let directory = open_file(&files, id, "cwd");
        let is_path = |text: &str| directory.unwrap_or(Path::new("/")).join(text).exists();
        Some(RunningProcess {
            id: id.parse().ok()?,
            arguments: split_command_line(command_line.trim_start(), is_path),
            working_directory: directory.map(Path::to_path_buf),
            descriptor: None,
        })
    };
    Ok(wanted.into_iter().filter_map(inspect).collect())
}

/// Ignores the exit status, because `lsof` fails if one of its processes has ended.
fn output_of(program: &str, arguments: &[&str]) -> io::Result<String> {
    let output = Command::new(program).args(arguments).output().map_err(|error| {
        let message = format!("cannot run {program}: {error}. Install it, or add it to PATH");
        io::Error::new(error.kind(), message)
    })?;
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Returns the first file of a kind that a process has open. In the output of `lsof -F pfn`, the
/// first letter of a line marks a process id, a kind of file, or a file's name.
fn open_file<'a>(lsof_output: &'a str, id: &str, kind: &str) -> Option<&'a Path> {
    let of_process = lsof_output.lines().skip_while(|line| line.strip_prefix('p') != Some(id));
    let of_process = of_process.skip(1).take_while(|line| !line.starts_with('p'));
    let mut of_file = of_process.skip_while(|line| line.strip_prefix('f') != Some(kind));
    of_file.nth(1)?.strip_prefix('n').map(Path::new)
}

/// `ps` separates arguments by spaces, without quotes. Consecutive words are one argument if they
/// form the path of an existing file.
fn split_command_line(line: &str, is_path: impl Fn(&str) -> bool) -> Vec<OsString> {
    let words: Vec<&str> = line.split(' ').collect();
    let mut remaining = &words[..];
    let mut arguments = Vec::new();
    while !remaining.is_empty() {
        let argument = |count: usize| remaining[..count].join(" ");
        let count = (2..=remaining.len()).rfind(|count| is_path(&argument(*count))).unwrap_or(1);
        arguments.push(argument(count).into());
        remaining = &remaining[count..];
    }
    arguments
}

pub(super) fn terminate(process: &RunningProcess) -> io::Result<()> {
    let id = Pid::from_raw(process.id).ok_or(io::ErrorKind::InvalidInput)?;
    match kill_process(id, Signal::TERM) {
        Err(Errno::SRCH) => Ok(()),
        result => Ok(result?),
    }
}

#[cfg(test)]
pub(super) mod tests {
    use std::cell::Cell;
    use std::io::{Read, Write};
    use std::os::fd::AsFd;
    use std::os::unix::net::UnixStream;

    use super::*;

    type SendFile = fn(BorrowedFd<'_>, &File, u64, usize) -> Result<usize, SendFileError>;

    pub(in crate::os) fn check_send_file(send_file: SendFile) {
        let mut file = anonymous_file().unwrap();
        file.write_all(b"0123456789").unwrap();
        let (socket, mut peer) = UnixStream::pair().unwrap();
        let send = |file, position| send_file(socket.as_fd(), file, position, 3);
        assert_eq!((send(&file, 2).unwrap(), send(&file, 9).unwrap()), (3, 1));
        let mut received = [0; 4];
        peer.read_exact(&mut received).unwrap();
        assert_eq!(&received, b"2349");

        assert!(matches!(send(&file, 10), Err(SendFileError::File(_))));
        let unreadable = File::open(std::env::temp_dir()).unwrap();
        assert!(matches!(send(&unreadable, 0), Err(SendFileError::File(_))));
        drop(peer);
        assert!(matches!(send(&file, 0), Err(SendFileError::Socket(_))));
    }

    #[test]
    fn errors_of_the_file_and_of_the_socket_are_distinguished() {
        check_send_file(send_file);
    }

    #[test]
    fn a_refused_buffer_size_is_reduced() {
        let size = Cell::new(0);
        let set = |bytes| {
            size.set(bytes);
            if bytes > 300 { Err(Errno::NOBUFS.into()) } else { Ok(()) }
        };
        set_buffer_size(1000, set).unwrap();
        assert_eq!(size.get(), 250);
        assert!(set_buffer_size(1000, |_| Err(Errno::NOBUFS.into())).is_err());
    }

    #[test]
    fn only_an_unsupported_flush_is_repeated() {
        let file = anonymous_file().unwrap();
        assert!(fsync_if_unsupported(&file, Errno::NOTSUP.into()).is_ok());
        assert!(fsync_if_unsupported(&file, Errno::IO.into()).is_err());
    }

    #[test]
    fn the_highest_accepted_limit_is_found() {
        for limit in [256, 257, 10_240, 1 << 20] {
            assert_eq!(highest_accepted(256, 1 << 20, |files| files <= limit), limit);
        }
    }

    #[test]
    fn the_first_text_file_of_a_process_is_its_program() {
        let output = "p71\nfcwd\nn/a b\np7\nfcwd\nn/\nftxt\nn/bin/kraftig\nftxt\nn/usr/lib/dyld\n";
        assert_eq!(open_file(output, "7", "txt"), Some(Path::new("/bin/kraftig")));
        assert_eq!(open_file(output, "71", "cwd"), Some(Path::new("/a b")));
        assert_eq!(open_file(output, "71", "txt"), None);
    }

    #[test]
    fn paths_with_spaces_remain_one_argument() {
        let is_path = |text: &str| ["/a b/kraftig", "c d", "c d e"].contains(&text);
        let arguments = split_command_line("/a b/kraftig server start c d e --x", is_path);
        assert_eq!(arguments, ["/a b/kraftig", "server", "start", "c d e", "--x"]);
    }
}
