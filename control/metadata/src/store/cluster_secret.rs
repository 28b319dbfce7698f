//! The secret by which the brokers of a cluster recognise each other.

use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use ring::hmac;

/// Length of a secret in bytes.
pub const SECRET_BYTES: usize = 32;

/// The secret by which brokers recognise each other. All threads of a broker share it. Empty until it is
/// known: a store on other machines keeps it, and a quorum's operators configure it. A broker that moves from
/// such a store to a quorum has both secrets, and accepts both.
#[derive(Clone, Default)]
pub struct ClusterSecret(Arc<Shared>);

#[derive(Default)]
struct Shared {
    configured: Option<[u8; SECRET_BYTES]>,
    learned: OnceLock<[u8; SECRET_BYTES]>,
    /// The broker uses a shared store, whose other members may lack the configured secret.
    prefers_learned: AtomicBool,
    is_required: AtomicBool,
    /// The secret before key stretching, if the operator has configured it. The operator then also decides whether it is required.
    unstretched: Option<[u8; SECRET_BYTES]>,
}

impl ClusterSecret {
    /// A secret that the operator has given to each broker. Without `is_required`, brokers without it are accepted, too.
    pub fn configured(
        bytes: [u8; SECRET_BYTES],
        unstretched: [u8; SECRET_BYTES],
        is_required: bool,
    ) -> ClusterSecret {
        ClusterSecret(Arc::new(Shared {
            configured: Some(bytes),
            is_required: is_required.into(),
            unstretched: Some(unstretched),
            ..Shared::default()
        }))
    }

    /// The secret that this broker proves.
    pub fn bytes(&self) -> Option<&[u8; SECRET_BYTES]> {
        self.known().next()
    }

    /// A second secret that other brokers may prove during a move.
    pub fn other(&self) -> Option<&[u8; SECRET_BYTES]> {
        self.known().nth(1)
    }

    /// Equal on brokers with the same configured secret.
    pub(crate) fn digest(&self, cluster_id: &str) -> Option<Vec<u8>> {
        let key = hmac::Key::new(hmac::HMAC_SHA256, self.0.configured.as_ref()?);
        Some(
            hmac::sign(&key, format!("ringlog digest {cluster_id}").as_bytes())
                .as_ref()
                .to_vec(),
        )
    }

    fn known(&self) -> impl Iterator<Item = &[u8; SECRET_BYTES]> {
        let mut both = [self.0.configured.as_ref(), self.0.learned.get()];
        if self.0.prefers_learned.load(Ordering::Relaxed) {
            both.reverse();
        }
        both.into_iter().flatten()
    }

    pub(super) fn prefer_learned(&self, has_shared_store: bool) {
        self.0.prefers_learned.store(has_shared_store, Ordering::Relaxed);
    }

    pub(super) fn is_learned(&self) -> bool {
        self.0.learned.get().is_some()
    }

    /// The key of earlier releases. The random secret of a store needs no stretching.
    pub fn unstretched(&self) -> Option<&[u8; SECRET_BYTES]> {
        self.0.unstretched.as_ref().or(self.bytes())
    }

    /// Whether an operator has chosen it, so that it may be guessed.
    pub fn is_configured(&self) -> bool {
        self.0.unstretched.is_some()
    }

    /// Whether this broker refuses others that do not prove that they know it.
    pub fn is_required(&self) -> bool {
        self.0.is_required.load(Ordering::Relaxed)
    }

    /// Takes over the secret of the store. The first one counts.
    pub(super) fn learn(&self, bytes: [u8; SECRET_BYTES]) {
        let _known = self.0.learned.set(bytes);
    }

    /// Brokers of earlier versions do not know the secret. As soon as every broker does, it is required.
    pub(super) fn require(&self, does_everybody_know: bool) {
        if !self.is_configured() && self.is_required() != does_everybody_know {
            self.0.is_required.store(does_everybody_know, Ordering::Relaxed);
            match does_everybody_know {
                true => tracing::info!("brokers prove to each other that they belong to this cluster"),
                false => tracing::warn!(
                    "a broker of an earlier version is in the cluster: until all are upgraded, brokers accept \
                     unproven connections to the control listener"
                ),
            }
        }
    }
}

/// Never the secret itself.
impl fmt::Debug for ClusterSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClusterSecret")
            .field("is_known", &self.bytes().is_some())
            .field("is_required", &self.is_required())
            .finish()
    }
}

impl PartialEq for ClusterSecret {
    fn eq(&self, other: &ClusterSecret) -> bool {
        self.bytes() == other.bytes()
    }
}

impl Eq for ClusterSecret {}
