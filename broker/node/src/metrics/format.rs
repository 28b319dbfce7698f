//! The text formats of a scrape, and the choice between them.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    OpenMetrics,
    /// Prometheus' older text format, version 0.0.4.
    Prometheus,
}

impl Format {
    /// The format that an HTTP header `Accept` prefers (RFC 9110, 12.5.1). Without a preference it is OpenMetrics, which
    /// scripts have always got.
    pub fn accepted(accept: &str) -> Format {
        let accept = accept.to_ascii_lowercase();
        let prometheus = preference(&accept, ["*/*", "text/*", "text/plain"]);
        let open_metrics = preference(&accept, ["*/*", "application/*", "application/openmetrics-text"]);
        match prometheus.0 > 0.0 && prometheus > open_metrics {
            true => Format::Prometheus,
            false => Format::OpenMetrics,
        }
    }

    pub fn content_type(self) -> &'static str {
        match self {
            Format::OpenMetrics => "application/openmetrics-text; version=1.0.0; charset=utf-8",
            Format::Prometheus => "text/plain; version=0.0.4; charset=utf-8",
        }
    }
}

/// The weight of the most specific of `ranges` that the header has, and its index. `ranges` get more specific.
fn preference(accept: &str, ranges: [&str; 3]) -> (f32, usize) {
    let entries = accept.split(',').filter_map(|entry| {
        let mut parts = entry.split(';').map(str::trim);
        let range = parts.next()?;
        let index = ranges.iter().position(|known| *known == range)?;
        let weight = parts.find_map(|part| part.strip_prefix("q=")?.parse::<f32>().ok());
        Some((weight.unwrap_or(1.0), index))
    });
    let best = entries.max_by(|one, other| one.1.cmp(&other.1).then(one.0.total_cmp(&other.0)));
    best.unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: an agent gets a format that it cannot parse, or a script another one than before.
    #[test]
    fn the_preferred_format_is_chosen() {
        for accept in [
            "text/plain",
            "Text/Plain; version=0.0.4",
            "text/*",
            "text/plain, */*",
            "text/plain;version=0.0.4;q=1,*/*;q=0.1",
            "application/openmetrics-text; q=0.2, text/plain; q=0.3",
            "application/openmetrics-text;q=0, */*",
            "application/vnd.google.protobuf;q=0.7,text/plain;version=0.0.4;q=0.3",
        ] {
            assert_eq!(Format::accepted(accept), Format::Prometheus, "{accept}");
        }
        for accept in [
            "",
            "*/*",
            "text/html,*/*;q=0.8",
            "text/plain;q=0",
            "text/plain;q=NaN",
            "text/plain, application/openmetrics-text",
            "application/openmetrics-text;version=1.0.0,text/plain;version=0.0.4;q=0.5,*/*;q=0.1",
            ";;,=",
        ] {
            assert_eq!(Format::accepted(accept), Format::OpenMetrics, "{accept}");
        }
    }
}
