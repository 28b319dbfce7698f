//! URIs as names of schemas (RFC 3986). Nothing here opens one.

/// The part before `#`, and the fragment.
pub(super) fn split(uri: &str) -> (&str, &str) {
    uri.split_once('#').unwrap_or((uri, ""))
}

/// Resolves `reference` against `base`, which may be relative or empty. Neither has a fragment.
pub(super) fn resolve(base: &str, reference: &str) -> String {
    if reference.is_empty() {
        return base.to_owned();
    }
    if scheme_len(reference) > 0 {
        return reference.to_owned();
    }
    let scheme = scheme_len(base);
    if reference.starts_with("//") {
        return [&base[..scheme], reference].concat();
    }
    let authority = base[scheme..]
        .strip_prefix("//")
        .map_or(0, |rest| 2 + rest.find('/').unwrap_or(rest.len()));
    let (origin, path) = base.split_at(scheme + authority);
    let directory = match path.rfind('/') {
        _ if reference.starts_with('/') => "",
        Some(slash) => &path[..=slash],
        None if authority > 0 => "/",
        None => "",
    };
    let joined = [directory, reference].concat();
    let mut segments = Vec::new();
    for segment in joined.split('/') {
        match (segment, segments.last()) {
            (".", _) | ("..", Some(&"")) => {}
            ("..", Some(&last)) if last != ".." => drop(segments.pop()),
            _ => segments.push(segment),
        }
    }
    [origin, &segments.join("/")].concat()
}

/// Replaces each `%XX` by its byte. A percent sign without two digits stays.
pub(super) fn percent_decode(text: &str) -> String {
    let mut parts = text.split('%');
    let mut bytes = Vec::from(parts.next().unwrap_or_default());
    for part in parts {
        match part
            .split_at_checked(2)
            .map(|(digits, rest)| (u8::from_str_radix(digits, 16), rest))
        {
            Some((Ok(byte), rest)) => bytes.extend([byte].into_iter().chain(rest.bytes())),
            _ => bytes.extend(std::iter::once(b'%').chain(part.bytes())),
        }
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

/// The length of the scheme with its colon; 0 if there is none.
fn scheme_len(uri: &str) -> usize {
    uri.find([':', '/'])
        .filter(|&end| uri[end..].starts_with(':'))
        .map_or(0, |colon| colon + 1)
}
