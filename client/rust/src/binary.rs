//! Finds the program `ticketing` for the pipe.

use crate::settings::Settings;
use std::path::{Path, PathBuf};

/// Where the program is sought if there is no PATH.
const DEFAULT_PATH: &str = "/bin:/usr/bin";

/// Returns the name or the path that the settings give.
pub fn name(settings: &Settings) -> PathBuf {
    let named = settings.get("TICKETING_BINARY");
    PathBuf::from(if named.is_empty() { "ticketing".into() } else { named })
}

/// Returns what to run. Windows has rules of its own, which the standard library applies.
pub fn find(settings: &Settings) -> Option<PathBuf> {
    let name = name(settings);
    if name.to_string_lossy().contains('/') || !cfg!(unix) {
        return Some(name);
    }
    let path = settings.get("PATH");
    let folders = if path.is_empty() { DEFAULT_PATH.into() } else { path };
    // An empty or relative entry is skipped. Any file in the current folder could otherwise get the secret.
    let absolute = std::env::split_paths(&folders).filter(|folder| folder.is_absolute());
    absolute.map(|folder| folder.join(&name)).find(|file| is_program(file))
}

/// Returns whether the automatic choice of the transport falls on the pipe.
pub fn is_installed(settings: &Settings) -> bool {
    !settings.get("TICKETING_BINARY").is_empty() || (!settings.get("PATH").is_empty() && find(settings).is_some())
}

fn is_program(path: &Path) -> bool {
    let Ok(file) = path.metadata() else { return false };
    #[cfg(unix)]
    if std::os::unix::fs::MetadataExt::mode(&file) & 0o111 == 0 {
        return false;
    }
    file.is_file()
}
