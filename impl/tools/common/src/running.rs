//! Runs the commands that continue until they are interrupted.

use std::future::pending;
use std::io;
use std::pin::pin;

use tokio::runtime::Builder;
use tokio::signal::unix::{Signal, SignalKind, signal};

use crate::client::run_on;
use crate::output::Failure;

/// Runs a future to completion. Connections are served by another thread, so the future may block.
pub fn block_on<T>(work: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
    run_on(Builder::new_multi_thread().worker_threads(1), pin!(work))
}

/// Waits for SIGINT or SIGTERM, and returns the exit status of a process that is ended by this
/// signal.
pub async fn interrupted() -> u8 {
    let [interrupt, terminate] = [SignalKind::interrupt(), SignalKind::terminate()].map(signal);
    kraftig_host::os::mark_signals_handled();
    let wait = async |signals: io::Result<Signal>, status: u8| match signals {
        Ok(mut signals) => {
            signals.recv().await;
            status
        }
        Err(_) => pending().await,
    };
    tokio::select! {
        status = wait(interrupt, 130) => status,
        status = wait(terminate, 143) => status,
    }
}
