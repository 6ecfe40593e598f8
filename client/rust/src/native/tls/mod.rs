//! Sets rustls up from the files that the settings name.

mod certificate;
mod pem;
#[cfg(test)]
mod tests;
mod trust;

use super::broker::Failure;
use super::config::naming;
use certificate::Certificate;
use rustls::client::Resumption;
use rustls::crypto::{ring, CryptoProvider};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{CertificateError, ClientConfig, ClientConnection, InvalidMessage};
use std::net::{Ipv4Addr, Ipv6Addr};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use trust::Verifier;

/// Where Linux distributions, the BSDs and macOS keep the CAs of the system.
const SYSTEM_CA_FILES: [&str; 5] = [
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",
    "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
    "/etc/ssl/cert.pem",
];

/// Returns the client's own choice of cryptography. It neither reads nor sets the default provider of the process.
#[allow(deprecated)] // rustls prefers aws-lc for its post-quantum key exchange, but ring builds much faster.
pub fn provider() -> &'static Arc<CryptoProvider> {
    static PROVIDER: OnceLock<Arc<CryptoProvider>> = OnceLock::new();
    PROVIDER.get_or_init(|| Arc::new(ring::default_provider()))
}

pub struct Tls {
    /// None if the server's certificate is not checked.
    authorities: Option<Arc<[CertificateDer<'static>]>>,
    identity: Option<Arc<CertifiedKey>>,
}

impl Tls {
    pub fn read(ca: Option<&Path>, cert: Option<&Path>, key: Option<&Path>, is_insecure: bool) -> Result<Tls, String> {
        let identity = match (cert, key) {
            (Some(cert), Some(key)) => Some(Arc::new(read_identity(cert, key)?)),
            (None, None) => None,
            _ => return Err("TICKETING_TLS_CLIENT_CERT and TICKETING_TLS_CLIENT_KEY: give both or neither".into()),
        };
        let authorities = match ca {
            Some(file) => read_authorities(file).map_err(naming("TICKETING_TLS_CA"))?,
            None if is_insecure => Vec::new(),
            None => read_system_authorities()?,
        };
        Ok(Tls { authorities: (!is_insecure).then(|| authorities.into()), identity })
    }

    /// Begins a session with a server whose certificate must name `host`.
    pub fn start(&self, host: &str) -> Result<ClientConnection, Failure> {
        let verifier = Verifier { authorities: self.authorities.clone() };
        let builder = ClientConfig::builder_with_provider(provider().clone())
            .with_safe_default_protocol_versions()
            .map_err(explain)?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier));
        let mut config = match &self.identity {
            Some(identity) => builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(identity.clone()))),
            None => builder.with_no_client_auth(),
        };
        config.resumption = Resumption::disabled();
        let name = match server_name(host) {
            Some(name) => name,
            None if self.authorities.is_none() => Ipv4Addr::UNSPECIFIED.into(), // It is neither checked nor sent.
            None => {
                let reason = format!("TLS: rustls cannot check a certificate for {host}; use another name or address");
                return Err(Failure::Distrusted(reason));
            }
        };
        let mut session = ClientConnection::new(Arc::new(config), name).map_err(explain)?;
        session.set_buffer_limit(None); // The number of requests is limited.
        Ok(session)
    }
}

/// Returns what the server's certificate must name. An IPv4 address within IPv6 counts as IPv4.
fn server_name(host: &str) -> Option<ServerName<'static>> {
    match host.parse::<Ipv6Addr>().ok().and_then(|address| address.to_ipv4_mapped()) {
        Some(address) => Some(address.into()),
        None => ServerName::try_from(host.to_owned()).ok(),
    }
}

/// Turns an error of rustls into one that says what to do.
pub fn explain(error: rustls::Error) -> Failure {
    use rustls::Error::{AlertReceived, InvalidCertificate};
    match error {
        rustls::Error::InvalidMessage(InvalidMessage::InvalidContentType) => {
            Failure::Other("the server answers in plaintext: leave TLS out, or use the port that speaks it".into())
        }
        InvalidCertificate(CertificateError::Other(reason)) => Failure::Distrusted(format!("TLS: {reason}")),
        InvalidCertificate(_) => Failure::Distrusted(format!("TLS: {error}")),
        AlertReceived(_) => {
            Failure::Distrusted(format!("TLS: {error} (does the server accept the client certificate?)"))
        }
        _ => Failure::Other(format!("TLS: {error}")),
    }
}

/// Returns the CAs in a file. There is at least one. A bundle is of use without its damaged blocks.
fn read_authorities(file: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    let mut authorities: Vec<CertificateDer<'_>> = pem::blocks(&pem::read_text(file)?).collect();
    authorities.retain(|der| Certificate::parse(der).is_some());
    if authorities.is_empty() {
        return Err(pem::no_block("CERTIFICATE"));
    }
    Ok(authorities)
}

fn read_system_authorities() -> Result<Vec<CertificateDer<'static>>, String> {
    let files = match std::env::var_os("SSL_CERT_FILE").filter(|file| !file.is_empty()) {
        Some(file) => vec![PathBuf::from(file)],
        None => SYSTEM_CA_FILES.map(PathBuf::from).to_vec(),
    };
    let found = files.iter().find_map(|file| read_authorities(file).ok());
    found.ok_or_else(|| "TICKETING_TLS_CA: it is not set, and the CAs of the system were not found".into())
}

fn read_identity(cert_file: &Path, key_file: &Path) -> Result<CertifiedKey, String> {
    let chain = read_chain(cert_file).map_err(naming("TICKETING_TLS_CLIENT_CERT"))?;
    let key = read_key(key_file).map_err(naming("TICKETING_TLS_CLIENT_KEY"))?;
    let certified = Certificate::parse(&chain[0]).map(|certificate| certificate.public_key);
    // The content decides the format, because some tools write the wrong label.
    let key = PrivateKeyDer::try_from(key.secret_der().to_vec()).ok();
    match key.and_then(|key| provider().key_provider.load_private_key(key).ok()) {
        Some(key) if key.public_key().as_deref() == certified => Ok(CertifiedKey::new(chain, key)),
        Some(_) => Err("TICKETING_TLS_CLIENT_KEY: the first key does not belong to the first certificate".into()),
        None => {
            Err("TICKETING_TLS_CLIENT_KEY: the first key is damaged, or of a kind that rustls cannot use; it takes \
            P-256, P-384, Ed25519, and RSA of 2048 to 4096 bits"
                .into())
        }
    }
}

/// Returns the client's certificate, followed by its intermediate CAs.
fn read_chain(file: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    let chain: Vec<CertificateDer<'_>> = pem::blocks(&pem::read_text(file)?).collect();
    match chain.iter().position(|der| Certificate::parse(der).is_none()) {
        Some(index) => Err(format!("certificate {} is damaged; copy the file again", index + 1)),
        None if chain.is_empty() => Err(pem::no_block("CERTIFICATE")),
        None => Ok(chain),
    }
}

fn read_key(file: &Path) -> Result<PrivateKeyDer<'static>, String> {
    let text = pem::read_text(file)?;
    let first = pem::blocks(&text).next();
    match first {
        Some(key) => Ok(key),
        None if text.contains("ENCRYPTED") => Err("the key is encrypted; decrypt it with `openssl pkey`".into()),
        None => Err(pem::no_block("PRIVATE KEY")),
    }
}
