//! Mutexes, threads and futures, without a runtime.

use crate::Error;
use std::future::{poll_fn, Future};
use std::panic::{catch_unwind, AssertUnwindSafe};
use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Wake, Waker};
use std::thread::{self, Thread};
use std::time::Duration;

/// Locks a mutex even if a thread has panicked while it held that mutex.
pub fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Starts a thread of the client.
pub fn spawn(name: &str, work: impl FnOnce() + Send + 'static) -> Result<(), Error> {
    match thread::Builder::new().name(name.into()).spawn(work) {
        Ok(_) => Ok(()),
        Err(error) => Err(Error::Busy(format!("the client cannot start a thread: {error}"))),
    }
}

struct Unpark(Thread);

impl Wake for Unpark {
    fn wake(self: Arc<Self>) {
        self.0.unpark();
    }
}

/// Returns a waker that unparks the current thread.
pub fn thread_waker() -> Waker {
    Waker::from(Arc::new(Unpark(thread::current())))
}

/// Runs a future on the current thread.
pub fn block_on<T>(future: impl Future<Output = T>) -> T {
    let mut future = pin!(future);
    let waker = thread_waker();
    loop {
        if let Poll::Ready(output) = future.as_mut().poll(&mut Context::from_waker(&waker)) {
            return output;
        }
        thread::park();
    }
}

/// Runs a future, and returns the payload if it panics. The future has been dropped when this returns.
pub async fn catch_panic<T>(future: impl Future<Output = T>) -> thread::Result<T> {
    let mut future = pin!(future);
    poll_fn(|context| match catch_unwind(AssertUnwindSafe(|| future.as_mut().poll(context))) {
        Ok(progress) => progress.map(Ok),
        Err(payload) => Poll::Ready(Err(payload)),
    })
    .await
}

/// Waits without blocking the task. It takes a thread, so it is for rare and short pauses.
pub async fn sleep(time: Duration) -> Result<(), Error> {
    let shared = Arc::new(Mutex::new((false, None::<Waker>)));
    let timer = shared.clone();
    spawn("ticketing-pause", move || {
        thread::sleep(time);
        let (_, waker) = std::mem::replace(&mut *locked(&timer), (true, None));
        waker.into_iter().for_each(Waker::wake);
    })?;
    poll_fn(|context| {
        let (is_over, waker) = &mut *locked(&shared);
        if *is_over {
            return Poll::Ready(Ok(()));
        }
        *waker = Some(context.waker().clone());
        Poll::Pending
    })
    .await
}
