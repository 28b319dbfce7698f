//! `ringlog bench connections`: how many connections a broker accepts per second, with their handshakes and authentication.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use clap::Args;
use cli::output::number;
use cli::target::Target;
use cli::{CliError, output};
use client::Cluster;
use net::client::ClientOptions;
use reactor::join_all;
use serde_json::json;

use super::tally::{Result as Figures, Tally};
use super::usage::{Usage, Watch};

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
    #[arg(long, value_name = "S")]
    seconds: Option<f64>,
    /// Connections that begin at the same time.
    #[arg(long, value_name = "N", default_value_t = 8, value_parser = clap::value_parser!(u32).range(1..=4096))]
    at_once: u32,
    /// A process on this machine, usually the broker, whose processor time is also reported.
    #[arg(long, value_name = "PID")]
    watch_pid: Option<u32>,
}

impl Connections {
    pub fn run(self) -> Result<(), CliError> {
        let figures = self.target.run(async |cluster| self.measure(&cluster).await)?;
        if let (Some(error), 0) = (&figures.first_error, figures.records) {
            return Err(CliError::Usage(format!(
                "no connection succeeded; first error: {error}"
            )));
        }
        output::emit(self.target.json, || to_json(&figures), || to_text(&figures));
        Ok(())
    }

    async fn measure(&self, cluster: &Cluster) -> Result<Figures, CliError> {
        let Some(broker) = cluster.brokers().into_keys().next() else {
            return Err(CliError::Usage("the cluster names no brokers".to_owned()));
        };
        let endpoint = cluster.endpoint(broker).await?;
        let options = ClientOptions {
            timeout: Duration::from_millis(self.target.timeout_ms),
            ..ClientOptions::default()
        };
        let start = reactor::now();
        let until = self
            .seconds
            .map(|seconds| start + Duration::from_secs_f64(seconds.max(0.0)));
        let default = if until.is_some() {
            u64::MAX
        } else {
            CONNECTIONS_DEFAULT
        };
        let left = Cell::new(self.connections.unwrap_or(default));
        let tally = RefCell::new(Tally::new(start));
        let watch = Watch::start(self.watch_pid, start);
        let loops = (0..self.at_once).map(async |_| {
            while left.get() > 0 && until.is_none_or(|until| reactor::now() < until) {
                left.set(left.get() - 1);
                let begun = reactor::now();
                match endpoint.client(options.clone()).await {
                    Ok(_) => tally.borrow_mut().completed(begun, reactor::now(), 1, 0),
                    Err(error) => tally.borrow_mut().failed(1, || error.to_string()),
                }
            }
        });
        join_all(loops).await;
        let usage = watch.finish();
        let figures = tally.borrow().result(usage);
        Ok(figures)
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

fn to_text(figures: &Figures) -> String {
    let usage = figures.usage.as_ref();
    let usage = usage.map_or(String::new(), |usage| format!("\n{}", usage.to_text()));
    format!(
        "{} connections in {:.2} s: {} a second, {} errors\n\
         connect to first answer: p50 {}  p99 {}  max {}{usage}",
        number::grouped(figures.records),
        figures.seconds,
        number::grouped(figures.records_per_s as u64),
        number::grouped(figures.errors),
        number::micros(figures.p50_us),
        number::micros(figures.p99_us),
        number::micros(figures.max_us),
    )
}
