//! The table of sessions. It is short, so it is searched from end to end.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::rc::Rc;

use config::ConsoleSettings;
use net::sasl::is_equal_secret;

use super::Account;
use super::session::{Cookie, Owner, Session};

/// Limits on sessions. Each session has up to one connection to every broker. Guesses.
const SESSIONS_MAX: usize = 256;
const SESSIONS_PER_OWNER_MAX: usize = 32;

pub struct Sessions {
    settings: ConsoleSettings,
    all: RefCell<Vec<Rc<Session>>>,
}

impl Sessions {
    pub fn new(settings: ConsoleSettings) -> Sessions {
        Sessions {
            settings,
            all: RefCell::default(),
        }
    }

    /// Begins the session of a login with the form. Returns the secret of its cookie.
    pub fn begin(&self, account: Account, address: SocketAddr) -> String {
        let random = reactor::random_bytes::<32>();
        let secret = random.map(|byte| format!("{byte:02x}")).concat();
        let user = Some(account.user.clone());
        let cookie = Cookie {
            secret: secret.clone(),
            account,
        };
        self.add(Session::new(user, address, Some(cookie)));
        secret
    }

    /// A cookie counts only at the address of its login: ACLs name hosts, and other ports of the broker's host get the cookie, too.
    pub fn of_cookie(&self, secrets: &[&[u8]], address: SocketAddr) -> Option<Rc<Session>> {
        let is_sent = |cookie: &Cookie| {
            secrets
                .iter()
                .any(|secret| is_equal_secret(secret, cookie.secret.as_bytes()))
        };
        self.find(address, |session| session.cookie.as_ref().is_some_and(is_sent))
    }

    /// The session of requests that need no cookie. It begins with the first one.
    pub fn of_user(&self, user: Option<&str>, address: SocketAddr) -> Rc<Session> {
        let found = self.find(address, |session| {
            session.cookie.is_none() && session.user.as_deref() == user
        });
        found.unwrap_or_else(|| self.add(Session::new(user.map(str::to_owned), address, None)))
    }

    pub fn request_count(&self, owner: Owner<'_>) -> usize {
        let all = self.all.borrow();
        let owned = all.iter().filter(|session| session.owner() == owner);
        owned.map(|session| session.requests.running_count()).sum()
    }

    /// Removes the sessions that are over, and closes unused connections.
    pub fn tidy(&self) {
        self.all.borrow_mut().retain(|session| {
            session.release_idle_connections();
            let is_over = session.is_over(&self.settings);
            if is_over {
                session.end();
            }
            !is_over
        });
    }

    fn find(&self, address: SocketAddr, is_meant: impl Fn(&Session) -> bool) -> Option<Rc<Session>> {
        let all = self.all.borrow();
        let mut here = all.iter().filter(|session| session.address.ip() == address.ip());
        here.find(|session| is_meant(session) && !session.is_over(&self.settings))
            .cloned()
    }

    fn add(&self, session: Session) -> Rc<Session> {
        self.tidy();
        let mut all = self.all.borrow_mut();
        if let Some(index) = displaced(&all, session.owner()) {
            all.swap_remove(index).end();
        }
        let session = Rc::new(session);
        all.push(session.clone());
        session
    }
}

/// The session that makes room for a new one: the least used one of the same owner, or of the owner who has most.
fn displaced(all: &[Rc<Session>], newcomer: Owner<'_>) -> Option<usize> {
    let mut counts = BTreeMap::from([(newcomer, 1)]);
    for session in all {
        *counts.entry(session.owner()).or_default() += 1;
    }
    let most = counts.values().copied().max()?;
    if all.len() < SESSIONS_MAX && most <= SESSIONS_PER_OWNER_MAX {
        return None;
    }
    let candidates = all
        .iter()
        .enumerate()
        .filter(|(_, session)| counts[&session.owner()] == most);
    let least_used = candidates.min_by_key(|(_, session)| session.requests.recency());
    least_used.map(|(index, _)| index)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sessions(user: &str, count: usize) -> impl Iterator<Item = Rc<Session>> {
        (0..count).map(move |_| {
            Rc::new(Session::new(
                Some(user.to_owned()),
                ([127, 0, 0, 1], 1).into(),
                None,
            ))
        })
    }

    /// Breaks in production: a script that logs in for each request ends the sessions of everybody else.
    #[test]
    fn the_owner_with_most_sessions_makes_room() {
        let test = async {
            let user_of =
                |all: &[Rc<Session>], newcomer| all[displaced(all, Owner::User(newcomer))?].user.clone();
            let mut all: Vec<_> = sessions("alice", 1)
                .chain(sessions("script", SESSIONS_PER_OWNER_MAX))
                .collect();
            assert_eq!(user_of(&all, "alice"), None);
            assert_eq!(user_of(&all, "script").as_deref(), Some("script"));
            while all.len() < SESSIONS_MAX {
                all.extend(sessions(&all.len().to_string(), 1));
            }
            assert_eq!(user_of(&all, "bob").as_deref(), Some("script"));
        };
        reactor::run(reactor::Config::default(), test).expect("a reactor");
    }
}
