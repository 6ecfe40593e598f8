//! Typed settings.

use crate::client::Client;
use crate::error::misconfigured;
use crate::settings::Settings;
use crate::text::{split_list, trim};
use crate::{Error, Level, Locks};
use std::ffi::OsStr;
use std::fmt;
use std::path::Path;
use std::sync::Arc;

/// Makes a [`Locks`] with typed settings. Whatever is not set here comes from the environment.
///
/// ```no_run
/// let locks = ticketing_locks::Locks::builder()
///     .addrs(["10.0.0.1", "10.0.0.2", "10.0.0.3"])
///     .token_file("/run/secrets/ticketing")
///     .tls_ca("/etc/ticketing/ca.pem")
///     .build()?;
/// # Ok::<(), ticketing_locks::Error>(())
/// ```
#[derive(Clone, Default)]
#[must_use]
pub struct Builder {
    settings: Settings,
    /// The first method that was given an empty argument. That usually comes from a missing setting of the program.
    empty: Option<&'static str>,
}

impl Builder {
    /// Sets the servers, each as `host` or `host:port` (TICKETING_ADDRS). The default is `127.0.0.1:5225`.
    pub fn addrs(self, addrs: impl IntoIterator<Item = impl AsRef<str>>) -> Builder {
        let list = addrs.into_iter().map(|address| address.as_ref().to_owned()).collect::<Vec<_>>().join(",");
        let is_empty = split_list(&list).next().is_none();
        self.set_unless(is_empty, "addrs", "TICKETING_ADDRS", list)
    }

    /// Sets the secret that the client and the servers share (TICKETING_TOKEN). It replaces a secret file.
    pub fn token(self, secret: &str) -> Builder {
        self.set("TICKETING_TOKEN_FILE", "").set("TICKETING_TOKEN", secret)
    }

    /// Sets the file that holds the secret (TICKETING_TOKEN_FILE). The file is read again for each connection.
    pub fn token_file(self, file: impl AsRef<Path>) -> Builder {
        self.set("TICKETING_TOKEN", "").set_path("token_file", "TICKETING_TOKEN_FILE", file.as_ref())
    }

    /// Sets the name under which operators see this client, of at most 64 bytes (TICKETING_NAME).
    pub fn name(self, name: &str) -> Builder {
        self.set("TICKETING_NAME", name)
    }

    /// Turns TLS on, and trusts the CAs in a PEM file (TICKETING_TLS_CA).
    ///
    /// If TLS is on without this file, the client trusts the CAs in SSL_CERT_FILE, or else the system's bundle under
    /// /etc. It does not read the keychain of macOS. It refuses these certificates, which the Go client accepts:
    ///
    /// | what is refused | example |
    /// |---|---|
    /// | a key that ring does not support | RSA under 2048 bits, or the curve P-521 |
    /// | a host name whose last label is a number, or with a label that begins or ends with a hyphen | `web.1` |
    /// | a wildcard directly before the last label | `*.internal` |
    /// | a subjectAltName in an unusual form | `lock.example.com.` with its final dot, or `::ffff:10.0.0.1` |
    /// | an extendedKeyUsage without serverAuth | only anyExtendedKeyUsage |
    /// | a server's certificate that is marked as a CA, unless it is itself in this file | `CA:TRUE` |
    /// | rules about certificate policies | policyConstraints, or certificatePolicies marked as critical |
    pub fn tls_ca(self, file: impl AsRef<Path>) -> Builder {
        self.set_path("tls_ca", "TICKETING_TLS_CA", file.as_ref())
    }

    /// Turns TLS on, and shows a client certificate (TICKETING_TLS_CLIENT_CERT and TICKETING_TLS_CLIENT_KEY).
    pub fn tls_client_cert(self, cert_file: impl AsRef<Path>, key_file: impl AsRef<Path>) -> Builder {
        let with_cert = self.set_path("tls_client_cert", "TICKETING_TLS_CLIENT_CERT", cert_file.as_ref());
        with_cert.set_path("tls_client_cert", "TICKETING_TLS_CLIENT_KEY", key_file.as_ref())
    }

    /// With `true`, turns TLS on without checking the server's certificate (TICKETING_TLS_INSECURE).
    pub fn tls_insecure(self, is_insecure: bool) -> Builder {
        self.set("TICKETING_TLS_INSECURE", if is_insecure { "yes" } else { "no" })
    }

    /// Has `logger` called for each message of the client, in a thread of its own. No message contains a secret.
    /// If it falls 1,024 messages behind, further messages are dropped.
    ///
    /// Without a logger, warnings go to standard error, unless that write would block. `logger(|_, _| {})` silences
    /// them.
    pub fn logger(mut self, logger: impl Fn(Level, &str) + Send + Sync + 'static) -> Builder {
        self.settings.logger = Some(Arc::new(logger));
        self
    }

    /// Makes the client. It does not wait for a server.
    ///
    /// # Errors
    ///
    /// The error [is misconfigured](Error::is_misconfigured) if a setting or a file is wrong, or an address or a path
    /// is empty.
    pub fn build(self) -> Result<Locks, Error> {
        if let Some(method) = self.empty {
            return Err(misconfigured(format!(
                "the argument of Builder::{method} is empty: fill it in, or omit the call"
            )));
        }
        let client = Client::new(self.settings);
        client.open()?;
        Ok(Locks::from_client(client))
    }

    fn set_path(self, method: &'static str, variable: &str, path: &Path) -> Builder {
        self.set_unless(trim(&path.to_string_lossy()).is_empty(), method, variable, path)
    }

    fn set_unless(mut self, is_empty: bool, method: &'static str, variable: &str, value: impl AsRef<OsStr>) -> Builder {
        if is_empty {
            self.empty.get_or_insert(method);
        }
        self.set(variable, value)
    }

    fn set(mut self, variable: &str, value: impl AsRef<OsStr>) -> Builder {
        self.settings.variables.push((variable.into(), value.as_ref().into()));
        self
    }
}

impl fmt::Debug for Builder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Builder").finish_non_exhaustive() // The settings have a secret.
    }
}
