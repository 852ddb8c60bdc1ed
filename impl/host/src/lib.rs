//! What nodes and clients use of their machine.
