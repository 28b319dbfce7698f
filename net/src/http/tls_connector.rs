//! TLS for ureq, with the keys, the trust and the rules of all other connections. Its own TLS knows none of Java's stores.

use std::fmt;
use std::io::{self, Read, Write};

use config::TlsSettings;
use rustls::pki_types::ServerName;
use rustls::{ClientConnection, StreamOwned};
use ureq::Error;
use ureq::unversioned::transport::{
    Buffers, ConnectionDetails, Connector, Either, LazyBuffers, NextTimeout, Transport, TransportAdapter,
};

use crate::tls::{HostNameCheck, TlsClient, client_tls};

#[derive(Debug)]
pub(super) enum TlsConnector {
    /// Reads the files for each connection, and so finds changed certificates.
    Settings(Box<TlsSettings>),
    /// `None` for a server without TLS.
    Client(Option<TlsClient>),
}

impl<In: Transport> Connector<In> for TlsConnector {
    type Out = Either<In, Encrypted<In>>;

    fn connect(&self, details: &ConnectionDetails, plain: Option<In>) -> Result<Option<Self::Out>, Error> {
        let plain = match plain {
            Some(plain) if details.needs_tls() => plain,
            plain => return Ok(plain.map(Either::A)),
        };
        let client = match self {
            TlsConnector::Settings(tls) => client_tls(tls, HostNameCheck::Https).map_err(io::Error::other)?,
            TlsConnector::Client(client) => client.clone().ok_or(Error::TlsRequired)?,
        };
        let host = details.uri.host().unwrap_or_default().trim_matches(['[', ']']);
        let name = ServerName::try_from(host.trim_end_matches('.').to_owned()).map_err(io::Error::other)?;
        // The first request makes the handshake.
        let session = ClientConnection::new(client.0, name).map_err(io::Error::other)?;
        let config = details.config;
        Ok(Some(Either::B(Encrypted {
            buffers: LazyBuffers::new(config.input_buffer_size(), config.output_buffer_size()),
            stream: StreamOwned::new(
                session,
                TransportAdapter::new(plain, details.current_time.clone()),
            ),
        })))
    }
}

pub(super) struct Encrypted<In: Transport> {
    buffers: LazyBuffers,
    stream: StreamOwned<ClientConnection, TransportAdapter<In>>,
}

impl<In: Transport> Transport for Encrypted<In> {
    fn buffers(&mut self) -> &mut dyn Buffers {
        &mut self.buffers
    }

    fn transmit_output(&mut self, bytes: usize, timeout: NextTimeout) -> Result<(), Error> {
        self.stream.sock.set_timeout(timeout);
        self.stream.write_all(&self.buffers.output()[..bytes])?;
        Ok(self.stream.flush()?)
    }

    fn await_input(&mut self, timeout: NextTimeout) -> Result<bool, Error> {
        self.stream.sock.set_timeout(timeout);
        let bytes = match self.stream.read(self.buffers.input_append_buf()) {
            // Many servers close without a goodbye. HTTP or the parser of the body notices what is missing.
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => 0,
            read => read?,
        };
        self.buffers.input_appended(bytes);
        Ok(bytes > 0)
    }

    fn is_open(&mut self) -> bool {
        self.stream.sock.get_mut().is_open()
    }

    fn is_tls(&self) -> bool {
        true
    }
}

impl<In: Transport> fmt::Debug for Encrypted<In> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Encrypted")
    }
}
