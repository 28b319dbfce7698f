//! One admitted request. It counts for its user until its stream ends, and ends when its login does.

use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use futures_util::future::{Either, select};
use futures_util::stream::{self, StreamExt};
use http::StatusCode;

use super::session::Session;
use super::{Broker, Credential, Request};
use crate::failure::Failure;
use crate::reply::Chunks;

/// A running request outlasts its credential by at most this time.
const CHECK_EVERY: Duration = Duration::from_secs(1);

pub struct Pass {
    pub session: Rc<Session>,
    broker: Arc<dyn Broker>,
    /// `None`: the cluster has no authentication.
    credential: Option<Rc<dyn Credential>>,
    is_automatic: bool,
}

impl Pass {
    pub fn new(
        request: &Request,
        session: Rc<Session>,
        broker: Arc<dyn Broker>,
        credential: Option<Rc<dyn Credential>>,
    ) -> Pass {
        let is_automatic = request.is_automatic();
        session.requests.begin();
        if !is_automatic {
            session.user_requests.begin();
        }
        Pass {
            session,
            broker,
            credential,
            is_automatic,
        }
    }

    /// Runs `work`, unless the login ends first.
    pub async fn during<T>(&self, work: impl Future<Output = T>) -> Result<T, Failure> {
        match select(pin!(work), pin!(self.expiry())).await {
            Either::Left((result, _)) => Ok(result),
            Either::Right(_) => Err(ended()),
        }
    }

    /// Ends the stream with an error when the login ends.
    pub fn covering(self, chunks: Chunks) -> Chunks {
        let expiry = Box::pin(async move { self.expiry().await });
        let mut running = Some((expiry, chunks));
        let covered = stream::poll_fn(move |cx| {
            let Some((expiry, chunks)) = &mut running else {
                return Poll::Ready(None);
            };
            if expiry.as_mut().poll(cx).is_pending() {
                return chunks.poll_next_unpin(cx);
            }
            running = None;
            Poll::Ready(Some(Err(ended())))
        });
        covered.boxed_local()
    }

    async fn expiry(&self) {
        while reactor::timeout(CHECK_EVERY, self.session.ended()).await.is_err() {
            let is_valid = match &self.credential {
                Some(credential) => credential.is_valid().await,
                None => !self.broker.requires_authentication(),
            };
            if !is_valid || self.session.is_over(&self.broker.config().console) {
                return;
            }
        }
    }
}

impl Drop for Pass {
    fn drop(&mut self) {
        self.session.requests.end();
        if !self.is_automatic {
            self.session.user_requests.end();
        }
    }
}

fn ended() -> Failure {
    Failure::new(
        StatusCode::UNAUTHORIZED,
        super::refusal::NO_LOGIN,
        "the login has ended",
    )
}
