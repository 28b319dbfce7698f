//! GSSAPI: authentication with Kerberos.
//!
//! [`Negotiation`](negotiation::Negotiation) has the rules of the exchange. The cryptography is the work of the system's
//! library, which may wait for other machines: [`Work`] does it while the connection serves nobody else.

mod negotiation;
mod principal_to_local;

use reactor::gssapi::{Done, GssapiError, SecurityContext, ServiceKey, Step};

pub use principal_to_local::{PrincipalToLocal, PrincipalToLocalError};

use super::exchange::{Credentials, Denied, Identity, Next, Progress};
use negotiation::{Negotiation, Reaction};

/// How a listener recognises clients with Kerberos.
#[derive(Clone, Debug)]
pub struct KerberosService {
    pub key: ServiceKey,
    pub names: PrincipalToLocal,
}

/// The exchange with one client.
#[derive(Debug, Default)]
pub(super) struct GssapiServer {
    negotiation: Negotiation,
    /// `None` before the first token, and while the library works.
    context: Option<SecurityContext>,
}

/// Work of the Kerberos library, which the exchange waits for.
#[derive(Debug)]
pub(super) struct Work {
    context: SecurityContext,
    step: Step,
}

/// The result of a [`Work`].
#[derive(Debug)]
pub(super) struct Worked(Result<(SecurityContext, Done), GssapiError>);

impl Work {
    pub async fn run(self) -> Worked {
        Worked(self.context.take(self.step).await)
    }
}

impl GssapiServer {
    pub fn take_token(&mut self, token: &[u8], credentials: &dyn Credentials) -> Result<Next, Denied> {
        let step = self.negotiation.handle_token(token)?;
        let context = match (self.context.take(), credentials.kerberos()) {
            (Some(context), _) => context,
            (None, Some(service)) => SecurityContext::new(service.key.clone()),
            (None, None) => return Err(Denied::malformed("this listener has no key for Kerberos")),
        };
        Ok(Next::Work(Work { context, step }))
    }

    pub fn take_result(&mut self, worked: Worked, credentials: &dyn Credentials) -> Result<Next, Denied> {
        let (context, done) = worked.0.map_err(|error| Denied::kerberos(&error))?;
        match self.negotiation.handle_done(done)? {
            Reaction::Challenge(token) => {
                self.context = Some(context);
                Ok(Next::Answer(Progress::Challenge(token)))
            }
            Reaction::Continue(step) => Ok(Next::Work(Work { context, step })),
            Reaction::LoggedIn(principal) => {
                let service = credentials.kerberos();
                let user = service.and_then(|service| service.names.apply(&principal));
                let user = user.ok_or(Denied::NoLocalName { principal })?;
                let token = bytes::Bytes::new();
                Ok(Next::Answer(Progress::Done {
                    identity: Identity::of_user(user),
                    token,
                }))
            }
        }
    }
}
