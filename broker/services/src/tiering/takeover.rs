//! A leader takes over the manifest of its partition. From then on, every write of an earlier leader fails.

use std::time::Duration;

use node::remote::{Problem, RemoteStorage};
use thiserror::Error;
use tiered::bucket::{BucketError, Condition};
use tiered::catalog::{Catalog, CatalogError, Stored};
use tiered::format::RandomId;
use tiered::rules::{Claim, Refusal};
use types::Timestamp;

/// Only a deposed leader's last write can come between the read and the write.
const ATTEMPTS_MAX: usize = 3;
/// GCS accepts one write a second to a key.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Reason why a leader has not taken over. Any of them may pass, so the caller tries again after a pause.
#[derive(Clone, Debug, Error)]
pub enum TakeOverError {
    #[error("this broker may not write to the bucket yet")]
    NotWritable,
    #[error("{0}")]
    Owner(Problem),
    #[error(transparent)]
    Read(#[from] CatalogError),
    #[error("{key}: {refusal}")]
    Refused { key: String, refusal: Refusal },
    #[error("cannot write {key}: {error}")]
    Write { key: String, error: BucketError },
}

/// Reads the manifest and writes it back with the claim's writer. Creates it if the partition never had one.
pub async fn take_over(
    remote: &RemoteStorage,
    catalog: &Catalog,
    claim: Claim,
) -> Result<Stored, TakeOverError> {
    let key = catalog.folder.manifest();
    remote.check_owner().await.map_err(TakeOverError::Owner)?;
    let mut attempt = 1;
    loop {
        if !remote.is_writable() {
            return Err(TakeOverError::NotWritable);
        }
        let (found, condition) = match catalog.manifest().await? {
            Some(Stored { manifest, version }) => (Some(manifest), Condition::Matches(version)),
            None => (None, Condition::Absent),
        };
        let (now, write_id) = (Timestamp(reactor::wall_ms()), RandomId(reactor::random_u64()));
        let manifest = match claim.take(now, write_id, found, remote.config.delete_delay_ms) {
            Ok(manifest) => manifest,
            Err(refusal) => return Err(TakeOverError::Refused { key, refusal }),
        };
        match catalog.bucket.put_if(&key, manifest.encode(), condition).await {
            Ok(version) => return Ok(Stored { manifest, version }),
            Err(BucketError::ConditionFailed) if attempt < ATTEMPTS_MAX => reactor::sleep(RETRY_PAUSE).await,
            Err(error) => return Err(TakeOverError::Write { key, error }),
        }
        attempt += 1;
    }
}
