//! Errors of the Kerberos library.

use std::error::Error;
use std::fmt;

/// There is no usable library on this machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unavailable(pub(super) String);

/// A call has failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GssapiError {
    /// The status of Kerberos.
    pub(super) of_mechanism: u32,
    pub(super) text: String,
    /// The service's own key cannot be used, whoever the client is.
    pub(super) is_own: bool,
}

/// The first status of Kerberos. Those of its protocol (RFC 4120, section 7.5.9) follow in order.
const STATUS_BASE: i32 = -1_765_328_384;
const CLIENT_NOT_YET_VALID: i32 = 21;
const TICKET_NOT_YET_VALID: i32 = 33;
const REPEATED: i32 = 34;

impl GssapiError {
    /// Whether the same client may succeed a moment later: clocks differ a little, and two authentications of one client at the
    /// same moment look like a repeated one. A keytab may be replaced at this moment.
    pub fn is_transient(&self) -> bool {
        let of_protocol = (self.of_mechanism as i32).wrapping_sub(STATUS_BASE);
        self.is_own
            || matches!(
                of_protocol,
                CLIENT_NOT_YET_VALID | TICKET_NOT_YET_VALID | REPEATED
            )
    }
}

impl fmt::Display for GssapiError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl Error for GssapiError {}

impl fmt::Display for Unavailable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "the Kerberos library is missing ({}). Install libgssapi-krb5-2 (Debian, Ubuntu), krb5-libs (Fedora, Red Hat) or \
             krb5 (Arch, openSUSE, Alpine)",
            self.0
        )
    }
}

impl Error for Unavailable {}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a client gives up because its clock is a second ahead.
    #[test]
    fn differences_of_clocks_are_transient() {
        let is_transient = |code: i32| {
            let error = GssapiError {
                of_mechanism: code as u32,
                text: String::new(),
                is_own: false,
            };
            error.is_transient()
        };
        // KRB5KRB_AP_ERR_TKT_NYV and KRB5KRB_AP_ERR_REPEAT of krb5.h
        assert!(is_transient(-1_765_328_351) && is_transient(-1_765_328_350));
        // KRB5KRB_AP_ERR_BAD_INTEGRITY
        assert!(!is_transient(-1_765_328_353) && !is_transient(0));
    }
}
