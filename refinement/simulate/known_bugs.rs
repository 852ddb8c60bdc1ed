//! The known bugs of the drivers, from the tables `impl/*/src/*/known_bugs.txt`.

use kraftig_formats::mutant as formats;
use kraftig_log::mutant as log;
use kraftig_server::mutant as server;

/// Returns the name, the description and the expected result of each known bug.
pub fn all() -> impl Iterator<Item = &'static (&'static str, &'static str, &'static str)> {
    [server::ALL, formats::ALL, log::ALL].into_iter().flatten()
}

/// Enables a bug for the rest of the process. Returns `false` if there is no such bug.
pub fn enable(name: &str) -> bool {
    server::enable(name) || formats::enable(name) || log::enable(name)
}
