//! Drives the version of the crate that its first argument names; the lines that it reads and writes are in
//! ../../doc.go.

mod lines;
mod wire3;

use std::collections::HashMap;
use std::error::Error;
use std::fmt::Debug;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, BufReader};

/// A broker of one version. An error is the kind that the driver prints.
trait Client: Clone + Send + Sync + 'static {
    type Ticket: Send;

    fn ready(&self, limit: Duration) -> impl Future<Output = bool> + Send;
    fn acquire(
        &self,
        keys: &[&str],
        wait: Duration,
        lease: Duration,
    ) -> impl Future<Output = Result<(u64, Self::Ticket), String>> + Send;
    fn release(ticket: Self::Ticket) -> impl Future<Output = Result<bool, String>> + Send;
}

type Tickets<C> = Arc<Mutex<HashMap<String, <C as Client>::Ticket>>>;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let (addrs, secret, ca) = (&args[1], &args[2], &args[3]);
    match args[0].as_str() {
        "0.1.0" => serve(lines::v0_1::connect(addrs, secret, ca)?).await,
        "0.3.0" => serve(lines::v0_3::connect(addrs, secret, ca)?).await,
        "0.4.0" => serve(wire3::connect(addrs, secret, ca)?).await,
        other => Err(format!("no such version: {other}").into()),
    }
}

async fn serve<C: Client>(client: C) -> Result<(), Box<dyn Error>> {
    let tickets = Tickets::<C>::default();
    let mut lines = BufReader::new(tokio::io::stdin()).lines();
    while let Some(line) = lines.next_line().await? {
        let (client, tickets) = (client.clone(), tickets.clone());
        tokio::spawn(async move {
            let words: Vec<&str> = line.split(' ').collect();
            let outcome = run(&client, &tickets, &words).await.unwrap_or_else(|kind| format!("failed {kind}"));
            println!("{} {outcome}", words[1]);
        });
    }
    std::process::exit(0) // not by dropping the tickets: that would release them
}

async fn run<C: Client>(client: &C, tickets: &Tickets<C>, words: &[&str]) -> Result<String, String> {
    match words {
        ["ready", _, limit] => Ok(format!("ready {}", client.ready(seconds(limit)).await)),
        ["acquire", id, wait, lease, keys @ ..] => {
            let (token, ticket) = client.acquire(keys, seconds(wait), seconds(lease)).await?;
            tickets.lock().unwrap().insert(id.to_string(), ticket);
            Ok(format!("granted {token}"))
        }
        ["release", _, grant] => {
            let ticket = tickets.lock().unwrap().remove(*grant).expect("a grant that was given");
            Ok(format!("released {}", C::release(ticket).await?))
        }
        _ => panic!("no such request: {words:?}"),
    }
}

fn seconds(word: &str) -> Duration {
    Duration::from_secs_f64(word.parse().expect("seconds"))
}

/// The name that the other clients give an error: NotConnected is not_connected.
fn kind(error: impl Debug) -> String {
    let mut name = String::new();
    for letter in format!("{error:?}").chars().take_while(char::is_ascii_alphabetic) {
        if letter.is_ascii_uppercase() && !name.is_empty() {
            name.push('_');
        }
        name.push(letter.to_ascii_lowercase());
    }
    name
}
