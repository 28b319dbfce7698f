//! The builder of each cloud, with credentials from the configured source only.
//!
//! Without credentials, each builder of `object_store` asks the machine's metadata address. Only `instance` may do that. So the other
//! sources fail here unless the builder has credentials that it prefers.

use std::path::Path;
use std::str::FromStr;

use config::{RemoteCredentials, RemoteStore};
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey};
use object_store::azure::{AzureConfigKey, MicrosoftAzureBuilder};
use object_store::gcp::{GoogleCloudStorageBuilder, GoogleConfigKey};

use crate::bucket::OpenError;

pub(super) fn s3(store: &RemoteStore, credentials: &RemoteCredentials) -> Result<AmazonS3Builder, OpenError> {
    use AmazonS3ConfigKey::{AccessKeyId, RoleArn, S3Endpoint, SecretAccessKey, WebIdentityTokenFile};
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
        RemoteCredentials::Instance => s3_role()?,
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

/// The role of the pod or the task, whose variables name a web identity or a metadata address. Without them, that of the machine.
fn s3_role() -> Result<AmazonS3Builder, OpenError> {
    use AmazonS3ConfigKey::{
        AccessKeyId, ContainerAuthorizationTokenFile, ContainerCredentialsFullUri,
        ContainerCredentialsRelativeUri, RoleArn, SecretAccessKey, Token, WebIdentityTokenFile,
    };
    let builder = variables("AWS_")
        .filter(|(key, _)| !matches!(key, AccessKeyId | SecretAccessKey | Token))
        .fold(AmazonS3Builder::new(), |builder, (key, value)| {
            builder.with_config(key, value)
        });
    // With half of a pair, the builder would silently take the role of the machine.
    let has = |key| builder.get_config_value(&key).is_some();
    if has(WebIdentityTokenFile) && !has(RoleArn) {
        return Err(OpenError::Credentials(
            "AWS_WEB_IDENTITY_TOKEN_FILE needs AWS_ROLE_ARN",
        ));
    }
    let has_other_role = has(WebIdentityTokenFile) || has(ContainerCredentialsRelativeUri);
    if has(ContainerCredentialsFullUri) && !has(ContainerAuthorizationTokenFile) && !has_other_role {
        return Err(OpenError::Credentials(
            "AWS_CONTAINER_CREDENTIALS_FULL_URI needs AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE",
        ));
    }
    Ok(builder)
}

pub(super) fn gcs(
    store: &RemoteStore,
    credentials: &RemoteCredentials,
) -> Result<GoogleCloudStorageBuilder, OpenError> {
    use GoogleConfigKey::{ApplicationCredentials, ServiceAccount, ServiceAccountKey};
    let builder = match credentials {
        RemoteCredentials::Keys { secret_key, .. } => {
            GoogleCloudStorageBuilder::new().with_service_account_key(with_escaped_line_breaks(secret_key))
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
    // A batch of deletions needs the JSON API, which proxies and compatible stores may lack. All other requests use the XML API.
    let builder = builder.with_disable_bulk_delete(true);
    Ok(match &store.endpoint {
        Some(endpoint) => builder.with_base_url(endpoint),
        None => builder,
    })
}

/// Google's JSON has `\n` in its private key. A file of properties and a `KAFKA_` variable turn that into a line break, which JSON forbids
/// in a string.
fn with_escaped_line_breaks(json: &str) -> String {
    let (mut repaired, mut is_in_string, mut is_escaped) = (String::new(), false, false);
    for character in json.chars() {
        match character {
            '\n' if is_in_string => repaired.push_str("\\n"),
            '\r' if is_in_string => repaired.push_str("\\r"),
            _ => repaired.push(character),
        }
        is_in_string ^= character == '"' && !is_escaped;
        is_escaped = character == '\\' && !is_escaped;
    }
    repaired
}

pub(super) fn azure(
    store: &RemoteStore,
    credentials: &RemoteCredentials,
) -> Result<MicrosoftAzureBuilder, OpenError> {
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
        // The identity of an AKS pod comes before that of its machine. AZURE_CLIENT_ID chooses one of several.
        RemoteCredentials::Instance => {
            let builder = MicrosoftAzureBuilder::from_env();
            match builder.get_config_value(&FederatedTokenFile) {
                Some(_) => builder.with_credential_type("workload_identity"),
                None => builder.with_credential_type("managed_identity"),
            }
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

/// The variables with this prefix that name an option of a builder. Templates set a variable to the empty text to leave it out.
fn variables<K: FromStr>(prefix: &str) -> impl Iterator<Item = (K, String)> {
    std::env::vars_os().filter_map(move |(name, value)| {
        let name = name
            .to_str()
            .filter(|name| name.starts_with(prefix) && !value.is_empty())?;
        Some((name.to_ascii_lowercase().parse().ok()?, value.into_string().ok()?))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: the broker cannot read the key that a Secret of Kubernetes gives it.
    #[test]
    fn only_line_breaks_inside_strings_are_escaped() {
        let issued = "{\n\"name\": \"a\\\"b\\\\\",\n\"private_key\": \"one\\ntwo\\n\"\n}";
        assert_eq!(with_escaped_line_breaks(issued), issued);
        assert_eq!(with_escaped_line_breaks(&issued.replace("\\n", "\n")), issued);
    }
}
