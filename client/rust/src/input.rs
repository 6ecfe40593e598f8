//! The input of the child. A forked process closes it, or the locks of a killed parent would outlive that parent.

use std::io::{self, Write};
use std::process::ChildStdin;

/// Only the process that made it may write to it or drop it. In a forked process its descriptor may be another file.
pub struct Input {
    #[cfg(unix)]
    _slot: forks::Slot, // dropped first, so that it never names a closed descriptor
    stdin: ChildStdin,
}

impl Input {
    pub fn new(stdin: ChildStdin) -> Input {
        Input {
            #[cfg(unix)]
            _slot: forks::Slot::new(&stdin),
            stdin,
        }
    }

    pub fn write(&mut self, line: &str) -> io::Result<()> {
        self.stdin.write_all(line.as_bytes())
    }
}

#[cfg(unix)]
mod forks {
    use std::iter::successors;
    use std::os::fd::AsRawFd;
    use std::os::raw::c_int;
    use std::sync::atomic::{AtomicI32, Ordering::SeqCst};
    use std::sync::{Once, OnceLock};

    const FREE: c_int = -1;

    /// The descriptors that a forked process closes. Nodes are reused and never freed, so reading needs no mutex.
    static DESCRIPTORS: Node = Node::new();

    struct Node {
        descriptor: AtomicI32,
        next: OnceLock<Box<Node>>,
    }

    impl Node {
        const fn new() -> Node {
            Node { descriptor: AtomicI32::new(FREE), next: OnceLock::new() }
        }
    }

    type Handler = Option<extern "C" fn()>;

    extern "C" {
        fn pthread_atfork(prepare: Handler, parent: Handler, child: Handler) -> c_int;
        fn close(descriptor: c_int) -> c_int;
    }

    extern "C" fn close_all() {
        for node in successors(Some(&DESCRIPTORS), |node| node.next.get().map(Box::as_ref)) {
            let descriptor = node.descriptor.swap(FREE, SeqCst);
            if descriptor != FREE {
                // SAFETY: it belongs to an Input, which this process will neither use nor drop.
                unsafe { close(descriptor) };
            }
        }
    }

    /// Keeps a descriptor in `DESCRIPTORS` until it is dropped.
    pub struct Slot(&'static Node);

    impl Slot {
        pub fn new(file: &impl AsRawFd) -> Slot {
            static HANDLER: Once = Once::new();
            HANDLER.call_once(|| {
                // SAFETY: close_all takes no lock and allocates nothing, as a handler after a fork must.
                unsafe { pthread_atfork(None, None, Some(close_all)) };
            });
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
}
