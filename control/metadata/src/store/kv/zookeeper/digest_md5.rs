//! The client's side of SASL DIGEST-MD5 (RFC 2831), for authentication only: ZooKeeper has no security layer.

use md5::{Digest, Md5};

/// The service and the host that every ZooKeeper expects.
pub const ZOOKEEPER_URI: &str = "zookeeper/zk-sasl-md5";

pub struct DigestResponse {
    pub token: String,
    /// The answer of a server that knows the password.
    pub proof: String,
}

/// `None` if the challenge is not one of this mechanism.
pub fn respond(
    challenge: &str,
    (user, password): (&str, &str),
    uri: &str,
    own_nonce: &str,
) -> Option<DigestResponse> {
    // ZooKeeper's realm is fixed and its nonce is base64, so neither has a comma or a quote.
    let directive = |name: &str| {
        let mut pairs = challenge
            .split(',')
            .filter_map(|pair| pair.trim().split_once('='));
        let (_, value) = pairs.find(|(found, _)| *found == name)?;
        Some(value.trim_matches('"'))
    };
    let (realm, nonce) = (directive("realm").unwrap_or_default(), directive("nonce")?);
    let secret = Md5::digest([user, realm, password].map(hashed_form).join(&b':'));
    let a1 = hex_md5([&secret[..], nonce.as_bytes(), own_nonce.as_bytes()].join(&b':'));
    let digest = |method: &str| {
        let a2 = hex_md5(format!("{method}:{uri}"));
        hex_md5(format!("{a1}:{nonce}:00000001:{own_nonce}:auth:{a2}"))
    };
    let user = user.replace('\\', r"\\").replace('"', r#"\""#);
    Some(DigestResponse {
        token: format!(
            r#"charset=utf-8,username="{user}",realm="{realm}",nonce="{nonce}",nc=00000001,cnonce="{own_nonce}",digest-uri="{uri}",response={},qop=auth"#,
            digest("AUTHENTICATE")
        ),
        proof: format!("rspauth={}", digest("")),
    })
}

/// ISO 8859-1 if that can express the text, otherwise UTF-8 (section 2.1.2.1).
fn hashed_form(text: &str) -> Vec<u8> {
    let latin: Option<Vec<u8>> = text.chars().map(|letter| u8::try_from(letter).ok()).collect();
    latin.unwrap_or_else(|| text.into())
}

fn hex_md5(bytes: impl AsRef<[u8]>) -> String {
    format!("{:032x}", u128::from_be_bytes(Md5::digest(bytes).into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: no broker can authenticate to ZooKeeper.
    #[test]
    fn the_example_of_the_rfc_is_reproduced() {
        let challenge = r#"realm="elwood.innosoft.com",nonce="OA6MG9tEQGm2hh",qop="auth",algorithm=md5-sess,charset=utf-8"#;
        let respond = |challenge| {
            respond(
                challenge,
                ("chris", "secret"),
                "imap/elwood.innosoft.com",
                "OA6MHXh6VqTrRk",
            )
        };
        let response = respond(challenge).expect("a challenge");
        assert!(
            response
                .token
                .contains("response=d388dad90d4bbd760a152321f2143af7,")
        );
        assert_eq!(response.proof, "rspauth=ea40f60335c427b5527b84dbabcdfffd");
        assert!(respond("other").is_none());
    }
}
