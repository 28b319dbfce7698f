//! The messages of SCRAM as text.

use crate::sasl::name::decode_name;

/// The client's first message.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ClientFirst<'a> {
    /// `n,[a=user],`
    pub header: &'a str,
    /// The message without its header. The proofs cover this part.
    pub bare: &'a str,
    pub user: String,
    pub nonce: &'a str,
    /// The user is the id of a delegation token (KIP-48).
    pub is_token: bool,
}

impl<'a> ClientFirst<'a> {
    pub fn parse(message: &'a str) -> Result<ClientFirst<'a>, &'static str> {
        let mut header = message.splitn(3, ',');
        let (Some(binding), Some(authorization_id), Some(bare)) =
            (header.next(), header.next(), header.next())
        else {
            return Err("the first message is incomplete");
        };
        if binding != "n" {
            return Err("channel binding is not supported");
        }
        let mut attributes = bare.split(',');
        let user = attributes.next().and_then(|one| one.strip_prefix("n="));
        let user = decode_name(user.ok_or("the first message has no user")?)?;
        let nonce = attributes.next().and_then(|one| one.strip_prefix("r="));
        let nonce = nonce.filter(|nonce| !nonce.is_empty());
        let nonce = nonce.ok_or("the first message has no nonce")?;
        if user.is_empty() {
            return Err("the user is empty");
        }
        if !authorization_id.is_empty() {
            let other = authorization_id
                .strip_prefix("a=")
                .ok_or("the header is malformed")?;
            if decode_name(other)? != user {
                return Err("the client wants to act as another user");
            }
        }
        Ok(ClientFirst {
            header: &message[..message.len() - bare.len()],
            bare,
            user,
            nonce,
            is_token: attributes.any(|one| one.eq_ignore_ascii_case("tokenauth=true")),
        })
    }
}

/// The client's last message.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ClientFinal<'a> {
    /// The part that the proofs cover.
    pub without_proof: &'a str,
    /// Base64 of the header of the first message.
    pub binding: &'a str,
    pub nonce: &'a str,
    pub proof: &'a str,
}

impl<'a> ClientFinal<'a> {
    pub fn parse(message: &'a str) -> Option<ClientFinal<'a>> {
        let (without_proof, proof) = message.rsplit_once(",p=")?;
        let mut attributes = without_proof.split(',');
        Some(ClientFinal {
            without_proof,
            binding: attributes.next()?.strip_prefix("c=")?,
            nonce: attributes.next()?.strip_prefix("r=")?,
            proof,
        })
    }
}

/// The server's first message.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ServerFirst<'a> {
    pub nonce: &'a str,
    pub salt: &'a str,
    pub iterations: u32,
}

impl<'a> ServerFirst<'a> {
    pub fn parse(message: &'a str) -> Option<ServerFirst<'a>> {
        let mut attributes = message.split(',');
        Some(ServerFirst {
            nonce: attributes.next()?.strip_prefix("r=")?,
            salt: attributes.next()?.strip_prefix("s=")?,
            iterations: attributes.next()?.strip_prefix("i=")?.parse().ok()?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn first_messages_are_parsed() {
        let first = ClientFirst::parse("n,a=a=2Cb,n=a=2Cb,r=xyz,tokenauth=true,k=v").unwrap();
        assert_eq!(
            (first.header, first.user.as_str(), first.nonce),
            ("n,a=a=2Cb,", "a,b", "xyz")
        );
        assert!(first.is_token && !ClientFirst::parse("n,,n=a,r=b,x=y").unwrap().is_token);
        for message in [
            "",
            "n,,",
            "n,,n=a",
            "n,,n=a,r=",
            "n,,n=,r=b",
            "y,,n=a,r=b",
            "p=tls-unique,,n=a,r=b",
            "n,a=b,n=a,r=b",
            "n,b,n=a,r=b",
            "n,,m=x,n=a,r=b",
        ] {
            assert!(ClientFirst::parse(message).is_err(), "{message}");
        }
    }
}
