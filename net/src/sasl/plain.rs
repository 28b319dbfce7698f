//! PLAIN (RFC 4616): `authorization id NUL user NUL password`.

use super::exchange::{Credentials, Denied};
use super::secret;

/// Checks the only token of the exchange, and returns the user.
pub(super) fn authenticate(token: &[u8], credentials: &dyn Credentials) -> Result<String, Denied> {
    let text = std::str::from_utf8(token).map_err(|_| Denied::malformed("the token is not UTF-8"))?;
    let parts: Vec<&str> = text.split('\0').collect();
    let [authorization_id, user, password] = parts[..] else {
        return Err(Denied::malformed("the token must have three parts"));
    };
    if user.is_empty() || password.is_empty() {
        return Err(Denied::malformed("the user or the password is empty"));
    }
    if !authorization_id.is_empty() && authorization_id != user {
        return Err(Denied::malformed("the client wants to act as another user"));
    }
    let expected = credentials.plain_password(user);
    // Unknown users take as long as known ones.
    let is_right = secret::is_equal(password.as_bytes(), expected.unwrap_or_default().as_bytes());
    if is_right && expected.is_some() {
        Ok(user.to_owned())
    } else {
        Err(Denied::wrong_credentials(user))
    }
}

#[cfg(test)]
mod tests {
    use super::super::exchange::tests::OneUser;
    use super::*;

    /// Breaks in production: somebody authenticates with a wrong password, or as somebody else.
    #[test]
    fn only_the_right_password_authenticates() {
        let users = OneUser::new("alice", "päss");
        let authenticate = |token: &str| authenticate(token.as_bytes(), &users).ok();
        assert_eq!(authenticate("\0alice\0päss").as_deref(), Some("alice"));
        assert_eq!(authenticate("alice\0alice\0päss").as_deref(), Some("alice"));
        for token in [
            "",
            "\0alice\0pass",
            "\0alice\0",
            "\0bob\0",
            "\0bob\0päss",
            "\0\0päss",
            "bob\0alice\0päss",
            "\0alice\0päss\0",
            "alice\0päss",
        ] {
            assert_eq!(authenticate(token), None, "{token:?}");
        }
    }
}
