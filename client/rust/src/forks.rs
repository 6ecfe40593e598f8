//! Notices forks, and closes the client's sockets in a forked process. Otherwise that process would keep the waiting
//! requests of a killed parent in their queues.

use std::iter::successors;
use std::os::fd::AsRawFd;
use std::os::raw::c_int;
use std::sync::atomic::{AtomicI32, AtomicU32, Ordering::SeqCst};
use std::sync::{Once, OnceLock};

const FREE: c_int = -1;

/// The descriptors that a forked process closes. Nodes are reused and never freed, so reading needs no mutex.
static DESCRIPTORS: Node = Node::new();
static GENERATION: AtomicU32 = AtomicU32::new(0);

struct Node {
    descriptor: AtomicI32,
    next: OnceLock<Box<Node>>,
}

impl Node {
    const fn new() -> Node {
        Node { descriptor: AtomicI32::new(FREE), next: OnceLock::new() }
    }
}

/// Returns a number that is higher in a forked process than in its parent. Unlike the process ID, it can be read
/// without a system call.
pub fn generation() -> u32 {
    watch_forks();
    GENERATION.load(SeqCst)
}

fn watch_forks() {
    static HANDLER: Once = Once::new();
    HANDLER.call_once(|| {
        // SAFETY: after_fork takes no lock and allocates nothing, as a handler after a fork must.
        unsafe { libc::pthread_atfork(None, None, Some(after_fork)) };
    });
}

extern "C" fn after_fork() {
    GENERATION.fetch_add(1, SeqCst);
    for node in successors(Some(&DESCRIPTORS), |node| node.next.get().map(Box::as_ref)) {
        let descriptor = node.descriptor.swap(FREE, SeqCst);
        if descriptor != FREE {
            // SAFETY: it belongs to a ClosedAtFork, which this process will neither use nor drop.
            unsafe { libc::close(descriptor) };
        }
    }
}

/// Keeps a descriptor in `DESCRIPTORS` until it is dropped.
pub struct Slot(&'static Node);

impl Slot {
    pub fn new(file: &impl AsRawFd) -> Slot {
        watch_forks();
        let mut node = &DESCRIPTORS;
        while node.descriptor.compare_exchange(FREE, file.as_raw_fd(), SeqCst, SeqCst).is_err() {
            node = node.next.get_or_init(|| Box::new(Node::new()));
        }
        Slot(node)
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.0.descriptor.store(FREE, SeqCst);
    }
}

/// A file that a forked process closes. That process must neither use nor drop it, because the descriptor may by then
/// belong to another file.
pub struct ClosedAtFork<File> {
    /// This field is dropped first, so that the slot never names a closed descriptor.
    pub _slot: Slot,
    pub file: File,
}
