//! The kernel's version, for calls that do not report whether they do what we need.

use std::sync::OnceLock;

/// Major and minor number.
pub type KernelVersion = (u32, u32);

/// From this version on, the kernel reports a failed write-back to everybody who has the file open, and once to
/// somebody who opens it later. Older kernels report it only to the first caller of a sync, or to nobody if the pages
/// have left the cache.
pub const REPORTS_WRITEBACK_ERRORS: KernelVersion = (4, 14);

/// From this version on, `syncfs` returns the errors of write-backs.
pub const SYNCFS_REPORTS_ERRORS: KernelVersion = (5, 8);

/// `None` if the kernel's version cannot be read or parsed.
pub fn kernel_version() -> Option<KernelVersion> {
    static VERSION: OnceLock<Option<KernelVersion>> = OnceLock::new();
    *VERSION.get_or_init(|| parse(&std::fs::read_to_string("/proc/sys/kernel/osrelease").ok()?))
}

/// Parses a release such as `5.10.0-28-amd64`.
fn parse(release: &str) -> Option<KernelVersion> {
    let digits = |text: &str| {
        let end = text
            .find(|byte: char| !byte.is_ascii_digit())
            .unwrap_or(text.len());
        text.get(..end)?.parse().ok()
    };
    let (major, rest) = release.trim().split_once('.')?;
    Some((digits(major)?, digits(rest)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: on an older kernel, a checkpoint trusts a sync that cannot report errors.
    #[test]
    fn kernel_versions_of_distributions_are_parsed() {
        for (release, want) in [
            ("6.1.0-18-amd64\n", Some((6, 1))),
            ("5.14.0-427.13.1.el9_4.x86_64", Some((5, 14))),
            ("4.18.0-553.el8_10.x86_64", Some((4, 18))),
            ("5.4-rc1", Some((5, 4))),
            ("6.18.44-fc-v3296", Some((6, 18))),
            ("", None),
            ("unknown", None),
        ] {
            assert_eq!(parse(release), want, "{release}");
        }
        assert!(kernel_version().is_some());
        assert!(
            (5, 7) < SYNCFS_REPORTS_ERRORS
                && (5, 10) > SYNCFS_REPORTS_ERRORS
                && (6, 0) > SYNCFS_REPORTS_ERRORS
        );
    }
}
