//! What differs between operating systems.
//!
//! `portable` uses only what both macOS and Linux have. `linux` has faster or more exact versions
//! of its functions, and falls back to it if the kernel refuses a call. With the environment
//! variable [`PORTABLE_VARIABLE`], Linux runs the portable functions too, so that they are tested
//! there. No other module of the node or its tools depends on the target's operating system.

#[cfg(target_os = "linux")]
mod linux;
mod memory;
mod portable;

use std::ffi::OsString;
use std::fs::File;
use std::io;
use std::num::NonZero;
use std::ops::Range;
use std::os::fd::{BorrowedFd, OwnedFd};
use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use std::time::Duration;

use tokio::net::TcpStream;

#[cfg(target_os = "linux")]
use linux as native;
#[cfg(not(target_os = "linux"))]
use portable as native;

pub use memory::{anonymous_memory, memory_limit};
pub(crate) use portable::set_buffer_size;
pub use portable::{
    end_by_signal, end_on_signals_as_first_process, is_from_terminal, is_signal_ignored,
    mark_signals_handled, note_senders_of,
};

/// The environment variable that selects the portable functions if it is `1`.
pub const PORTABLE_VARIABLE: &str = "KRAFTIG_PORTABLE";

/// Whether this process uses only the portable functions.
#[inline]
pub fn is_portable() -> bool {
    static IS_SELECTED: LazyLock<bool> =
        LazyLock::new(|| std::env::var_os(PORTABLE_VARIABLE).is_some_and(|value| value == "1"));
    cfg!(not(target_os = "linux")) || *IS_SELECTED
}

/// Calls the portable or the native version of a function.
macro_rules! selected {
    ($function:ident($($argument:expr),*)) => {
        if is_portable() {
            portable::$function($($argument),*)
        } else {
            native::$function($($argument),*)
        }
    };
}

/// Why [`send_file`] has failed.
#[derive(Debug)]
pub enum SendFileError {
    /// The file cannot be read, or ends before the position.
    File(io::Error),
    /// The socket is closed, or accepts no bytes at the moment.
    Socket(io::Error),
}

/// Sends up to `len` bytes at `position` of a file, as many as the socket accepts at once. Returns
/// their number, which is never 0.
#[inline]
pub fn send_file(
    socket: BorrowedFd<'_>,
    file: &File,
    position: u64,
    len: usize,
) -> Result<usize, SendFileError> {
    selected!(send_file(socket, file, position, len))
}

#[inline]
pub(crate) fn send_before_more(stream: &TcpStream, bytes: &[u8]) -> io::Result<usize> {
    selected!(send_before_more(stream, bytes))
}

#[inline]
pub(crate) fn set_low_water(stream: &TcpStream, bytes: usize) {
    selected!(set_low_water(stream, bytes));
}

pub(crate) fn tune_sending(stream: &TcpStream, max_unsent_bytes: u32, is_peer_local: bool) {
    selected!(tune_sending(stream, max_unsent_bytes, is_peer_local));
}

/// Returns when the peer has closed at least its sending side. Fails if the runtime shuts down.
#[inline]
pub(crate) async fn read_closed(stream: &TcpStream) -> io::Result<()> {
    if is_portable() {
        // On the heap, so that its timer does not enlarge each connection on Linux.
        Box::pin(portable::read_closed(stream)).await
    } else {
        native::read_closed(stream).await
    }
}

/// Returns when the connection was reset or has timed out. Fails if the runtime shuts down.
#[inline]
pub(crate) async fn connection_lost(stream: &TcpStream) -> io::Result<()> {
    if is_portable() {
        Box::pin(portable::connection_lost(stream)).await
    } else {
        native::connection_lost(stream).await
    }
}

/// Flushes the content and the length of a file to the disk.
pub fn sync_data(file: &File) -> io::Result<()> {
    selected!(sync_data(file))
}

/// Flushes a file or a directory to the disk, with all of its metadata.
pub fn sync_all(file: &File) -> io::Result<()> {
    selected!(sync_all(file))
}

/// Starts to write the changed pages of a range to the disk, where the system can. This makes
/// nothing durable. It reports no error and consumes none: the next flush of the file fails if a
/// page could not be written. Blocks while the disk's queue is full. On overlayfs it writes all
/// changed pages of the file, and waits for them.
pub fn start_write_back(file: &File, range: Range<u64>) {
    selected!(start_write_back(file, range));
}

/// The result of [`shorten_unused`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shortening {
    /// The file has lost its end.
    Shortened,
    /// A process has the file open or mapped.
    InUse,
    /// The file has at most one step left, or has another name, or the system cannot tell whether
    /// it is in use.
    Impossible,
}

/// Frees about `step_bytes` at the end of a file, unless a reader could notice that. Does not
/// follow a symbolic link.
pub fn shorten_unused(path: &Path, step_bytes: u64) -> io::Result<Shortening> {
    selected!(shorten_unused(path, step_bytes))
}

/// Asks the system for a larger read-ahead while `file` is open, where it can.
pub fn read_further_ahead(file: &File) {
    selected!(read_further_ahead(file));
}

/// Asks the system to remove the unchanged pages of a file from its cache, where it can.
pub fn drop_cached_pages(file: &File) {
    selected!(drop_cached_range(file, 0, None));
}

/// Like [`drop_cached_pages`], for a range of the file.
pub fn drop_cached_range(file: &File, range: Range<u64>) {
    if let Some(len) = NonZero::new(range.end.saturating_sub(range.start)) {
        selected!(drop_cached_range(file, range.start, Some(len)));
    }
}

/// The result of [`read_cached`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CachedRead {
    /// The bytes were read.
    Complete,
    /// Not all of them are in the cache, the file ends before, or the read has failed.
    Incomplete,
    /// The system cannot read this file without waiting.
    Unsupported,
}

/// Appends bytes from `position` of a file until `bytes` has the length `len`, but only as many as
/// it gets without waiting for the disk.
#[inline]
pub fn read_cached(file: &File, bytes: &mut Vec<u8>, len: usize, position: u64) -> CachedRead {
    selected!(read_cached(file, bytes, len, position))
}

/// Creates an empty file without a name.
pub fn anonymous_file() -> io::Result<File> {
    selected!(anonymous_file())
}

/// Raises the limit of open files as far as the system allows.
pub fn raise_open_files_limit() -> io::Result<()> {
    selected!(raise_open_files_limit())
}

/// Returns the path of this program's file, not that of a link by which it was started.
pub fn current_program() -> io::Result<PathBuf> {
    selected!(current_program())
}

/// Kills this process when its parent ends.
pub fn end_with_parent() -> io::Result<()> {
    selected!(end_with_parent())
}

/// Lets this process continue if it is stopped when the thread that started it ends, where the
/// system can. Every system does so for a process group that becomes orphaned, but a group is not
/// orphaned if its new parent is in the same session, as in a container.
pub fn continue_when_parent_ends() {
    selected!(continue_when_parent_ends());
}

/// Identifies a thread among the running ones of this process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ThreadId(i32);

impl ThreadId {
    /// Returns the id of the calling thread.
    pub fn current() -> Self {
        selected!(current_thread())
    }

    /// Returns the thread's state, or `None` if it has ended or the system does not report it.
    pub fn state(self) -> Option<ThreadState> {
        selected!(thread_state(self))
    }
}

/// What a thread is doing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ThreadState {
    /// It is running, or ready to run.
    Runnable,
    /// It waits for an event.
    Waiting,
    /// It waits for a disk.
    WaitingForDisk,
}

/// Returns the states of this process's threads, or none if the system does not report them.
pub fn thread_states() -> Vec<ThreadState> {
    selected!(thread_states())
}

/// The resources of this process. A value is `None` if the system does not report it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    /// CPU time in user and system mode.
    pub cpu_time: Option<Duration>,
    /// The start of the process, since 1970.
    pub start_time: Option<Duration>,
    /// Resident memory, with mapped files.
    pub resident_bytes: Option<u64>,
    /// Virtual memory.
    pub virtual_bytes: Option<u64>,
    /// The number of open file descriptors.
    pub open_files: Option<u64>,
    /// The number of threads.
    pub threads: Option<u64>,
}

/// Returns the resources of this process.
pub fn usage() -> Usage {
    selected!(usage())
}

/// A process of this machine.
#[derive(Debug)]
pub struct RunningProcess {
    /// The process id.
    pub id: i32,
    /// The command line, including the name by which the program was started.
    pub arguments: Vec<OsString>,
    /// The working directory, if it can be determined.
    pub working_directory: Option<PathBuf>,
    /// Refers to this process even if its id is reused. Only Linux has such descriptors.
    #[cfg_attr(not(target_os = "linux"), expect(dead_code))]
    descriptor: Option<OwnedFd>,
}

impl RunningProcess {
    /// Sends SIGTERM. Succeeds if the process has ended in the meantime.
    pub fn terminate(&self) -> io::Result<()> {
        selected!(terminate(self))
    }
}

/// Returns the processes whose program has the same file name as this one, and whose command line
/// contains one of `phrases`. Those that this user may not inspect are omitted.
pub fn processes_of_this_program(phrases: &[&str]) -> io::Result<Vec<RunningProcess>> {
    let program = current_program()?;
    let name = program_name(&program).unwrap_or_default();
    let is_wanted = |command_line: &str| phrases.iter().any(|it| command_line.contains(it));
    selected!(find_processes(name, &is_wanted))
}

/// Returns the file name of a program. Linux marks a program that was replaced by an upgrade.
fn program_name(path: &Path) -> Option<&str> {
    let name = path.file_name()?.to_str()?;
    Some(name.strip_suffix(" (deleted)").unwrap_or(name))
}
