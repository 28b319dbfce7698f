//! The password of a user: from a file, a pipe or the keyboard. An argument would be visible to every user of this machine.

use std::io::{IsTerminal, Read};
use std::path::Path;

use config::decode_text;

use crate::CliError;

/// Without a file, reads standard input.
pub fn read(file: Option<&Path>, user: &str) -> Result<String, CliError> {
    match file {
        Some(path) => first_line(&std::fs::read(path).map_err(|source| CliError::File {
            path: path.to_owned(),
            source,
        })?),
        None if std::io::stdin().is_terminal() => typed(user),
        None => {
            let mut bytes = Vec::new();
            std::io::stdin()
                .read_to_end(&mut bytes)
                .map_err(CliError::Input)?;
            first_line(&bytes)
        }
    }
}

/// Asks twice, because the user cannot see a typing error.
fn typed(user: &str) -> Result<String, CliError> {
    let ask = |prompt: String| rpassword::prompt_password(prompt).map_err(CliError::Input);
    let password = not_empty(&ask(format!("Password for {}: ", types::printable::name(user)))?)?;
    match ask("Repeat the password: ".to_owned())? == password {
        true => Ok(password),
        false => Err(CliError::Usage("the passwords differ".to_owned())),
    }
}

fn first_line(bytes: &[u8]) -> Result<String, CliError> {
    let text = decode_text(bytes).map_err(|error| CliError::Usage(format!("the password {error}")))?;
    not_empty(text.lines().next().unwrap_or_default())
}

fn not_empty(password: &str) -> Result<String, CliError> {
    match password.is_empty() {
        true => Err(CliError::Usage("the password is empty".to_owned())),
        false => Ok(password.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a file from Windows gives the user a password that nobody can type.
    #[test]
    fn marks_and_line_ends_are_no_part_of_a_password() {
        for file in [
            &b"p w"[..],
            b"p w\nmore",
            b"\xef\xbb\xbfp w\r\n",
            b"\xff\xfep\0 \0w\0\r\0\n\0",
        ] {
            assert_eq!(first_line(file).unwrap(), "p w", "{file:?}");
        }
        assert!(first_line(b"").is_err() && first_line(b"\xef\xbb\xbf\r\npw").is_err());
    }
}
