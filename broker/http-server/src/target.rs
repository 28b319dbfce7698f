//! The path that a request asks for.

use hyper::Request;

/// The path without query and trailing slashes, which probes add, and without scheme and host, which proxies add (RFC
/// 9112, 3.2.2).
pub fn path_of<B>(request: &Request<B>) -> &str {
    match request.uri().path().trim_end_matches('/') {
        "" => "/",
        trimmed => trimmed,
    }
}

/// The text of one segment of a path. `None` if it is not UTF-8, or a `%` has no two digits after it.
pub fn decode_percent(segment: &str) -> Option<String> {
    // The library would pass such a `%` on unchanged.
    let is_escape = |rest: &str| rest.bytes().take(2).filter(u8::is_ascii_hexdigit).count() == 2;
    if !segment.split('%').skip(1).all(is_escape) {
        return None;
    }
    let text = percent_encoding::percent_decode_str(segment).decode_utf8();
    Some(text.ok()?.into_owned())
}

#[cfg(test)]
mod tests {
    use super::decode_percent;

    fn path_of(target: &str) -> String {
        let request = hyper::Request::get(target).body(()).expect("a valid target");
        super::path_of(&request).to_owned()
    }

    /// Breaks in production: a load balancer takes a broker out because its probe ends in a slash.
    #[test]
    fn probes_may_write_a_path_as_they_like() {
        for target in [
            "/health",
            "/health/",
            "/health?from=lb&n=1",
            "/health/?x=/",
            "http://broker:9644/health",
            "http://broker:9644/health/?verbose",
        ] {
            assert_eq!(path_of(target), "/health", "{target}");
        }
        for target in ["/", "//", "/?x", "http://broker:9644"] {
            assert_eq!(path_of(target), "/", "{target}");
        }
        assert_eq!(path_of("/?next=http://broker/health"), "/");
    }

    /// Breaks in production: no page for a group whose name has a space or a slash.
    #[test]
    fn names_in_paths_are_decoded() {
        for (segment, name) in [
            ("orders", "orders"),
            ("a%2Fb%20c", "a/b c"),
            ("%C3%a9+", "é+"),
            ("", ""),
        ] {
            assert_eq!(decode_percent(segment).as_deref(), Some(name));
        }
        for wrong in ["%", "%2", "%zz", "%+1", "%ff"] {
            assert_eq!(decode_percent(wrong), None, "{wrong}");
        }
    }
}
