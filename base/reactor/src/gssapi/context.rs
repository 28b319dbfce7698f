//! The server's side of a security context between a client and a service.

use std::ptr;

use bytes::Bytes;

use super::error::GssapiError;
use super::library::{Buffer, Handle, Library, Output};
use super::service_key::{Credential, Name, ServiceKey};
use crate::background::{abandon_to_foreign, background_foreign};

/// `GSS_S_CONTINUE_NEEDED`: the client must send another token.
const CONTINUE_NEEDED: u32 = 1;

/// The next call into the library.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Check a token of the client, until the context is complete.
    Accept(Bytes),
    /// Sign a message to the client.
    Wrap(Bytes),
    /// Check a message of the client.
    Unwrap(Bytes),
}

/// The result of a step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Done {
    Accepted {
        /// For the client. May be empty.
        token: Bytes,
        /// The client's principal, once the context is complete.
        client: Option<String>,
    },
    Wrapped(Bytes),
    Unwrapped(Bytes),
}

/// A context that a client builds up with its tokens.
#[derive(Debug)]
pub struct SecurityContext {
    key: ServiceKey,
    handle: Handle,
}

// SAFETY: any thread may use the library's contexts, one thread at a time.
unsafe impl Send for SecurityContext {}

impl SecurityContext {
    pub fn new(key: ServiceKey) -> SecurityContext {
        SecurityContext {
            key,
            handle: ptr::null_mut(),
        }
    }

    /// Takes a step on a helper thread.
    ///
    /// # Errors
    /// The context cannot continue then.
    pub async fn take(mut self, step: Step) -> Result<(SecurityContext, Done), GssapiError> {
        background_foreign(move || {
            let done = match step {
                Step::Accept(token) => self.accept(&token)?,
                Step::Wrap(message) => Done::Wrapped(self.wrap(&message)?),
                Step::Unwrap(message) => Done::Unwrapped(self.unwrap(&message)?),
            };
            Ok((self, done))
        })
        .await
    }

    fn accept(&mut self, token: &[u8]) -> Result<Done, GssapiError> {
        let library = self.key.library;
        let credential = Credential::acquire(&self.key).map_err(|error| GssapiError {
            is_own: true,
            ..error
        })?;
        let mut client = Name::new(library);
        let mut answer = Output::new(library);
        let token = Buffer::reading(token);
        // SAFETY: the context is null or the library's own, and the other pointers are valid. Channel bindings and the last
        // results may be left out.
        let remarks = library.call(|status| unsafe {
            (library.gss_accept_sec_context)(
                status,
                &mut self.handle,
                credential.handle,
                &token,
                ptr::null(),
                &mut client.handle,
                ptr::null_mut(),
                answer.as_mut_ptr(),
                ptr::null_mut(),
                ptr::null_mut(),
                ptr::null_mut(),
            )
        })?;
        let is_complete = remarks & CONTINUE_NEEDED == 0;
        Ok(Done::Accepted {
            token: Bytes::copy_from_slice(answer.bytes()),
            client: is_complete.then(|| client.display()).transpose()?,
        })
    }

    fn wrap(&self, message: &[u8]) -> Result<Bytes, GssapiError> {
        let library = self.key.library;
        let mut wrapped = Output::new(library);
        let message = Buffer::reading(message);
        // SAFETY: the context is the library's own, or null, which the library refuses. Signed only: no encryption.
        library.call(|status| unsafe {
            (library.gss_wrap)(
                status,
                self.handle,
                0,
                0,
                &message,
                ptr::null_mut(),
                wrapped.as_mut_ptr(),
            )
        })?;
        Ok(Bytes::copy_from_slice(wrapped.bytes()))
    }

    fn unwrap(&self, message: &[u8]) -> Result<Bytes, GssapiError> {
        let library = self.key.library;
        let mut plain = Output::new(library);
        let message = Buffer::reading(message);
        // SAFETY: as in `wrap`.
        library.call(|status| unsafe {
            (library.gss_unwrap)(
                status,
                self.handle,
                &message,
                plain.as_mut_ptr(),
                ptr::null_mut(),
                ptr::null_mut(),
            )
        })?;
        Ok(Bytes::copy_from_slice(plain.bytes()))
    }
}

impl Drop for SecurityContext {
    fn drop(&mut self) {
        if !self.handle.is_null() {
            let abandoned = Abandoned {
                library: self.key.library,
                handle: self.handle,
            };
            abandon_to_foreign(move || abandoned.delete());
        }
    }
}

/// A context that nobody uses any more. The library may read files while it deletes one.
struct Abandoned {
    library: &'static Library,
    handle: Handle,
}

// SAFETY: as for `SecurityContext`.
unsafe impl Send for Abandoned {}

impl Abandoned {
    fn delete(mut self) {
        // SAFETY: the handle is a context, and this is its last use. No token is asked for.
        unsafe { (self.library.gss_delete_sec_context)(&mut 0, &mut self.handle, ptr::null_mut()) };
    }
}
