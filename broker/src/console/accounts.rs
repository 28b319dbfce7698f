//! The users of the console: those that a client listener of this broker would accept, with the same proofs.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use config::ADMIN_LISTENER;
use futures_util::future::LocalBoxFuture;
use net::sasl::check_password;
use net::tls::CertificateDer;
use node::admission::Rejected;
use ringlog_console::{Account, Browser, CLIENT_ID, Credential, Passwords};
use security::listeners::{AuthenticationTable, Entrance, Entrances, ListenerAuthentication, Secrets};
use shard::Shard;
use types::{Principal, SaslMechanism};

use super::broker::LocalBroker;

/// Whether this browser may send a password.
pub fn passwords(entrances: &Entrances, browser: &Browser) -> Passwords {
    let has_certificates = |entrance: &Entrance| {
        entrance.needs_certificate || (entrance.authentication.is_none() && entrance.tls.is_some())
    };
    if browser.is_overheard && entrances.encrypt(ListenerAuthentication::take_passwords) {
        Passwords::NeedTls
    } else if !entrances.password_ways(&browser.certificates).is_empty() {
        Passwords::Accepted
    } else if entrances.open.iter().any(has_certificates) {
        Passwords::NeedCertificate
    } else {
        Passwords::Unused
    }
}

/// A failure is delayed, logged and audited as on a listener.
pub async fn of_password(
    broker: Arc<LocalBroker>,
    browser: &Browser,
    user: &str,
    password: &str,
) -> Option<Account> {
    let entrances = AuthenticationTable::of(&broker.node).entrances();
    let ways = entrances.password_ways(&browser.certificates);
    let mut denied = None;
    for &(authentication, mechanism) in &ways {
        let secrets = secrets_of(&broker, authentication, mechanism, user).await?;
        match reactor::compute(|| check_password(mechanism, user, password, &secrets)).await {
            Err(why) => denied = Some(why.to_string()),
            Ok(()) => {
                let credential = Rc::new(Password {
                    broker,
                    certificates: browser.certificates.clone(),
                    user: user.to_owned(),
                    mechanism,
                    secrets,
                });
                let user = user.to_owned();
                return Some(Account { user, credential });
            }
        }
    }
    report(&broker, browser, denied?);
    let delay_ms = ways
        .iter()
        .map(|(authentication, _)| authentication.sasl.failure_delay_ms)
        .max();
    reactor::sleep(Duration::from_millis(delay_ms?.into())).await;
    None
}

pub fn of_certificate(broker: Arc<LocalBroker>, browser: &Browser) -> Option<Account> {
    let owner = owner(&broker, &browser.certificates)?;
    Some(Account {
        user: owner.name().to_owned(),
        credential: Rc::new(Certificate {
            broker,
            certificates: browser.certificates.clone(),
            owner,
        }),
    })
}

fn owner(broker: &LocalBroker, certificates: &[CertificateDer<'_>]) -> Option<Principal> {
    AuthenticationTable::of(&broker.node)
        .entrances()
        .owner_of(certificates)
}

/// `None`: the broker stops.
async fn secrets_of(
    broker: &LocalBroker,
    authentication: &Arc<ListenerAuthentication>,
    mechanism: SaslMechanism,
    user: &str,
) -> Option<Secrets> {
    let (authentication, user) = (authentication.clone(), user.to_owned());
    let reading = broker.shards.run(async move |shard: Rc<Shard>| {
        Secrets::read(
            &shard.image(),
            &shard.node.secret,
            authentication,
            mechanism,
            &user,
        )
    });
    reading.await.ok()
}

fn report(broker: &LocalBroker, browser: &Browser, cause: String) {
    let peer = browser.address;
    broker.node.rejection_log.log(&Rejected {
        peer,
        listener: ADMIN_LISTENER,
        client_id: CLIENT_ID,
        cause: &cause,
    });
    drop(broker.shards.run(async move |shard: Rc<Shard>| {
        let audit = &shard.authorization.audit;
        audit.authentication_failed(peer, CLIENT_ID, ADMIN_LISTENER, &cause);
    }));
}

/// The broker's side of a password that was right.
struct Password {
    broker: Arc<LocalBroker>,
    certificates: Vec<CertificateDer<'static>>,
    user: String,
    mechanism: SaslMechanism,
    secrets: Secrets,
}

impl Credential for Password {
    fn is_valid(&self) -> LocalBoxFuture<'_, bool> {
        Box::pin(async {
            // A listener gets new authentication settings whenever its users or mechanisms change.
            let (entrances, authentication) = (
                AuthenticationTable::of(&self.broker.node).entrances(),
                &self.secrets.authentication,
            );
            let mut offered = entrances.authentication_for(&self.certificates).into_iter();
            if !offered.any(|offered| Arc::ptr_eq(offered, authentication)) {
                return false;
            }
            if self.mechanism == SaslMechanism::Plain {
                return true;
            }
            let now = secrets_of(&self.broker, authentication, self.mechanism, &self.user).await;
            now.is_some_and(|now| now.stored_key() == self.secrets.stored_key())
        })
    }
}

struct Certificate {
    broker: Arc<LocalBroker>,
    certificates: Vec<CertificateDer<'static>>,
    owner: Principal,
}

impl Credential for Certificate {
    fn is_valid(&self) -> LocalBoxFuture<'_, bool> {
        Box::pin(async { owner(&self.broker, &self.certificates).as_ref() == Some(&self.owner) })
    }
}
