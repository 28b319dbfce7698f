//! The report's page: what ran, what limits the comparison, the figures, the charts, and then the settings.

use std::collections::BTreeSet;

use maud::{DOCTYPE, Html, html};
use serde_json::Value;

use super::table::{self, Row};
use super::{Measured, curves, list, results, settings};

const STYLE: &str = include_str!("style.css");

pub fn draw(runs: &[Measured]) -> Html {
    let names = Vec::from_iter(runs.iter().map(|run| run.name.as_str()));
    let own = Vec::from_iter(runs.iter().map(|run| &run.json));
    let part = |key: &str| Vec::from_iter(own.iter().map(|json| &json[key]));
    let (settings, consumers) = (part("settings"), part("consumers"));
    let latencies = BTreeSet::from_iter(settings.iter().filter_map(|one| one["latency"].as_str()));
    let latency = Vec::from_iter(latencies).join(", or ");
    let has_consumers = consumers.iter().any(|json| json.is_object());
    let first_side = if has_consumers { "Producers" } else { "Requests" };
    let summary = settings::summary(&settings);
    let (different, equal): (Vec<Row>, Vec<Row>) = settings::all(&settings)
        .into_iter()
        .partition(|row| row.is_marked);
    let heading = |title: &str| html! { h2 { (title) @for (at, name) in names.iter().enumerate() { " " (table::legend(at, name)) } } };
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { "Benchmark: " (names.join(", ")) }
                style { (Html::from_already_escaped_const(STYLE)) }
            }
            body {
                h1 { "Benchmark results" }
                (table::draw("What ran", "words", &names, &summary))
                (caveats(runs, &summary))
                h2 { "Results" @if runs.len() > 1 { " " small { "Each ratio is to " (names[0]) "." } } }
                div.results {
                    (table::draw(first_side, "numbers", &names, &results::of_requests(&own)))
                    @if has_consumers { (table::draw("Consumers", "numbers", &names, &results::of_consumers(&own))) }
                }
                (heading(first_side))
                (curves::draw(&own, &latency))
                @if has_consumers {
                    (heading("Consumers"))
                    (curves::draw(&consumers, "send to arrival"))
                }
                h2 { "Settings" }
                @if !different.is_empty() { (table::draw("These differ", "words", &names, &different)) }
                details {
                    summary { (equal.len()) @if !different.is_empty() { " other" } " settings" }
                    (table::draw("Setting", "words", &names, &equal))
                }
            }
        }
    }
}

/// The reasons not to take the figures at their face value.
fn caveats(runs: &[Measured], summary: &[Row]) -> Html {
    let unequal = Vec::from_iter(
        summary
            .iter()
            .filter(|row| row.is_marked)
            .map(|row| row.name.as_str()),
    );
    let lacks_durability = |json: &Value| {
        json["settings"]["durability"]
            .as_str()
            .is_none_or(|name| name == "unknown")
    };
    let is_behind = |json: &Value| {
        [json, &json["consumers"]]
            .iter()
            .any(|side| side["unsent"].as_f64() > Some(0.0))
    };
    html! {
        @if !unequal.is_empty() {
            p.banner.warn { "The runs differ in more than the broker: " (unequal.join(", ")) ". The ratios include these differences." }
        }
        @for Measured { name, json } in runs {
            @if let Some(why) = json["failure"].as_str() { p.banner.bad { "The run " (name) " has failed: " (why) } }
            @for limit in list(&json["limits"]).iter().filter_map(|limit| limit["text"].as_str()) {
                p.banner.warn { "In the run " (name) ", " (limit) "." }
            }
            @if is_behind(json) { p.banner.warn { "The run " (name) " has not kept its rate, so its latencies are those of a queue." } }
            @if runs.len() > 1 && lacks_durability(json) {
                p.banner.warn { "The run " (name) " does not say whether its broker has fsynced the records." }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::flags::merged;
    use crate::tally::Tally;
    use reactor::Instant;
    use serde_json::json;

    /// A second of warm-up, a second of work, a stall of two seconds, and a second of work.
    fn figures(latency_ms: u64) -> Value {
        let ms = |ms: u64| Instant::from_nanos(ms * 1_000_000);
        let mut tally = Tally::new(ms(1000));
        for second in 0..5 {
            let done = [
                Some((0, latency_ms)),
                Some((1900, 1900 + latency_ms)),
                None,
                None,
                Some((2000, 4000)),
            ][second as usize];
            done.into_iter()
                .for_each(|(due, now)| tally.completed(ms(due), ms(now), 100, 2_000_000));
            tally.close_interval(ms(0), ms(second * 1000), ms(second * 1000 + 1000), Some(second));
        }
        tally.result(None).to_json()
    }

    fn page<const N: usize>(results: [Value; N]) -> String {
        let name = || "<script>".to_owned();
        draw(&results.map(|json| Measured { name: name(), json })).into_string()
    }

    /// Breaks in production: a reader takes a broker without fsync for the faster one, or misses a failover.
    #[test]
    fn the_page_says_what_ran_and_what_happened() {
        let run = |latency_ms, durability: &str, drained_s: f64| {
            let settings = json!({"durability": durability, "effective_broker_configs": {"threads": durability, durability: "1"}});
            let own = json!({"settings": settings, "consumers": figures(9), "backlog": {"drained_s": drained_s},
                "usage": {"watched_s": 0.02}, "limits": [{"text": "a quota"}]});
            merged([figures(latency_ms), own])
        };
        let page = page([run(8, "fsync", 10.0), run(4, "page-cache", 25.0)]);
        for expected in [
            "differ in more than the broker: Durability.",
            "no fsync before",
            ", a quota.",
            r#"25.00 s<small class="ratio">×2.50<"#,
            r#"4.00 ms<small class="ratio">×0.50<"#,
            "watched process</th><td>5.00 s",
            "p99.99",
            "Stalled</th><td>2.00 s",
            "Backlog, records",
            "<g class=\"warm-up\">\n<rect x=\"68\" y=\"10\" width=\"93.6\"",
            "<g class=\"stall run1\">\n<rect x=\"255.2\" y=\"10\" width=\"187.2\"",
            r#"<tr class="marked"><th>broker: threads"#,
            "<tr class=\"\"><th>broker: fsync",
        ] {
            assert!(page.contains(expected), "{expected}: {page}");
        }
    }

    /// Breaks in production: the results of 0.6.0 can no longer be compared with new ones.
    #[test]
    fn an_earlier_result_has_its_stalls_and_percentiles() {
        let mut old = merged([figures(8), json!({"settings": {"version": "0.6.0"}})]);
        (old["stalls_s"], old["p9999_us"]) = (Value::Null, Value::Null);
        old["histogram"]["percentiles_us"] = json!([[99.9, 5.0], [99.99000000000001, 77.0]]);
        assert_eq!(curves::stalls(&old), [(2.0, 4.0)]);
        assert_eq!(curves::stalls(&json!({"series": old["series"]})), []);
        let page = page([old.clone(), old]);
        assert!(
            page.contains("p99.99</th><td>77 us") && page.contains("does not say whether"),
            "{page}"
        );
    }

    /// Breaks in production: somebody else's result runs a script in the reader's browser.
    #[test]
    fn a_damaged_result_stays_text() {
        let damaged = json!({"failure": "<b>", "settings": {"workload": {"name": "<b>"}, "started_unix_ms": i64::MAX},
            "series": [7, {"end_s": 1e308, "mb_per_s": 1.7e308, "p99_us": -1}, {"end_s": -1e308, "mb_per_s": -1}], "consumers": 5,
            "stalls_s": [[9, 1], 3], "histogram": {"percentiles_us": [[100, 0], [200, 1e308], []]}});
        for page in [
            page([figures(8), damaged.clone()]),
            page([damaged]),
            page([json!({})]),
        ] {
            assert!(
                !page.contains("<script") && !page.contains("<b>") && !page.contains("NaN"),
                "{page}"
            );
        }
    }

    /// The page must need no other file, so it has a copy of the console's colours.
    #[test]
    fn the_colours_are_those_of_the_console() {
        let console = include_str!("../../../console/assets/frame.css");
        let colours = Vec::from_iter(STYLE.lines().filter(|line| line.starts_with("  --")));
        assert!(!colours.is_empty() && colours.iter().all(|line| console.contains(line)));
    }
}
