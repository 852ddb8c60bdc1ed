//! The process that runs this code. Simulated processes share a real one.

#[cfg(feature = "simulated")]
use crate::simulated::Process;

/// Whether this code runs in a simulated process. All of its work then runs on one thread, which
/// nothing may block.
#[inline]
pub fn is_simulated() -> bool {
    #[cfg(feature = "simulated")]
    return Process::current().is_some();
    #[cfg(not(feature = "simulated"))]
    false
}

/// Whether this code runs in a simulated process that has been killed. Such a process finishes its
/// current poll and runs its destructors, but must leave no sign of that.
#[inline]
pub fn is_killed() -> bool {
    #[cfg(feature = "simulated")]
    if let Some(process) = Process::current() {
        return !process.is_alive();
    }
    false
}

/// The value of a `static` of which each process has its own, even a simulated one.
#[derive(Debug)]
pub struct Local<T> {
    real: std::sync::OnceLock<T>,
    create: fn() -> T,
}

impl<T: Send + Sync + 'static> Local<T> {
    /// A process calls `create` when it first needs the value.
    pub const fn new(create: fn() -> T) -> Self {
        Self { real: std::sync::OnceLock::new(), create }
    }

    /// Returns the value of this process. Like any `static`, it is never dropped.
    #[inline]
    pub fn get(&'static self) -> &'static T {
        #[cfg(feature = "simulated")]
        if let Some(process) = Process::current() {
            return process.local(std::ptr::from_ref(self).addr(), self.create);
        }
        self.real.get_or_init(self.create)
    }
}
