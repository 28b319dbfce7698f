//! The style sheet, the script and the icon. They are part of the program, and hold nothing of the cluster.

use std::hash::{DefaultHasher, Hasher};
use std::sync::LazyLock;

use bytes::Bytes;
use http::{HeaderValue, StatusCode, header};

use crate::respond::{self, Body, Response};

const STYLE: &str = concat!(
    include_str!("../assets/frame.css"),
    include_str!("../assets/parts.css"),
    include_str!("../assets/overview.css"),
    include_str!("../assets/records.css"),
    include_str!("../assets/schemas.css"),
    include_str!("../assets/groups.css"),
    include_str!("../assets/balance.css"),
);
const SCRIPT: &str = concat!(
    include_str!("../assets/console.js"),
    include_str!("../assets/time.js"),
    include_str!("../assets/chart.js"),
    include_str!("../assets/records.js"),
    include_str!("../assets/groups.js"),
);
const ICON: &str = include_str!("../assets/icon.svg");

/// Part of each asset's address, so that a browser keeps the asset until the program changes.
static VERSION: LazyLock<u64> = LazyLock::new(|| {
    let mut hasher = DefaultHasher::new();
    for asset in [STYLE, SCRIPT, ICON] {
        hasher.write(asset.as_bytes());
    }
    hasher.finish()
});

pub fn address(name: &str) -> String {
    format!("{name}?v={:x}", *VERSION)
}

/// `None` if the path names no asset.
pub fn find(path: &str) -> Option<Response> {
    let (content_type, text) = match path {
        "console.css" => ("text/css; charset=utf-8", STYLE),
        "console.js" => ("text/javascript; charset=utf-8", SCRIPT),
        "icon.svg" => ("image/svg+xml", ICON),
        _ => return None,
    };
    let body = Body::Whole(Bytes::from_static(text.as_bytes()));
    let mut response = respond::with(StatusCode::OK, content_type, body);
    let keep = HeaderValue::from_static("max-age=86400");
    response.headers_mut().insert(header::CACHE_CONTROL, keep);
    Some(response)
}
