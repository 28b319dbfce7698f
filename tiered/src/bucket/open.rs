//! The choice of a driver for a configured store.

use config::{RemoteStore, RemoteUrl};

use super::Bucket;
use super::folder::Folder;
use super::long_names::LongNames;

/// No message contains a secret.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    #[error("this ringlog was built without the feature object-store, so only file:// URLs work")]
    NoDriver,
    #[error("{0}")]
    Credentials(&'static str),
    #[error("cannot set up HTTPS: {0}. Install the system's CA certificates, or name them in SSL_CERT_FILE")]
    Https(String),
    #[error("cannot start a thread: {0}")]
    Thread(#[from] std::io::Error),
}

impl Bucket {
    /// Starts the driver's threads, which end with the last clone. Makes no request, so the store may be away.
    pub fn open(store: &RemoteStore) -> Result<Bucket, OpenError> {
        let url = store.url.to_string();
        match &store.url {
            RemoteUrl::File(root) => Ok(Bucket::new(url, LongNames::new(Folder::open(root)?))),
            #[cfg(feature = "object-store")]
            RemoteUrl::Bucket {
                service,
                bucket,
                prefix,
            } => Ok(Bucket::new(
                url,
                LongNames::new(super::cloud::Cloud::open(store, *service, bucket, prefix)?),
            )),
            #[cfg(not(feature = "object-store"))]
            RemoteUrl::Bucket { .. } => Err(OpenError::NoDriver),
        }
    }
}
