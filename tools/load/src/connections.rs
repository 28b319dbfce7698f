//! `ringlog bench connections`: how many connections a broker accepts per second, with their handshakes and authentication.

use std::cell::Cell;
use std::time::Duration;

use clap::Args;
use cli::target::Target;
use cli::{CliError, output};
use client::Cluster;
use net::client::ClientOptions;
use reactor::join_all;
use serde_json::json;

use super::figures::Figures;
use super::flags::parse_seconds;
use super::progress::{Intervals, Progress, Shown};
use super::properties::client_config;
use super::run::Run;
use super::setup::connected;
use super::usage::Usage;

const CONNECTIONS_DEFAULT: u64 = 2000;

/// Each connection ends when the broker has answered its first request.
#[derive(Debug, Args)]
pub struct Connections {
    #[command(flatten)]
    target: Target,
    /// Number of connections in total [default: 2000, or as many as possible with --seconds].
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    connections: Option<u64>,
    /// Stop after this number of seconds.
    #[arg(long, value_name = "S", value_parser = parse_seconds)]
    seconds: Option<Duration>,
    /// Connections that begin at the same time.
    #[arg(long, value_name = "N", default_value_t = 8, value_parser = clap::value_parser!(u32).range(1..=4096))]
    at_once: u32,
    /// A process on this machine, usually the broker, whose processor time is also reported.
    #[arg(long, value_name = "PID")]
    watch_pid: Option<u32>,
}

impl Connections {
    pub fn run(self) -> Result<(), CliError> {
        let config = client_config(&self.target, |_| Ok(()))?;
        connected(config, async |cluster| self.measure(&cluster).await)
    }

    async fn measure(&self, cluster: &Cluster) -> Result<(), CliError> {
        let Some(broker) = cluster.brokers().into_keys().next() else {
            return Err(CliError::Usage("the cluster names no brokers".to_owned()));
        };
        let endpoint = cluster.endpoint(broker).await?;
        let options = ClientOptions {
            timeout: Duration::from_millis(self.target.timeout_ms),
            ..ClientOptions::default()
        };
        let connections = self
            .connections
            .or(self.seconds.is_none().then_some(CONNECTIONS_DEFAULT));
        let left = Cell::new(connections.unwrap_or(u64::MAX));
        let progress = Progress::start(
            &Intervals::default(),
            self.target.json,
            Shown::Requests,
            connections,
        )?;
        let run = Run::new(cluster.timeout(), 0);
        run.begin(reactor::now(), Duration::ZERO, self.seconds);
        let loops = (0..self.at_once).map(async |_| {
            while left.get() > 0 && !run.is_over() {
                left.set(left.get() - 1);
                let begun = reactor::now();
                let connected = endpoint.client(options.clone()).await;
                let mut tally = run.tally.borrow_mut();
                tally.completed(begun, reactor::now(), connected.is_ok().into(), 0);
                if let Err(error) = connected {
                    tally.failed(1, || error.to_string());
                }
            }
        });
        run.supervise_requests(&progress, self.watch_pid, join_all(loops))
            .await;
        let figures = run.figures_of(&run.tally);
        let to_text = || figures.requests_to_text("connections", "connect to first answer");
        output::emit(self.target.json, || to_json(&figures), to_text);
        run.verdict(&figures)
    }
}

fn to_json(figures: &Figures) -> serde_json::Value {
    json!({
        "connections": figures.records,
        "seconds": figures.seconds,
        "connections_per_s": figures.records_per_s,
        "p50_us": figures.p50_us,
        "p99_us": figures.p99_us,
        "max_us": figures.max_us,
        "errors": figures.errors,
        "first_error": figures.first_error,
        "usage": figures.usage.as_ref().map(Usage::to_json),
    })
}
