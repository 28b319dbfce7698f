//! The key of a service, by which clients recognise it.

use std::ffi::{CString, c_int};
use std::fmt;
use std::ptr;
use std::sync::Arc;

use super::error::{GssapiError, Unavailable};
use super::library::{
    Buffer, Handle, KERBEROS, KeyValue, KeyValueSet, Library, OidSet, Output, PRINCIPAL_NAME,
};
use super::replay_cache::replay_cache;
use crate::background::background_foreign;

/// `GSS_C_ACCEPT`: the key is for accepting clients. So no ticket is needed, and no KDC.
const ACCEPT: c_int = 2;

/// A key in a keytab. The file is read for each authentication, so changed keys are in use at once.
#[derive(Clone)]
pub struct ServiceKey {
    pub(super) library: &'static Library,
    principal: Arc<str>,
    keytab: Arc<CString>,
}

impl fmt::Debug for ServiceKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} in {:?}", self.principal, self.keytab)
    }
}

impl ServiceKey {
    /// Loads the library.
    ///
    /// # Errors
    /// If this machine has none.
    pub async fn new(principal: &str, keytab: CString) -> Result<ServiceKey, Unavailable> {
        Ok(ServiceKey {
            library: background_foreign(Library::get).await?,
            principal: principal.into(),
            keytab: Arc::new(keytab),
        })
    }

    /// Looks for the key.
    ///
    /// # Errors
    /// If the keytab cannot be read, or has no key of this principal.
    pub async fn check(&self) -> Result<(), GssapiError> {
        let key = self.clone();
        background_foreign(move || Credential::acquire(&key).map(drop)).await
    }

    /// The realm of names without one, from `krb5.conf`.
    pub async fn default_realm(&self) -> Result<String, GssapiError> {
        let library = self.library;
        background_foreign(move || {
            // Kerberos adds the realm to a name without one.
            let name = Name::import(library, "name")?.canonicalize()?.display()?;
            Ok(name
                .rsplit_once('@')
                .map_or_else(String::new, |(_, realm)| realm.to_owned()))
        })
        .await
    }
}

/// A principal, as the library knows it.
pub(super) struct Name {
    library: &'static Library,
    pub handle: Handle,
}

impl Name {
    pub fn new(library: &'static Library) -> Name {
        let handle = ptr::null_mut();
        Name { library, handle }
    }

    fn import(library: &'static Library, principal: &str) -> Result<Name, GssapiError> {
        let mut name = Name::new(library);
        let text = Buffer::reading(principal.as_bytes());
        // SAFETY: the library copies the text, and all pointers are valid.
        library.call(|status| unsafe {
            (library.gss_import_name)(status, &text, &PRINCIPAL_NAME, &mut name.handle)
        })?;
        Ok(name)
    }

    fn canonicalize(&self) -> Result<Name, GssapiError> {
        let mut name = Name::new(self.library);
        // SAFETY: the handle is a name, and all pointers are valid.
        self.library.call(|status| unsafe {
            (self.library.gss_canonicalize_name)(status, self.handle, &KERBEROS, &mut name.handle)
        })?;
        Ok(name)
    }

    pub fn display(&self) -> Result<String, GssapiError> {
        let mut text = Output::new(self.library);
        // SAFETY: the handle is a name, and the kind of the name may be left out.
        self.library.call(|status| unsafe {
            (self.library.gss_display_name)(status, self.handle, text.as_mut_ptr(), ptr::null_mut())
        })?;
        Ok(String::from_utf8_lossy(text.bytes()).into_owned())
    }
}

impl Drop for Name {
    fn drop(&mut self) {
        // SAFETY: the handle is null or a name, and nobody uses it any more.
        unsafe { (self.library.gss_release_name)(&mut 0, &mut self.handle) };
    }
}

/// A service key that the library has found.
pub(super) struct Credential {
    library: &'static Library,
    pub handle: Handle,
}

impl Credential {
    pub fn acquire(key: &ServiceKey) -> Result<Credential, GssapiError> {
        let library = key.library;
        let name = Name::import(library, &key.principal)?;
        let keytab = KeyValue {
            key: c"keytab".as_ptr(),
            value: key.keytab.as_ptr(),
        };
        let cache = replay_cache().map(|name| KeyValue {
            key: c"rcache".as_ptr(),
            value: name.as_ptr(),
        });
        let elements: Vec<KeyValue> = [keytab].into_iter().chain(cache).collect();
        let store = KeyValueSet {
            count: elements.len() as u32,
            elements: elements.as_ptr(),
        };
        let mechanisms = OidSet {
            count: 1,
            elements: &KERBEROS,
        };
        let mut credential = Credential {
            library,
            handle: ptr::null_mut(),
        };
        // SAFETY: all pointers are valid during the call, and the last two results may be left out.
        library.call(|status| unsafe {
            (library.gss_acquire_cred_from)(
                status,
                name.handle,
                0,
                &mechanisms,
                ACCEPT,
                &store,
                &mut credential.handle,
                ptr::null_mut(),
                ptr::null_mut(),
            )
        })?;
        Ok(credential)
    }
}

impl Drop for Credential {
    fn drop(&mut self) {
        // SAFETY: the handle is null or a credential, and nobody uses it any more.
        unsafe { (self.library.gss_release_cred)(&mut 0, &mut self.handle) };
    }
}
