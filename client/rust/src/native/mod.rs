//! Speaks the client protocol to the servers. protocol.md says what it must do.
//!
//! | module | job |
//! |---|---|
//! | `broker` | decides everything, and never waits |
//! | `config`, `tls` | read the settings and their files, and check certificates |
//! | `dial` | finds a node that proves itself at one address |
//! | `connection` | one socket, with or without TLS |
//! | `engine` | the threads around the broker; it has the theory of operation |
//! | `system` | the few system calls that the standard library lacks |

mod broker;
mod config;
mod connection;
mod dial;
mod engine;
mod system;
mod tls;
mod woken_tasks;

pub use engine::Native;
pub use system::Closing;
