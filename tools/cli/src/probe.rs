//! `ringlog probe`: asks a broker's admin port, where there is no curl.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum};
use client::{AdminPort, Security};
use operations::addresses::Addresses;

use crate::target::on_reactor;
use crate::{CliError, output};

const ADMIN_PORT: u16 = 9644;

/// Ask one broker whether it is healthy, ready or in sync. The exit code is 0 if it is, and otherwise 1.
#[derive(Debug, Args)]
pub struct Probe {
    question: Question,
    /// The broker's admin port.
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:9644")]
    admin: String,
    /// The admin port has TLS.
    #[arg(long, requires = "command_config")]
    tls: bool,
    /// Properties for a protected admin port: ssl.*, ringlog.admin.user and ringlog.admin.password.
    #[arg(long, value_name = "FILE")]
    command_config: Option<PathBuf>,
    /// How long to wait for the response.
    #[arg(long, value_name = "MS", default_value_t = 5_000, value_parser = clap::value_parser!(u64).range(1..=3_600_000))]
    timeout_ms: u64,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Question {
    /// The process works, and none of its partitions is offline.
    Health,
    /// The broker serves clients.
    Ready,
    /// The broker is ready and its replicas have caught up: a rolling restart may go on.
    InSync,
}

impl Probe {
    pub fn run(self) -> Result<(), CliError> {
        let (path, failure) = match self.question {
            Question::Health => ("/health", "is not healthy"),
            Question::Ready => ("/ready", "is not ready"),
            Question::InSync => ("/in-sync", "is not in sync"),
        };
        let security = match &self.command_config {
            Some(file) => Security::read(file)?,
            None => Security::default(),
        };
        let addresses = Addresses::parse(&self.admin, ADMIN_PORT);
        let port = AdminPort {
            address: addresses.to_string(),
            has_tls: self.tls || addresses.tls_scheme.is_some(),
        };
        let timeout = Duration::from_millis(self.timeout_ms);
        let reason = match on_reactor(port.get(&security, path, timeout))? {
            Ok(response) => {
                let body = String::from_utf8_lossy(&response.body);
                match response.status {
                    200 => {
                        output::lines(body.trim_end());
                        return Ok(());
                    }
                    503 => format!("{failure}: {}", body.trim_end().replace('\n', "; ")),
                    401 => "requires authentication: give --command-config with ringlog.admin.user and ringlog.admin.password, which \
                            other machines get only with --tls, or set ringlog.admin.probes.open=true on the broker"
                        .to_owned(),
                    403 => format!("rejects the request: {}", body.trim_end()),
                    404 => format!("has no {path}: it runs an earlier release, or is another server"),
                    status => format!("answers {path} with the HTTP status {status}"),
                }
            }
            Err(error) => format!("cannot be asked: {error}"),
        };
        Err(CliError::Probe {
            address: port.address,
            reason,
        })
    }
}
