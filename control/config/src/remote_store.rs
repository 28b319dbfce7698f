//! Settings of tiered storage that a broker starts with: where the bucket is, how to authenticate, and the pace of the work.

use std::fmt;

use super::error::ConfigError;
use super::layers::{Layers, Overrides};
use super::property::Owner;
use super::read::Reader;
use super::remote_url::{RemoteService, RemoteUrl};
use super::rules::require;
use super::table;
use super::url::{Url, UrlError};

/// The property that switches tiered storage on.
pub const REMOTE_URL: &str = "ringlog.remote.url";
/// The property of the brokers of a drill.
pub const REMOTE_READ_ONLY: &str = "ringlog.remote.read.only";
pub(super) const SYSTEM_ENABLE: &str = "remote.log.storage.system.enable";
const ENDPOINT: &str = "ringlog.remote.endpoint";
const REGION: &str = "ringlog.remote.region";
const CREDENTIALS: &str = "ringlog.remote.credentials";
const ACCESS_KEY: &str = "ringlog.remote.access.key";
const SECRET_KEY: &str = "ringlog.remote.secret.key";
const HOUR_MS: u64 = 60 * 60 * 1000;
/// Long enough to notice a mistake after a holiday, and well within the month that the GDPR allows for an erasure.
const KEEP_DELETED_MS: u64 = 7 * 24 * HOUR_MS;

/// Tiered storage of a broker that has `ringlog.remote.url`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemoteConfig {
    pub store: RemoteStore,
    /// Interval of the search for uploads and deletions that are due.
    pub task_interval_ms: u64,
    /// Age of its first record at which an active segment is closed, so that it can be uploaded.
    pub upload_ms: u64,
    /// Time between an object's removal from the manifest and its deletion.
    pub delete_delay_ms: u64,
    /// Time between the deletion of a topic and that of its objects.
    pub keep_deleted_ms: u64,
    /// Interval of the backups of the metadata, the offsets and the compacted topics.
    pub backup_ms: u64,
    /// The broker never writes to the bucket.
    pub is_read_only: bool,
}

/// All that is needed to reach a bucket. `Debug` shows no secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemoteStore {
    pub url: RemoteUrl,
    /// `http://HOST:PORT` or `https://...`, without a slash at the end. `None`: the cloud's own server.
    pub endpoint: Option<String>,
    /// Only for S3.
    pub region: Option<String>,
    /// The storage account, only for Azure. It is missing only if the environment names it.
    pub account: Option<String>,
    /// `None` only for a directory.
    pub credentials: Option<RemoteCredentials>,
}

/// The source of the credentials. It is always explicit, so that no broker asks an address that its operator did not expect.
#[derive(Clone, PartialEq, Eq)]
pub enum RemoteCredentials {
    /// S3: the key's id and its secret. Azure: the account and its key. GCS: no access key, and the service account's key as JSON.
    Keys { access_key: String, secret_key: String },
    /// The variables that the cloud's own tools read.
    Environment,
    /// The metadata service of the machine.
    Instance,
}

/// Omits the keys.
impl fmt::Debug for RemoteCredentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            RemoteCredentials::Keys { .. } => "keys",
            RemoteCredentials::Environment => "environment",
            RemoteCredentials::Instance => "instance",
        })
    }
}

impl RemoteConfig {
    /// `None`: the broker has no URL.
    pub(super) fn read(broker: &Reader<'_>) -> Result<Option<RemoteConfig>, ConfigError> {
        // DescribeConfigs shows the endpoint also if it is not used, so it must never contain a secret.
        text(broker, ENDPOINT).as_deref().map(endpoint).transpose()?;
        let is_enabled = broker.boolean(SYSTEM_ENABLE);
        let Some(url) = text(broker, REMOTE_URL) else {
            require(!is_enabled, || {
                format!(
                    "{SYSTEM_ENABLE}=true needs {REMOTE_URL}, such as s3://BUCKET/PREFIX. Kafka's plug-ins cannot run here, and \
                     ringlog cannot read their objects."
                )
            })?;
            return Ok(None);
        };
        require(is_enabled || !broker.is_set(SYSTEM_ENABLE), || {
            format!(
                "{REMOTE_URL} switches tiered storage on, but {SYSTEM_ENABLE} is false. Remove one of them."
            )
        })?;
        let store = RemoteStore::read(&url, broker)?;
        outside_log_dirs(&store.url, broker)?;
        let delete_delay_ms = broker.amount("ringlog.remote.delete.delay.ms");
        // An operator shortens the delay so that deleted data leaves the bucket soon. A deleted topic must not outlast that unasked.
        let keep_deleted_ms = match delete_delay_ms {
            ..HOUR_MS => delete_delay_ms,
            _ => KEEP_DELETED_MS,
        };
        Ok(Some(RemoteConfig {
            store,
            task_interval_ms: broker.amount("remote.log.manager.task.interval.ms"),
            upload_ms: broker.amount("ringlog.remote.upload.ms"),
            delete_delay_ms,
            keep_deleted_ms: broker
                .limit("ringlog.remote.keep.deleted.ms")
                .unwrap_or(keep_deleted_ms),
            backup_ms: broker.amount("ringlog.remote.backup.ms"),
            is_read_only: broker.boolean(REMOTE_READ_ONLY),
        }))
    }
}

impl RemoteStore {
    /// For commands. `properties` have a broker's names, such as `ringlog.remote.endpoint`; other names are ignored.
    pub fn from_properties(url: &str, properties: &Overrides) -> Result<RemoteStore, ConfigError> {
        if let Some(source) = properties.get(CREDENTIALS) {
            table::known(Owner::Broker, CREDENTIALS).parse(source)?;
        }
        RemoteStore::read(url, &Reader::broker(Layers::started_with(properties)))
    }

    fn read(url: &str, broker: &Reader<'_>) -> Result<RemoteStore, ConfigError> {
        let url =
            RemoteUrl::parse(url).map_err(|why| ConfigError::Conflict(format!("{REMOTE_URL}: {why}")))?;
        let Some(service) = url.service() else {
            return Ok(RemoteStore {
                url,
                endpoint: None,
                region: None,
                account: None,
                credentials: None,
            });
        };
        let credentials = credentials(service, broker)?;
        let account = key(broker, ACCESS_KEY).filter(|_| service == RemoteService::Azure);
        let lacks_account = service == RemoteService::Azure && account.is_none();
        require(
            !lacks_account || credentials == RemoteCredentials::Environment,
            || format!("An az:// URL needs the name of the storage account in {ACCESS_KEY}."),
        )?;
        Ok(RemoteStore {
            url,
            endpoint: text(broker, ENDPOINT).as_deref().map(endpoint).transpose()?,
            region: text(broker, REGION),
            account,
            credentials: Some(credentials),
        })
    }
}

/// The broker would find the objects among its partitions, and one failed disk would take both tiers.
fn outside_log_dirs(url: &RemoteUrl, broker: &Reader<'_>) -> Result<(), ConfigError> {
    let RemoteUrl::File(path) = url else {
        return Ok(());
    };
    let directories = broker.list("log.dirs").or_else(|| broker.list("log.dir"));
    let is_inside = directories
        .iter()
        .flatten()
        .any(|directory| path.starts_with(directory));
    require(!is_inside, || {
        format!("{REMOTE_URL}: {url} is inside log.dirs; name a directory outside of them")
    })
}

/// Why a property has no effect with these settings.
pub(super) fn why_unused(name: &str, settings: &Overrides) -> Option<&'static str> {
    let url = settings.get(REMOTE_URL).map_or("", |url| url.trim());
    let is_of_server = [ENDPOINT, REGION, CREDENTIALS, ACCESS_KEY, SECRET_KEY].contains(&name);
    match RemoteUrl::parse(url) {
        _ if settings.get(name).is_none_or(|value| value.trim().is_empty()) => None,
        Err(_) if name.starts_with("ringlog.remote.") => Some("ringlog.remote.url is not set"),
        Ok(RemoteUrl::File(_)) if is_of_server => Some("ringlog.remote.url names a directory"),
        Ok(_) | Err(_) => None,
    }
}

fn credentials(service: RemoteService, broker: &Reader<'_>) -> Result<RemoteCredentials, ConfigError> {
    let (access_key, secret_key) = (key(broker, ACCESS_KEY), key(broker, SECRET_KEY));
    let source = text(broker, CREDENTIALS).unwrap_or_default();
    let without_keys = match source.as_str() {
        "environment" => Some(RemoteCredentials::Environment),
        "instance" => Some(RemoteCredentials::Instance),
        _ => None,
    };
    if let Some(credentials) = without_keys {
        require(secret_key.is_none(), || {
            format!("{CREDENTIALS}={source} does not use {SECRET_KEY}. Remove one of them.")
        })?;
        return Ok(credentials);
    }
    let (has_keys, needed) = match service {
        RemoteService::Gcs => (
            secret_key.is_some(),
            format!("the service account's key in {SECRET_KEY}"),
        ),
        RemoteService::S3 | RemoteService::Azure => (
            secret_key.is_some() && access_key.is_some(),
            format!("{ACCESS_KEY} and {SECRET_KEY}"),
        ),
    };
    require(has_keys, || {
        format!(
            "The bucket needs credentials: set {needed}, or set {CREDENTIALS} to environment or instance."
        )
    })?;
    Ok(RemoteCredentials::Keys {
        access_key: access_key.unwrap_or_default(),
        secret_key: secret_key.unwrap_or_default(),
    })
}

/// The error does not quote the text, which may contain a secret.
fn endpoint(text: &str) -> Result<String, ConfigError> {
    let why = match Url::parse(text) {
        Ok(Url::Http(_)) if !text.contains(['?', '#']) => return Ok(text.trim_end_matches('/').to_owned()),
        Ok(Url::Http(_)) => "the URL must not have a query or a fragment".to_owned(),
        Ok(Url::File(_)) | Err(UrlError::Scheme | UrlError::File) => {
            "expected https://HOST[:PORT] or http://HOST[:PORT]".to_owned()
        }
        Err(why @ (UrlError::Host | UrlError::User | UrlError::Characters)) => why.to_string(),
    };
    Err(ConfigError::Conflict(format!("{ENDPOINT}: {why}")))
}

/// Templates of deployments set a property to the empty text to leave it out.
fn text(broker: &Reader<'_>, name: &'static str) -> Option<String> {
    broker.text(name).filter(|text| !text.is_empty())
}

fn key(broker: &Reader<'_>, name: &'static str) -> Option<String> {
    broker.password(name).filter(|text| !text.is_empty())
}

#[cfg(test)]
mod tests;
