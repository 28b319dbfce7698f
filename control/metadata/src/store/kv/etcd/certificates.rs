//! The certificate files for TLS with etcd. Changed files are loaded again.

use std::io;
use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use config::decode_text_lossy;
use etcd_client::{Certificate, Identity, TlsOptions};
use reactor::disk;
use tokio::time::Instant;

/// How often the files are checked while a connection lives. A new connection always checks them.
const LOOK_INTERVAL: Duration = Duration::from_secs(5);

/// Paths of the files, all in PEM format.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EtcdTls {
    /// The authority that signs etcd's certificate.
    pub ca: PathBuf,
    /// Our certificate and its key.
    pub identity: Option<(PathBuf, PathBuf)>,
}

/// The content of the files.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Pem {
    ca: Vec<u8>,
    identity: Option<(Vec<u8>, Vec<u8>)>,
}

impl Pem {
    fn read(files: &EtcdTls) -> io::Result<Pem> {
        let read = |path: &PathBuf| {
            disk::read(path)
                .map(|bytes| decode_text_lossy(&bytes).into_bytes())
                .map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", path.display())))
        };
        let identity = match &files.identity {
            Some((certificate, key)) => Some((read(certificate)?, read(key)?)),
            None => None,
        };
        Ok(Pem {
            ca: read(&files.ca)?,
            identity,
        })
    }

    pub(super) fn options(&self) -> TlsOptions {
        let options = TlsOptions::new().ca_certificate(Certificate::from_pem(&self.ca));
        match &self.identity {
            Some((certificate, key)) => options.identity(Identity::from_pem(certificate, key)),
            None => options,
        }
    }
}

/// Invariant: `used` has made a connection, or was read at the start.
pub(super) struct Certificates {
    files: EtcdTls,
    state: Mutex<State>,
}

struct State {
    used: Pem,
    looked: Instant,
    /// The last problem that was logged.
    logged_problem: Option<Problem>,
}

/// Logged once, because the files stay the same until an operator changes them.
#[derive(PartialEq, Eq)]
enum Problem {
    Unreadable,
    Unusable(Pem),
}

impl Certificates {
    pub(super) fn read(files: EtcdTls) -> io::Result<Certificates> {
        let used = Pem::read(&files)?;
        let state = Mutex::new(State {
            used,
            looked: Instant::now(),
            logged_problem: None,
        });
        Ok(Certificates { files, state })
    }

    pub(super) fn used(&self) -> Pem {
        self.lock().used.clone()
    }

    /// Whether the files are due for a check. Then returns `false` for a while.
    pub(super) fn is_due(&self) -> bool {
        let mut state = self.lock();
        let is_due = state.looked.elapsed() >= LOOK_INTERVAL;
        if is_due {
            state.looked = Instant::now();
        }
        is_due
    }

    /// The content of the files, if it differs from the one in use.
    pub(super) fn changed(&self) -> Option<Pem> {
        match Pem::read(&self.files) {
            Ok(found) => {
                let mut state = self.lock();
                if found == state.used {
                    state.logged_problem = None;
                    return None;
                }
                Some(found)
            }
            Err(error) => {
                let _said = self.log_once(Problem::Unreadable, &error.to_string());
                None
            }
        }
    }

    /// A connection was made with them.
    pub(super) fn accept(&self, pem: Pem) {
        let mut state = self.lock();
        state.used = pem;
        state.logged_problem = None;
        tracing::info!("etcd's certificates have changed: the new ones are in use");
    }

    /// No connection can be made with the new files: they may be incomplete, or replaced before etcd's own.
    /// Returns whether this was logged.
    pub(super) fn refuse(&self, pem: Pem, why: &str) -> bool {
        self.log_once(Problem::Unusable(pem), why)
    }

    fn log_once(&self, logged_problem: Problem, why: &str) -> bool {
        let mut state = self.lock();
        let is_news = state.logged_problem.as_ref() != Some(&logged_problem);
        if is_news {
            let own = self.files.identity.iter().flat_map(|(own, key)| [own, key]);
            let files: Vec<_> = std::iter::once(&self.files.ca).chain(own).collect();
            tracing::warn!(
                why,
                ?files,
                "etcd's certificates have changed, but the new ones do not work: the old ones stay in use"
            );
            state.logged_problem = Some(logged_problem);
        }
        is_news
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_certificates_are_used_after_a_successful_connection() {
        // An operator who replaces the files one by one must not lose the connection in between.
        let dir = tempfile::tempdir().expect("dir");
        let ca = dir.path().join("ca.pem");
        std::fs::write(&ca, "old").expect("writes");
        let files = EtcdTls {
            ca: ca.clone(),
            identity: None,
        };
        let certificates = Certificates::read(files).expect("reads");
        let old = certificates.used();
        assert!(certificates.changed().is_none() && !certificates.is_due());
        std::fs::write(&ca, "new").expect("writes");
        let new = certificates.changed().expect("another content");
        assert!(certificates.used() == old, "nobody has connected with it yet");
        assert!(
            certificates.refuse(new.clone(), "no connection") && !certificates.refuse(new.clone(), "nor now")
        );
        certificates.accept(new);
        assert!(certificates.used() != old && certificates.changed().is_none());
        std::fs::remove_file(&ca).expect("removes");
        assert!(certificates.changed().is_none(), "what is in use stays");
    }
}
