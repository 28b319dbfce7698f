//! A message of a ZooKeeper server, or of another program on its port: rejected or decoded, into no more than the message has.
//!
//! Input: one message without its length. Each parser gets it, because only the request tells which reply it is.

use bytes::Bytes;
use metadata::store::kv::zookeeper::digest_md5::{ZOOKEEPER_URI, respond};
use metadata::store::kv::zookeeper::protocol::{self, Reply, SessionTicket};

/// The size of the length before each string and buffer.
const LENGTH_BYTES: usize = 4;

pub fn run(data: &[u8]) {
    let message = Bytes::copy_from_slice(data);
    if let Ok(Some(ticket)) = SessionTicket::request(1).renewed(message.clone()) {
        assert!(ticket.timeout_ms > 0, "an expired session counts as renewed");
    }
    let Ok(Reply { result, .. }) = Reply::decode(message) else {
        return;
    };
    match result {
        Ok(body) => check_body(body),
        Err(code) => assert_ne!(
            code.to_string(),
            "ZooKeeper's error code 0",
            "a success counts as an error"
        ),
    }
}

fn check_body(body: Bytes) {
    if let Ok((data, _version)) = protocol::data(body.clone()) {
        assert!(body[LENGTH_BYTES..].starts_with(&data));
    }
    if let Ok(names) = protocol::children(body.clone()) {
        assert!(names.len() < body.len() / LENGTH_BYTES, "more names than lengths");
    }
    if protocol::admits_anyone(body.clone()) == Ok(true) {
        assert!(body.windows(5).any(|part| part == b"world"));
    }
    if let Ok(path) = protocol::changed_path(body.clone()) {
        assert!(path.chars().count() < body.len());
    }
    // The first result of a failed multi has the opcode -1, and is not the end of the list.
    let has_failed = body.starts_with(&[0xff, 0xff, 0xff, 0xff, 0]);
    assert!(
        !has_failed || protocol::multi_error(body.clone()) != Ok(None),
        "a failed multi counts as a success"
    );
    if let Ok(challenge) = protocol::buffer(&mut body.clone())
        && let Some(response) = respond(
            &String::from_utf8_lossy(&challenge),
            ("user", "password"),
            ZOOKEEPER_URI,
            "own",
        )
    {
        assert!(response.token.starts_with(r#"charset=utf-8,username="user","#));
    }
}
