//! Builds the client of a store, with credentials from the configured source only.
//!
//! Without credentials, each builder of `object_store` asks the machine's metadata address. Only `instance` may do that. So the other
//! sources fail here unless the builder has credentials that it prefers.

use std::path::Path;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use config::{RemoteCredentials, RemoteService, RemoteStore};
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey};
use object_store::azure::{AzureConfigKey, MicrosoftAzureBuilder};
use object_store::gcp::{GoogleCloudStorageBuilder, GoogleConfigKey};
use object_store::{BackoffConfig, ClientConfigKey, ObjectStore, RetryConfig};

use super::failure::{causes, root_cause};
use crate::bucket::OpenError;

/// Retries hide single failures. In an outage the callers decide when to try again.
const RETRY: RetryConfig = RetryConfig {
    backoff: BackoffConfig {
        init_backoff: Duration::from_millis(50),
        max_backoff: Duration::from_secs(1),
        base: 3.0,
    },
    max_retries: 3,
    retry_timeout: Duration::from_secs(20),
};

#[derive(Clone, Copy)]
pub(super) enum Direction {
    Read,
    Write,
}

pub(super) fn client(
    store: &RemoteStore,
    service: RemoteService,
    bucket: &str,
    direction: Direction,
) -> Result<Arc<dyn ObjectStore>, OpenError> {
    let _is_installed_already = rustls::crypto::ring::default_provider().install_default();
    let Some(credentials) = &store.credentials else {
        return Err(OpenError::Credentials("the bucket needs credentials"));
    };
    let options = options(store, service, direction).into_iter();
    let built = match service {
        RemoteService::S3 => options
            .fold(s3(store, credentials)?, |builder, (key, value)| {
                builder.with_config(AmazonS3ConfigKey::Client(key), value)
            })
            .with_bucket_name(bucket)
            .with_retry(RETRY)
            .build()
            .map(shared),
        RemoteService::Gcs => options
            .fold(gcs(store, credentials)?, |builder, (key, value)| {
                builder.with_config(GoogleConfigKey::Client(key), value)
            })
            .with_bucket_name(bucket)
            .with_retry(RETRY)
            .build()
            .map(shared),
        RemoteService::Azure => options
            .fold(azure(store, credentials)?, |builder, (key, value)| {
                builder.with_config(AzureConfigKey::Client(key), value)
            })
            .with_container_name(bucket)
            .with_retry(RETRY)
            .build()
            .map(shared),
    };
    built.map_err(|error| {
        if causes(&error).any(|cause| cause.is::<reqwest::Error>()) {
            return OpenError::Https(root_cause(&error));
        }
        // The library's text may quote a key.
        OpenError::Credentials(match service {
            RemoteService::S3 => "the credentials are incomplete, or an AWS_ variable is invalid",
            RemoteService::Gcs => {
                "cannot read the service account's key: expected the JSON that Google issues"
            }
            RemoteService::Azure => "the credentials are incomplete, or the account's key is not in Base64",
        })
    })
}

fn shared(client: impl ObjectStore) -> Arc<dyn ObjectStore> {
    Arc::new(client)
}

fn options(
    store: &RemoteStore,
    service: RemoteService,
    direction: Direction,
) -> Vec<(ClientConfigKey, &'static str)> {
    let mut options = vec![(
        ClientConfigKey::UserAgent,
        concat!("ringlog/", env!("CARGO_PKG_VERSION")),
    )];
    match direction {
        // A long download may continue while bytes arrive.
        Direction::Read => options.extend([
            (ClientConfigKey::Timeout, "120s"),
            (ClientConfigKey::ReadTimeout, "15s"),
        ]),
        Direction::Write => options.push((ClientConfigKey::Timeout, "60s")),
    }
    if store
        .endpoint
        .as_ref()
        .is_some_and(|endpoint| !endpoint.starts_with("https"))
    {
        options.push((ClientConfigKey::AllowHttp, "true"));
        // No request needs TLS then, and a machine without CA certificates works.
        if matches!(store.credentials, Some(RemoteCredentials::Keys { .. })) && service != RemoteService::Gcs
        {
            options.push((ClientConfigKey::NoSystemCertificates, "true"));
        }
    }
    options
}

fn s3(store: &RemoteStore, credentials: &RemoteCredentials) -> Result<AmazonS3Builder, OpenError> {
    use AmazonS3ConfigKey::{AccessKeyId, RoleArn, S3Endpoint, SecretAccessKey, Token, WebIdentityTokenFile};
    let mut builder = match credentials {
        RemoteCredentials::Keys {
            access_key,
            secret_key,
        } => AmazonS3Builder::new()
            .with_access_key_id(access_key)
            .with_secret_access_key(secret_key),
        RemoteCredentials::Environment => {
            let builder = AmazonS3Builder::from_env();
            let has = |key| builder.get_config_value(&key).is_some();
            let has_keys = has(AccessKeyId) && has(SecretAccessKey);
            let has_identity = has(WebIdentityTokenFile) && has(RoleArn);
            if !has_keys && !has_identity {
                return Err(OpenError::Credentials(
                    "the environment has no credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or \
                     AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN. For the role of a machine, an ECS task or an EKS pod, \
                     set ringlog.remote.credentials=instance",
                ));
            }
            builder
        }
        // ECS and EKS name their metadata addresses in the environment.
        RemoteCredentials::Instance => variables("AWS_")
            .filter(|(key, _)| !matches!(key, AccessKeyId | SecretAccessKey | Token | WebIdentityTokenFile))
            .fold(AmazonS3Builder::new(), |builder, (key, value)| {
                builder.with_config(key, value)
            }),
    };
    if let Some(region) = &store.region {
        builder = builder.with_region(region);
    }
    if let Some(endpoint) = &store.endpoint {
        // This key wins over all variables.
        builder = builder.with_config(S3Endpoint, endpoint);
    }
    Ok(builder)
}

fn gcs(store: &RemoteStore, credentials: &RemoteCredentials) -> Result<GoogleCloudStorageBuilder, OpenError> {
    use GoogleConfigKey::{ApplicationCredentials, ServiceAccount, ServiceAccountKey};
    let builder = match credentials {
        RemoteCredentials::Keys { secret_key, .. } => {
            GoogleCloudStorageBuilder::new().with_service_account_key(secret_key)
        }
        RemoteCredentials::Environment => {
            let builder = GoogleCloudStorageBuilder::from_env();
            let sources = [ApplicationCredentials, ServiceAccount, ServiceAccountKey];
            if sources.iter().all(|key| builder.get_config_value(key).is_none()) {
                return Err(OpenError::Credentials(
                    "the environment has no credentials: set GOOGLE_APPLICATION_CREDENTIALS or GOOGLE_SERVICE_ACCOUNT_KEY",
                ));
            }
            builder
        }
        RemoteCredentials::Instance => {
            // The builder would prefer this file to the machine's account.
            let login = |home| Path::new(&home).join(".config/gcloud/application_default_credentials.json");
            if std::env::var_os("HOME")
                .map(login)
                .is_some_and(|file| reactor::disk::exists(&file))
            {
                return Err(OpenError::Credentials(
                    "gcloud's application_default_credentials.json would replace the credentials of the instance: \
                     remove that file, or start ringlog with another HOME",
                ));
            }
            GoogleCloudStorageBuilder::new()
        }
    };
    Ok(match &store.endpoint {
        Some(endpoint) => builder.with_base_url(endpoint),
        None => builder,
    })
}

fn azure(store: &RemoteStore, credentials: &RemoteCredentials) -> Result<MicrosoftAzureBuilder, OpenError> {
    use AzureConfigKey::{AccessKey, ClientSecret, FederatedTokenFile, SasKey, Token};
    let mut builder = match credentials {
        RemoteCredentials::Keys { secret_key, .. } => MicrosoftAzureBuilder::new()
            .with_access_key(secret_key)
            .with_credential_type("access_key"),
        RemoteCredentials::Environment => {
            let builder = MicrosoftAzureBuilder::from_env();
            let kinds = [
                (Token, "bearer_token"),
                (AccessKey, "access_key"),
                (FederatedTokenFile, "workload_identity"),
                (ClientSecret, "client_secret"),
                (SasKey, "sas_token"),
            ];
            let Some((_, kind)) = kinds
                .iter()
                .find(|(key, _)| builder.get_config_value(key).is_some())
            else {
                return Err(OpenError::Credentials(
                    "the environment has no credentials: set AZURE_STORAGE_ACCOUNT_KEY, AZURE_STORAGE_SAS_KEY, \
                     AZURE_FEDERATED_TOKEN_FILE or AZURE_CLIENT_SECRET",
                ));
            };
            builder.with_credential_type(*kind)
        }
        // AZURE_CLIENT_ID chooses one of several identities.
        RemoteCredentials::Instance => {
            MicrosoftAzureBuilder::from_env().with_credential_type("managed_identity")
        }
    };
    if let Some(account) = &store.account {
        builder = builder.with_account(account);
    }
    if let Some(endpoint) = &store.endpoint {
        builder = builder.with_endpoint(endpoint.clone());
    }
    Ok(builder)
}

/// The variables with this prefix that name an option of a builder.
fn variables<K: FromStr>(prefix: &str) -> impl Iterator<Item = (K, String)> {
    std::env::vars_os().filter_map(move |(name, value)| {
        let name = name.to_str().filter(|name| name.starts_with(prefix))?;
        Some((name.to_ascii_lowercase().parse().ok()?, value.into_string().ok()?))
    })
}
