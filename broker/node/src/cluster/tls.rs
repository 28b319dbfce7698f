//! TLS for connections to other brokers. It has the stores of this broker's own listener for them, and follows their changes.

use std::sync::{Arc, Mutex, PoisonError};

use config::{BrokerConfig, ControlTls, ListenerTls, StoreUrl, TlsDemand};
use net::tls::{ClientTlsError, Files, HostNameCheck, TlsClient, client_with};

/// The current TLS client. Clones share it.
#[derive(Clone, Debug)]
pub struct BrokerTls {
    client: Arc<Mutex<TlsClient>>,
    /// Whether to give up if the other broker has no TLS.
    pub demand: TlsDemand,
}

impl BrokerTls {
    /// TLS for connections to the control threads of other brokers.
    pub fn of_control(settings: &ControlTls) -> Result<BrokerTls, ClientTlsError> {
        BrokerTls::new(&settings.tls, settings.demand)
    }

    fn new(settings: &ListenerTls, demand: TlsDemand) -> Result<BrokerTls, ClientTlsError> {
        Ok(BrokerTls {
            client: Arc::new(Mutex::new(client(settings, &Files::read(&settings.stores)?)?)),
            demand,
        })
    }

    /// For the listener between brokers. `None`: there are no other brokers, or it has no TLS.
    pub fn of_brokers(config: &BrokerConfig) -> Result<Option<BrokerTls>, ClientTlsError> {
        if config.store == StoreUrl::Embedded {
            return Ok(None);
        }
        let listener = config.listeners.security.get(&config.replication.listener);
        let Some(settings) = listener.and_then(|security| security.tls.as_ref()) else {
            return Ok(None);
        };
        Ok(Some(BrokerTls::new(settings, TlsDemand::Required)?))
    }

    pub fn client(&self) -> TlsClient {
        self.client.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// New connections use the changed files.
    pub fn renew(&self, settings: &ListenerTls, files: &Files) -> Result<(), ClientTlsError> {
        *self.client.lock().unwrap_or_else(PoisonError::into_inner) = client(settings, files)?;
        Ok(())
    }
}

fn client(settings: &ListenerTls, files: &Files) -> Result<TlsClient, ClientTlsError> {
    let check = match settings.checks_host_names {
        true => HostNameCheck::Https,
        false => HostNameCheck::None,
    };
    client_with(&settings.stores, files, check)
}
