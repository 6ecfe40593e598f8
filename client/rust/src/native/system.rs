//! The few system calls that the standard library lacks.

use crate::clock::{self, Millis};
use crate::forks::{self, ClosedAtFork, Slot};
use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::os::fd::AsRawFd;
use std::os::unix::net::UnixStream;
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
use std::sync::Once;
use std::time::Duration;

/// How long the exit of the program waits for the last requests of what it has dropped.
const EXIT_PATIENCE: Millis = 1000.0;

/// Writes what fits into the socket's buffer. It does not wait, and does not raise SIGPIPE.
pub fn send(socket: &TcpStream, bytes: &[u8]) -> io::Result<usize> {
    let flags = libc::MSG_DONTWAIT | libc::MSG_NOSIGNAL;
    // SAFETY: the descriptor is open, and the pointer and the length belong to one slice.
    let sent = unsafe { libc::send(socket.as_raw_fd(), bytes.as_ptr().cast(), bytes.len(), flags) };
    usize::try_from(sent).map_err(|_| io::Error::last_os_error())
}

/// Has the kernel drop what it has not sent when the socket is closed.
pub fn discard_at_close(socket: &TcpStream) {
    let linger = libc::linger { l_onoff: 1, l_linger: 0 };
    let (value, length) = (std::ptr::addr_of!(linger).cast(), std::mem::size_of_val(&linger) as libc::socklen_t);
    // SAFETY: the descriptor is open, and the value is the structure that this option takes.
    unsafe { libc::setsockopt(socket.as_raw_fd(), libc::SOL_SOCKET, libc::SO_LINGER, value, length) };
}

pub fn host_name() -> String {
    let mut name = [0u8; 256];
    // SAFETY: the function writes at most the given length.
    unsafe { libc::gethostname(name.as_mut_ptr().cast(), name.len()) };
    String::from_utf8_lossy(name.split(|byte| *byte == 0).next().unwrap_or_default()).into()
}

/// Lets one thread sleep until another rings. Unlike a `Condvar`, it works while a test library fakes the clock.
pub struct Bell {
    ringer: ClosedAtFork<UnixStream>,
    listener: ClosedAtFork<UnixStream>,
}

impl Bell {
    pub fn new() -> io::Result<Bell> {
        let (ringer, listener) = UnixStream::pair()?;
        ringer.set_nonblocking(true)?;
        listener.set_nonblocking(true)?;
        let guard = |file| ClosedAtFork { _slot: Slot::new(&file), file };
        Ok(Bell { ringer: guard(ringer), listener: guard(listener) })
    }

    pub fn ring(&self) {
        let _ = (&self.ringer.file).write(&[0]); // If the buffer is full, the bell has been rung.
    }

    /// Sleeps until the bell rings, or at most for the given time. A signal may end the sleep early.
    pub fn wait(&self, time: Millis) {
        let mut watched = libc::pollfd { fd: self.listener.file.as_raw_fd(), events: libc::POLLIN, revents: 0 };
        // SAFETY: the pointer is to one pollfd, whose descriptor is open.
        if unsafe { libc::poll(&mut watched, 1, time.max(0.0).ceil() as libc::c_int) } > 0 {
            let _ = (&self.listener.file).read(&mut [0; 64]);
        }
    }
}

/// The generation of forks in which `CLOSING` was last changed.
static CLOSING_GENERATION: AtomicU32 = AtomicU32::new(0);
/// How many values of `Closing` exist.
static CLOSING: AtomicU32 = AtomicU32::new(0);

/// Stands for a client or a call of `once` that has been dropped, and still sends its last requests. A drop must not
/// block a task, so the exit of the program waits for these requests instead.
pub struct Closing(());

impl Closing {
    pub fn begin() -> Closing {
        static HANDLER: Once = Once::new();
        HANDLER.call_once(|| {
            // SAFETY: the handler only reads atomics and sleeps.
            unsafe { libc::atexit(await_closing) };
        });
        if CLOSING_GENERATION.swap(forks::generation(), SeqCst) != forks::generation() {
            CLOSING.store(0, SeqCst); // Those were the clients of the parent.
        }
        CLOSING.fetch_add(1, SeqCst);
        Closing(())
    }
}

impl Drop for Closing {
    fn drop(&mut self) {
        let _ = CLOSING.try_update(SeqCst, SeqCst, |count| count.checked_sub(1));
    }
}

extern "C" fn await_closing() {
    let give_up_at = clock::now() + EXIT_PATIENCE;
    let is_closing = || CLOSING.load(SeqCst) > 0 && CLOSING_GENERATION.load(SeqCst) == forks::generation();
    while is_closing() && clock::now() < give_up_at {
        std::thread::sleep(Duration::from_millis(1));
    }
}

/// Fills a buffer from the random generator of the operating system.
pub fn fill_random(buffer: &mut [u8]) {
    // Without unpredictable owners and nonces, the client could not go on safely.
    super::tls::provider().secure_random.fill(buffer).expect("the operating system gives no random bytes");
}

/// Returns a source of random numbers that makes one system call for many of them.
pub fn random_numbers() -> Box<dyn FnMut() -> u64 + Send> {
    let mut numbers = Vec::new();
    Box::new(move || loop {
        if let Some(number) = numbers.pop() {
            return number;
        }
        let mut bytes = [0; 2048];
        fill_random(&mut bytes);
        numbers.extend(bytes.chunks(8).filter_map(|word| word.try_into().ok()).map(u64::from_ne_bytes));
    })
}
