//! Three seats, five buyers. The lock makes them take turns. The fencing token protects the stock from a buyer that
//! was paused past the end of its lease.

use std::sync::Mutex;
use std::thread;
use std::time::Duration;
use ticketing_locks::{Error, Locks};

/// Stands for a row in your database. client/fence/README.md has the SQL for each step.
pub struct Stock {
    /// The seats that are not sold yet.
    pub free: u32,
    /// The largest fencing token that a transaction has brought.
    pub fence: u64,
}

/// One transaction, whose first step checks the fencing token. All reads and writes are inside it: what was read
/// before the check may be older than the work of a later holder. Returns None for a stale token.
fn sell(stock: &Mutex<Stock>, buyer: &str, token: u64) -> Option<bool> {
    let mut row = stock.lock().unwrap();
    if token < row.fence {
        return None;
    }
    row.fence = token;
    let free = row.free;
    println!("buyer {buyer}: sees {free} free");
    if free > 0 {
        row.free = free - 1;
    }
    Some(free > 0)
}

/// Returns whether the buyer has bought a seat.
///
/// The two lines printed under the lock only show the order of events. Leave them out of a real program,
/// where a write that blocks would delay the commit and the release.
pub fn buy(locks: &Locks, stock: &Mutex<Stock>, buyer: &str, lease: Duration) -> Result<bool, Error> {
    let lock = locks.acquire("seats", Duration::from_secs(10), lease)?;
    println!("buyer {buyer}: holds the lock with token {}", lock.token());
    let sale = sell(stock, buyer, lock.token());
    let released = lock.release();
    let Some(bought) = sale else {
        println!("buyer {buyer}: refused, because a later holder has used the stock");
        return Ok(false);
    };
    if released == Err(Error::NotHeld) && bought {
        println!("buyer {buyer}: the lease ended early, but the transaction was fenced and counts");
    }
    Ok(bought)
}

fn main() -> Result<(), Error> {
    let (locks, stock) = (&Locks::new(), &Mutex::new(Stock { free: 3, fence: 0 }));
    let lease = Duration::from_secs(30);
    let bought: Result<Vec<bool>, Error> = thread::scope(|scope| {
        let buyers = ["1", "2", "3", "4", "5"].map(|buyer| scope.spawn(move || buy(locks, stock, buyer, lease)));
        buyers.into_iter().map(|buyer| buyer.join().unwrap()).collect()
    });
    println!("{} seats sold", bought?.into_iter().filter(|&bought| bought).count());
    Ok(())
}
