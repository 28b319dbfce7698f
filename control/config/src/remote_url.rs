//! The URL of the bucket or directory for tiered storage.

use std::fmt;
use std::path::PathBuf;

use thiserror::Error;

/// The location of the object storage. It never contains a secret, so it may be shown.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RemoteUrl {
    Bucket {
        service: RemoteService,
        /// In Azure, the container.
        bucket: String,
        /// Folder of all objects, without a slash at either end. It may be empty.
        prefix: String,
    },
    /// An absolute path.
    File(PathBuf),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RemoteService {
    /// Amazon S3, or a server with its protocol.
    S3,
    Gcs,
    Azure,
}

/// No variant quotes the URL, because an invalid URL may contain a secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum RemoteUrlError {
    #[error("expected s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, az://CONTAINER/PREFIX or file:///PATH")]
    Scheme,
    #[error("expected a URL, but found a path; for a directory, write file:///PATH")]
    Path,
    #[error(
        "expected s3://BUCKET/PREFIX, not a web address; the server's address belongs in ringlog.remote.endpoint"
    )]
    WebAddress,
    #[error("a file URL needs an absolute path, and so three slashes: file:///PATH")]
    RelativePath,
    #[error(
        "the URL must not contain keys; they belong in ringlog.remote.access.key and ringlog.remote.secret.key"
    )]
    Keys,
    #[error(
        "the URL must not have a query or a fragment; keys, region and endpoint have properties of their own"
    )]
    Query,
    #[error("expected a bucket's name, but found HOST:PORT; the server belongs in ringlog.remote.endpoint")]
    Port,
    #[error("the bucket's name must have only letters, digits, '.', '-' and '_', and must not be empty")]
    BucketName,
    #[error(
        "each folder of the prefix must have only letters, digits and characters of .-_=, and must not be empty, . or .."
    )]
    Prefix,
}

impl RemoteService {
    pub const fn scheme(self) -> &'static str {
        match self {
            RemoteService::S3 => "s3",
            RemoteService::Gcs => "gs",
            RemoteService::Azure => "az",
        }
    }
}

impl RemoteUrl {
    pub fn parse(text: &str) -> Result<RemoteUrl, RemoteUrlError> {
        let text = text.trim();
        if text.starts_with(['/', '.', '~']) {
            return Err(RemoteUrlError::Path);
        }
        let (scheme, rest) = text.split_once("://").ok_or(RemoteUrlError::Scheme)?;
        let service = match scheme.to_ascii_lowercase().as_str() {
            "s3" => RemoteService::S3,
            "gs" => RemoteService::Gcs,
            "az" => RemoteService::Azure,
            "file" if rest.starts_with('/') => return Ok(RemoteUrl::File(rest.into())),
            "file" => return Err(RemoteUrlError::RelativePath),
            "http" | "https" => return Err(RemoteUrlError::WebAddress),
            _ => return Err(RemoteUrlError::Scheme),
        };
        // A secret key may contain slashes, so the sign is searched in all of the text.
        if rest.contains('@') {
            return Err(RemoteUrlError::Keys);
        }
        if rest.contains(['?', '#']) {
            return Err(RemoteUrlError::Query);
        }
        let (bucket, prefix) = rest.split_once('/').unwrap_or((rest, ""));
        if bucket.contains(':') {
            return Err(RemoteUrlError::Port);
        }
        if !is_folder(bucket) || bucket.contains('=') {
            return Err(RemoteUrlError::BucketName);
        }
        let prefix = prefix.trim_end_matches('/');
        if !prefix.is_empty() && !prefix.split('/').all(is_folder) {
            return Err(RemoteUrlError::Prefix);
        }
        Ok(RemoteUrl::Bucket {
            service,
            bucket: bucket.to_owned(),
            prefix: prefix.to_owned(),
        })
    }

    /// `None` for a directory.
    pub fn service(&self) -> Option<RemoteService> {
        match self {
            RemoteUrl::Bucket { service, .. } => Some(*service),
            RemoteUrl::File(_) => None,
        }
    }
}

/// Whether all stores take the name as it is, without escapes.
fn is_folder(name: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b".-_=".contains(&byte);
    !matches!(name, "" | "." | "..") && name.bytes().all(is_plain)
}

impl fmt::Display for RemoteUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RemoteUrl::File(path) => write!(f, "file://{}", path.display()),
            RemoteUrl::Bucket {
                service,
                bucket,
                prefix,
            } => {
                let slash = if prefix.is_empty() { "" } else { "/" };
                write!(f, "{}://{bucket}{slash}{prefix}", service.scheme())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_are_read_and_printed() {
        for (text, shown) in [
            ("s3://b", "s3://b"),
            ("S3://b/", "s3://b"),
            (" gs://b.c/d/env=e/ ", "gs://b.c/d/env=e"),
            ("az://c/p", "az://c/p"),
            ("file:///mnt/old records", "file:///mnt/old records"),
        ] {
            assert_eq!(RemoteUrl::parse(text).unwrap().to_string(), shown);
        }
    }

    #[test]
    fn each_slip_has_its_own_error() {
        for (text, error) in [
            ("bucket/prefix", RemoteUrlError::Scheme),
            ("s3:/b", RemoteUrlError::Scheme),
            ("s3a://b", RemoteUrlError::Scheme),
            ("/mnt/tiered", RemoteUrlError::Path),
            ("./tiered", RemoteUrlError::Path),
            ("https://b.example/p", RemoteUrlError::WebAddress),
            ("file://mnt/tiered", RemoteUrlError::RelativePath),
            ("s3://key:se/cret@b/p", RemoteUrlError::Keys),
            ("az://c/p?sig=secret", RemoteUrlError::Query),
            ("s3://localhost:9000/b", RemoteUrlError::Port),
            ("s3://", RemoteUrlError::BucketName),
            ("s3:///p", RemoteUrlError::BucketName),
            ("s3://b/p//q", RemoteUrlError::Prefix),
            ("s3://b/../q", RemoteUrlError::Prefix),
            ("s3://b/p q", RemoteUrlError::Prefix),
        ] {
            assert_eq!(RemoteUrl::parse(text), Err(error), "{text}");
        }
    }
}
