//! The broker's keys for listeners that accept Kerberos.

use std::ffi::{CString, NulError};

use config::KerberosSettings;
use net::sasl::{KerberosService, PrincipalToLocal, PrincipalToLocalError};
use reactor::gssapi::{GssapiError, ServiceKey, Unavailable};

/// Why a listener cannot accept Kerberos.
#[derive(Debug, thiserror::Error)]
#[error("listener {listener}: {source}")]
pub struct KerberosError {
    listener: String,
    source: Refused,
}

#[derive(Debug, thiserror::Error)]
enum Refused {
    #[error("{0}")]
    Unavailable(#[from] Unavailable),
    #[error("the name of the keytab has a zero byte")]
    Name(#[from] NulError),
    #[error("the key of {principal} in {keytab} cannot be used: {error}")]
    Key {
        principal: String,
        keytab: String,
        error: GssapiError,
    },
    #[error("krb5.conf has no default realm: {0}")]
    Realm(GssapiError),
    #[error("sasl.kerberos.principal.to.local.rules: {0}")]
    Rules(#[from] PrincipalToLocalError),
}

/// Loads the Kerberos library, and looks for the key of a listener.
pub async fn service(listener: &str, settings: &KerberosSettings) -> Result<KerberosService, KerberosError> {
    find(settings).await.map_err(|source| KerberosError {
        listener: listener.to_owned(),
        source,
    })
}

async fn find(settings: &KerberosSettings) -> Result<KerberosService, Refused> {
    let key = ServiceKey::new(&settings.principal, CString::new(settings.keytab.as_str())?).await?;
    key.check().await.map_err(|error| Refused::Key {
        principal: settings.principal.clone(),
        keytab: settings.keytab.clone(),
        error,
    })?;
    let realm = key.default_realm().await.map_err(Refused::Realm)?;
    let names = PrincipalToLocal::parse(&settings.local_name_rules, realm)?;
    Ok(KerberosService { key, names })
}
