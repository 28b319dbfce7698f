//! The table of Kafka's APIs, with the rows of all crates. ApiVersions is computed from it, so it never names an API without a handler.

use std::sync::LazyLock;

use api::Api;

/// More than Kafka's highest key.
const KEY_COUNT: usize = 128;

static BY_KEY: LazyLock<[Option<&Api>; KEY_COUNT]> = LazyLock::new(|| {
    let mut by_key = [None; KEY_COUNT];
    for api in [
        api::rows(),
        coordinator_api::ROWS,
        admin_api::ROWS,
        crate::api::ROWS,
    ]
    .concat()
    {
        let earlier = by_key[api.key as usize].replace(api);
        assert!(earlier.is_none(), "API key {} has two rows", api.key);
    }
    by_key
});

/// All rows, in the order of their keys.
pub fn rows() -> impl Iterator<Item = &'static Api> {
    BY_KEY.iter().flatten().copied()
}

pub fn find(key: i16) -> Option<&'static Api> {
    *BY_KEY.get(usize::try_from(key).ok()?)?
}

#[cfg(test)]
mod tests {
    use api::handling::older_clients::translate;
    use types::ErrorCode;

    use super::*;

    /// Breaks in production: a key is served twice, or clients reject an unordered ApiVersions response.
    #[test]
    fn rows_are_in_key_order_and_unique() {
        assert!(rows().is_sorted_by(|one, next| one.key < next.key));
        assert!(rows().all(|api| api.min_version <= api.max_version && api.min_served >= api.min_version));
    }

    /// Breaks in production: a client panics its connection's task with an odd key.
    #[test]
    fn only_served_keys_are_found() {
        assert_eq!(find(0).map(|api| api.name), Some("Produce"));
        assert!(
            [i16::MIN, -1, 4, i16::MAX]
                .into_iter()
                .all(|key| find(key).is_none())
        );
    }

    /// Breaks in production: an application with an older client stops at a full disk, a fenced producer or a change of the coordinator.
    #[test]
    fn an_error_code_is_replaced_up_to_the_last_version_that_lacks_it() {
        // The numbers are those of Kafka's protocol: API key, version, code, and the code for that version.
        for (key, last, code, old) in [
            (0, 3, 56, 6),
            (0, 10, 120, 48),
            (1, 5, 56, 6),
            (2, 4, 78, 5),
            (3, 5, 72, 5),
            (9, 9, 15, 16),
            (20, 2, 73, 42),
            (22, 3, 90, 47),
            (24, 1, 90, 47),
            (25, 1, 90, 47),
            (26, 1, 90, 47),
            (28, 1, 14, 15),
            (28, 3, 120, 48),
        ] {
            let sent = |version| translate(key, version, ErrorCode::from_code(code)).code();
            assert!(find(key).unwrap().serves(last), "API {key}");
            assert_eq!((sent(last), sent(last + 1)), (old, code), "API {key}");
        }
    }
}
