//! The public keys of one issuer. A task of the main thread reads them, and all shards verify tokens with them.

use std::fmt;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::Poll;
use std::time::Duration;

use config::{SignedTokenSettings, Url};
use futures_util::future::select;
use futures_util::task::AtomicWaker;
use net::http::{WebError, ask_url};
use net::jwt::{Claims, KeysError, TokenError, VerificationKeys};
use reactor::oneshot;
use types::Backoff;

use super::refresh_plan::{Pace, RefreshPlan, WantedKey};

/// Files are local, so a look costs little. A guess.
const FILE_INTERVAL: Duration = Duration::from_secs(5);
/// How long an authentication waits for a key that is being read.
const KEY_TIMEOUT: Duration = Duration::from_secs(5);
/// More than any issuer has. A longer file is a mistake.
const FILE_BYTES_MAX: u64 = 512 * 1024;

/// Clones share the keys.
#[derive(Clone)]
pub struct IssuerKeys(Arc<Shared>);

struct Shared {
    state: Mutex<State>,
    /// Wakes the task that reads the keys: it may have to begin sooner.
    reader: AtomicWaker,
}

struct State {
    keys: Result<Arc<VerificationKeys>, NoKeys>,
    plan: RefreshPlan,
    /// Number of failed readings.
    failed: u64,
    /// Authentications that wait for the end of a reading. Each has a connection, so there are not too many.
    waiting: Vec<oneshot::Sender<()>>,
}

#[derive(Clone, Debug, thiserror::Error)]
pub enum NoKeys {
    #[error("the keys of the token issuer have not been read yet")]
    Yet,
    #[error("the keys of the token issuer could not be read: {0}")]
    Failed(String),
}

/// Why a token could not be verified.
#[derive(Debug, thiserror::Error)]
pub enum Unverified {
    #[error("{0}")]
    NoKeys(#[from] NoKeys),
    #[error("{0}")]
    Token(#[from] TokenError),
}

#[derive(Debug, thiserror::Error)]
enum ReadError {
    #[error("{0}")]
    File(#[from] std::io::Error),
    #[error("the file has more than {FILE_BYTES_MAX} bytes")]
    LongFile,
    #[error("{0}")]
    Web(#[from] WebError),
    #[error("{0}")]
    Keys(#[from] KeysError),
}

impl IssuerKeys {
    /// Reads the keys as long as somebody has them. The first reading may fail: later ones follow.
    pub fn follow(listener: &str, settings: &SignedTokenSettings) -> IssuerKeys {
        let is_file = matches!(settings.jwks, Url::File(_));
        let pace = Pace {
            refresh: match is_file {
                true => FILE_INTERVAL,
                false => Duration::from_millis(settings.refresh_ms),
            },
            backoff: Backoff::from_millis(settings.retry_backoff_ms, settings.retry_backoff_max_ms),
        };
        let keys = IssuerKeys(Arc::new(Shared {
            state: Mutex::new(State {
                keys: Err(NoKeys::Yet),
                plan: RefreshPlan::new(reactor::now(), pace),
                failed: 0,
                waiting: Vec::new(),
            }),
            reader: AtomicWaker::new(),
        }));
        let (reader, listener, settings) = (keys.clone(), listener.to_owned(), settings.clone());
        reactor::spawn(async move { reader.keep_reading(&listener, &settings).await }).detach();
        keys
    }

    pub fn verify(&self, token: &str) -> Result<Claims, Unverified> {
        let keys = self.lock().keys.clone()?;
        Ok(keys.verify(token)?)
    }

    /// If no known key verifies the token, waits for a reading that may find its key.
    ///
    /// # Errors
    /// If no keys have been read yet: the token may be valid.
    pub async fn prepare(&self, token: &str) -> Result<(), NoKeys> {
        let prepared = async {
            while let Some(end_of_reading) = self.ask_for_key(token) {
                let _has_ended = end_of_reading.await;
            }
        };
        let _it_is_refused_then = reactor::timeout(KEY_TIMEOUT, prepared).await;
        self.lock().keys.as_ref().map(|_| ()).map_err(Clone::clone)
    }

    /// Returns the end of a reading that may find the token's key. `None`: there is nothing to wait for.
    fn ask_for_key(&self, token: &str) -> Option<oneshot::Receiver<()>> {
        let wanted = match self.verify(token) {
            Err(Unverified::Token(TokenError::UnknownKey { id, .. })) => {
                WantedKey::Unknown(id.unwrap_or_default())
            }
            Err(Unverified::Token(TokenError::Signature)) => WantedKey::Replaced,
            Err(Unverified::NoKeys(_)) => WantedKey::Unknown(String::new()),
            Err(Unverified::Token(_)) | Ok(_) => return None,
        };
        let mut state = self.lock();
        if !state.plan.ask_for(reactor::now(), wanted) {
            return None;
        }
        let (ended, end_of_reading) = reactor::oneshot();
        state.waiting.push(ended);
        drop(state);
        self.0.reader.wake();
        Some(end_of_reading)
    }

    /// Number of keys, and of failed readings.
    pub fn counts(&self) -> (usize, u64) {
        let state = self.lock();
        (state.keys.as_ref().map_or(0, |keys| keys.len()), state.failed)
    }

    async fn keep_reading(&self, listener: &str, settings: &SignedTokenSettings) {
        let mut last_text = Vec::new();
        let mut last_error = None;
        loop {
            self.until_due().await;
            if Arc::strong_count(&self.0) == 1 {
                return; // the listener has closed
            }
            self.lock().plan.begin(reactor::now());
            let read = async {
                let text = read(settings).await?;
                Ok::<_, ReadError>((VerificationKeys::parse(&text)?, text))
            };
            match read.await {
                Ok((keys, text)) => {
                    if text != last_text || last_error.is_some() {
                        tracing::info!(listener, url = %settings.jwks, keys = keys.len(), "token issuer: keys read");
                    }
                    (last_text, last_error) = (text, None);
                    self.end(Ok(keys));
                }
                Err(error) => {
                    let error = error.to_string();
                    // One line for an issuer that is away for hours.
                    if last_error.as_ref() != Some(&error) {
                        tracing::error!(listener, url = %settings.jwks, error, "token issuer: the keys cannot be read, and earlier ones stay in use");
                    }
                    last_error = Some(error.clone());
                    self.end(Err(error));
                }
            }
        }
    }

    fn end(&self, read: Result<VerificationKeys, String>) {
        let mut state = self.lock();
        state.plan.end(reactor::now(), read.is_ok());
        match read {
            Ok(keys) => state.keys = Ok(Arc::new(keys)),
            Err(error) => {
                state.failed += 1;
                if state.keys.is_err() {
                    state.keys = Err(NoKeys::Failed(error));
                }
            }
        }
        let waiting = std::mem::take(&mut state.waiting);
        drop(state);
        for waiter in waiting {
            let _it_may_have_gone = waiter.send(());
        }
    }

    async fn until_due(&self) {
        loop {
            let next = self.lock().plan.next();
            if next <= reactor::now() {
                return;
            }
            let is_sooner = pin!(poll_fn(|cx| {
                self.0.reader.register(cx.waker());
                match self.lock().plan.next() < next {
                    true => Poll::Ready(()),
                    false => Poll::Pending,
                }
            }));
            select(pin!(reactor::sleep_until(next)), is_sooner).await;
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for IssuerKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} keys", self.counts().0)
    }
}

async fn read(settings: &SignedTokenSettings) -> Result<Vec<u8>, ReadError> {
    match &settings.jwks {
        Url::Http(url) => Ok(ask_url(url, &settings.tls, None).await?),
        Url::File(path) => {
            let path = path.clone();
            let read = move || match reactor::disk::stat(&path)?.len > FILE_BYTES_MAX {
                true => Err(ReadError::LongFile),
                false => Ok(reactor::disk::read(&path)?),
            };
            reactor::background(read).await
        }
    }
}
