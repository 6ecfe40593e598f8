//! The client against a server that demands TLS, the exporter and a client certificate.

use super::*;
use std::fs;
use std::io::{BufRead, BufReader};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

struct Server {
    process: Child,
    folder: PathBuf,
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = (self.process.kill(), self.process.wait(), fs::remove_dir_all(&self.folder));
    }
}

#[test]
#[ignore = "needs the program ticketing: client/test rust runs it"]
fn files_are_read_again_for_each_connection() {
    let vectors = fs::read(concat!(env!("CARGO_MANIFEST_DIR"), "/../../auth/testdata/certificates.json")).unwrap();
    let vectors: serde_json::Value = serde_json::from_slice(&vectors).unwrap();
    let folder = std::env::temp_dir().join(new_key());
    fs::create_dir_all(&folder).unwrap();
    let save = |file: &str, block: &str| {
        fs::write(folder.join(file), vectors["blocks"][block].as_str().unwrap()).unwrap();
        folder.join(file)
    };

    let mut command = Command::new(std::env::var_os("TEST_BINARY").unwrap());
    command.arg("server").env_clear().stderr(Stdio::piped());
    command.env("TICKETING_LISTEN", "127.0.0.1:0").env("TICKETING_ADMIN_LISTEN", "off");
    command.env("TICKETING_TLS_CERT", save("server", "ip")).env("TICKETING_TLS_KEY", save("server-key", "server_key"));
    command.env("TICKETING_TLS_CLIENT_CA", save("client-ca", "root")).env("TICKETING_TLS_BINDING", "exporter");
    let mut server = Server { process: command.spawn().unwrap(), folder: folder.clone() };
    let mut log = BufReader::new(server.process.stderr.as_mut().unwrap()).lines().map(Result::unwrap);
    let address = log.find_map(|line| line.split(' ').find_map(|word| word.strip_prefix("clients=")).map(String::from));

    let anonymous = Locks::builder().addrs(address).tls_ca(save("ca", "other_root"));
    let certified = anonymous.clone().tls_client_cert(save("client", "client"), save("client-key", "client_key"));
    let locks = certified.build().unwrap();
    assert!(locks.acquire("key", WAIT, LEASE).unwrap_err().is_misconfigured());
    save("ca", "root");
    eventually(|| locks.acquire("key", WAIT, LEASE).is_ok());

    let refusal = anonymous.build().unwrap().acquire("key", 3 * SECOND, LEASE).unwrap_err();
    assert!(refusal.to_string().contains("client certificate"), "{refusal}");
}
