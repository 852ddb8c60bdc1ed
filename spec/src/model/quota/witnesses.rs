//! Witnesses: situations that a search must reach for its result to be meaningful.

use super::bounds::Bounds;

witnesses! {
    |_: Bounds|
    /// A connection is paused after a request.
    Paused = "connection paused",
    /// A consumer receives nothing.
    Refused = "records refused",
    /// A paused connection is read again and sends another request.
    ReadAgain = "connection read after a pause",
    /// The limit is lowered while a connection is paused.
    LoweredWhilePaused = "limit lowered during a pause",
}
