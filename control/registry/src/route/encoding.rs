//! The encodings of a body. Windows saves JSON with a byte order mark, or as UTF-16.

use std::borrow::Cow;

use crate::error::{Code, Refusal};

/// The body in UTF-8, without a byte order mark. JSON begins with an ASCII character, so the zeros beside it show the encoding.
pub(super) fn to_utf_8(body: &[u8]) -> Result<Cow<'_, [u8]>, Refusal> {
    let (text, name) = match body {
        [0, 0, ..] => (utf_32(body, u32::from_be_bytes), "UTF-32"),
        [0xff, 0xfe, 0, 0, ..] | [_, 0, 0, 0, ..] => (utf_32(body, u32::from_le_bytes), "UTF-32"),
        [0xef, 0xbb, 0xbf, rest @ ..] => return Ok(rest.into()),
        _ => match types::utf_16::decode(body) {
            Some(text) => (text.ok(), "UTF-16"),
            None => return Ok(body.into()),
        },
    };
    let text =
        text.ok_or_else(|| Code::BadRequest.because(format!("Invalid body: it is not valid {name}")))?;
    Ok(text.trim_start_matches('\u{feff}').as_bytes().to_vec().into())
}

fn utf_32(body: &[u8], unit: fn([u8; 4]) -> u32) -> Option<String> {
    body.chunks(4)
        .map(|bytes| char::from_u32(unit(bytes.try_into().ok()?)))
        .collect()
}
