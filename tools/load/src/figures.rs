//! The result of a run, as text and as JSON.

use cli::output::number;
use hdrhistogram::Histogram;
use hdrhistogram::serialization::{Serializer, V2DeflateSerializer};
use serde_json::{Value, json};

use crate::usage::Usage;

/// The percentile curve has so many points for each further nine.
const POINTS_PER_NINE: u32 = 20;

/// 1 MB is 1,000,000 bytes of record batches, as they are on the wire.
#[derive(Debug, Clone)]
pub struct Figures {
    pub records: u64,
    pub bytes: u64,
    /// Bytes that were completed before the measurement. No other figure includes them.
    pub warmup_bytes: u64,
    pub seconds: f64,
    pub mb_per_s: f64,
    pub records_per_s: f64,
    pub p50_us: f64,
    pub p90_us: f64,
    pub p95_us: f64,
    pub p99_us: f64,
    pub p999_us: f64,
    pub p9999_us: f64,
    pub max_us: f64,
    pub errors: u64,
    /// Records that were due but not sent, because the broker was too far behind.
    pub unsent: u64,
    /// Further arrivals of records that had arrived before. No other figure includes them.
    pub duplicates: u64,
    /// The start and the end of each stall, since the start of the run.
    pub stalls_s: Vec<[f64; 2]>,
    pub first_error: Option<String>,
    pub usage: Option<Usage>,
    pub series: Vec<Point>,
    pub latencies_ns: Histogram<u64>,
}

/// One interval. It has no latencies if nothing has ended in it.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Point {
    /// Since the start of the run.
    pub end_s: f64,
    pub is_warmup: bool,
    pub records_per_s: f64,
    pub mb_per_s: f64,
    pub p50_us: Option<f64>,
    pub p99_us: Option<f64>,
    pub max_us: Option<f64>,
    /// For consumers: the acknowledged records that they had not reached at the end.
    pub backlog: Option<u64>,
}

impl Point {
    pub fn to_text(self) -> String {
        let us = |us: Option<f64>| us.map_or("-".to_owned(), number::micros);
        format!(
            "{:>9} records/s {:>7.1} MB/s  p50 {:>9}  p99 {:>9}  max {:>9}",
            number::grouped(self.records_per_s.round() as u64),
            self.mb_per_s,
            us(self.p50_us),
            us(self.p99_us),
            us(self.max_us)
        )
    }

    fn to_json(self) -> Value {
        json!({
            "end_s": self.end_s,
            "is_warmup": self.is_warmup,
            "records_per_s": self.records_per_s,
            "mb_per_s": self.mb_per_s,
            "p50_us": self.p50_us,
            "p99_us": self.p99_us,
            "max_us": self.max_us,
            "backlog": self.backlog,
        })
    }
}

impl Figures {
    pub fn to_json(&self) -> Value {
        json!({
            "records": self.records,
            "bytes": self.bytes,
            "warmup_bytes": self.warmup_bytes,
            "seconds": self.seconds,
            "mb_per_s": self.mb_per_s,
            "records_per_s": self.records_per_s,
            "p50_us": self.p50_us,
            "p90_us": self.p90_us,
            "p95_us": self.p95_us,
            "p99_us": self.p99_us,
            "p999_us": self.p999_us,
            "p9999_us": self.p9999_us,
            "max_us": self.max_us,
            "errors": self.errors,
            "unsent": self.unsent,
            "duplicates": self.duplicates,
            "stalls_s": self.stalls_s,
            "usage": self.usage.as_ref().map(Usage::to_json),
            "series": self.series.iter().copied().map(Point::to_json).collect::<Vec<_>>(),
            "histogram": self.histogram(),
        })
    }

    /// The curve ends where the records are too few for a further percentile. `hdr` is HdrHistogram's compressed form.
    fn histogram(&self) -> Value {
        let latencies = &self.latencies_ns;
        let points = (latencies.len().max(1) as f64).log10() * f64::from(POINTS_PER_NINE);
        let point = |step: u32| {
            let quantile = 1.0 - 0.1f64.powf(f64::from(step) / f64::from(POINTS_PER_NINE));
            json!([
                quantile * 100.0,
                latencies.value_at_quantile(quantile) as f64 / 1e3
            ])
        };
        let steps = (0..=points as u32).filter(|_| !latencies.is_empty());
        let mut encoded = Vec::new();
        let hdr = V2DeflateSerializer::new().serialize(latencies, &mut encoded).ok();
        json!({
            "count": latencies.len(),
            "percentiles_us": steps.map(point).collect::<Vec<_>>(),
            "hdr": hdr.map(|_| types::base64::encode(&encoded)),
        })
    }

    /// `latency` names the start and the end of what was timed.
    pub fn to_text(&self, latency: &str) -> String {
        let counts = [(self.unsent, "given up unsent"), (self.duplicates, "duplicates")];
        let others = counts.map(|(count, what)| match count {
            0 => String::new(),
            count => format!(", {} {what}", number::grouped(count)),
        });
        let others = others.concat();
        format!(
            "{} records, {} in {:.2} s: {:.1} MB/s, {} records/s, {} errors{others}\n{}",
            number::grouped(self.records),
            number::bytes(self.bytes),
            self.seconds,
            self.mb_per_s,
            number::grouped(self.records_per_s.round() as u64),
            number::grouped(self.errors),
            self.latencies(latency),
        )
    }

    /// For a run that counts requests, such as `commits`.
    pub fn requests_to_text(&self, what: &str, latency: &str) -> String {
        format!(
            "{} {what} in {:.2} s: {} a second, {} errors\n{}",
            number::grouped(self.records),
            self.seconds,
            number::grouped(self.records_per_s.round() as u64),
            number::grouped(self.errors),
            self.latencies(latency),
        )
    }

    fn latencies(&self, latency: &str) -> String {
        let us = [
            self.p50_us,
            self.p90_us,
            self.p95_us,
            self.p99_us,
            self.p999_us,
            self.p9999_us,
            self.max_us,
        ];
        let [p50, p90, p95, p99, p999, p9999, max] = us.map(number::micros);
        let usage = self.usage.as_ref();
        let usage = usage.map_or(String::new(), |usage| format!("\n{}", usage.to_text()));
        format!(
            "{latency}: p50 {p50}  p90 {p90}  p95 {p95}  p99 {p99}  p99.9 {p999}  p99.99 {p9999}  max {max}{usage}"
        )
    }
}
