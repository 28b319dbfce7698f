//! Charts and figures of the traffic of one broker or of all.

use client::{Activity, Flow};
use maud::{Html, html};
use operations::number;

use crate::html;
use crate::html::chart::{self, Series};
use crate::link::Link;

pub fn charts(activity: &Activity) -> Html {
    let (mut flows, recent) = (Flow::history(&activity.brokers), activity.recent());
    // The lines end with the values that the figures show.
    flows.retain(|flow| flow.at_ms < recent.at_ms);
    flows.push(recent);
    let series = |label, value: fn(&Flow) -> u64| Series {
        label,
        points: flows.iter().map(|flow| (flow.at_ms, value(flow))).collect(),
    };
    let bytes = [
        series("in", |flow| flow.bytes_in),
        series("out", |flow| flow.bytes_out),
    ];
    let records = [
        series("in", |flow| flow.records_in),
        series("out", |flow| flow.records_out),
    ];
    let latencies = [
        series("p50", |flow| flow.produce_p50_us.unwrap_or(0)),
        series("p99", |flow| flow.produce_p99_us.unwrap_or(0)),
    ];
    html! {
        div.charts {
            (chart::lines("Throughput", &bytes, html::bytes_per_second))
            (chart::lines("Records", &records, |count| format!("{}/s", number::grouped(count))))
            (chart::lines("Produce latency", &latencies, latency))
        }
    }
}

pub fn figures(activity: &Activity) -> [(&'static str, Html); 4] {
    let flow = activity.recent();
    let connections = activity
        .brokers
        .iter()
        .map(|broker| broker.report.connection_count);
    let clients = match &activity.brokers[..] {
        [only] => Link::to("clients").with("broker", only.id),
        _ => Link::to("clients"),
    };
    let p99 = flow.produce_p99_us.map(|us| html! { (latency(us)) });
    [
        ("In", html! { (html::bytes_per_second(flow.bytes_in)) }),
        ("Out", html! { (html::bytes_per_second(flow.bytes_out)) }),
        ("Produce p99", p99.unwrap_or_else(html::none)),
        (
            "Connections",
            html::link(&clients, &number::grouped(connections.sum())),
        ),
    ]
}

/// With no more digits than an estimate has. Zero stands for a time without requests.
fn latency(us: u64) -> String {
    match us {
        0 => "–".to_owned(),
        1..1_000 => format!("{us} µs"),
        1_000..10_000 => format!("{:.1} ms", us as f64 / 1e3),
        10_000..1_000_000 => format!("{} ms", us / 1_000),
        _ => format!("{:.1} s", us as f64 / 1e6),
    }
}
