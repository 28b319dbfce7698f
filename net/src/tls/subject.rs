//! The fields that the broker reads from a certificate: its subject and its expiry.

use std::fmt::Write;

use rustls::pki_types::CertificateDer;
use x509_parser::asn1_rs::{Any, Tag, ToDer};
use x509_parser::prelude::{FromDer, X509Certificate};
use x509_parser::x509::X509Name;

use super::store::StoreError;

/// The owner's name, as Java prints it (RFC 2253). Operators copy it into `super.users` and ACLs, so it has one
/// spelling.
pub fn subject(certificate: &CertificateDer<'_>) -> Result<String, StoreError> {
    Ok(java_name(parse(certificate)?.subject()))
}

/// The end of its validity, in milliseconds since 1970.
pub fn expires_ms(certificate: &CertificateDer<'_>) -> Result<i64, StoreError> {
    Ok(parse(certificate)?.validity().not_after.timestamp() * 1000)
}

pub(super) fn parse<'a>(certificate: &'a CertificateDer<'_>) -> Result<X509Certificate<'a>, StoreError> {
    match X509Certificate::from_der(certificate) {
        Ok((_, certificate)) => Ok(certificate),
        Err(error) => Err(StoreError::Certificate(error.to_string())),
    }
}

/// The attributes that Java prints by name. It prints all others as numbers.
const NAMES: [(&str, &str); 9] = [
    ("2.5.4.3", "CN"),
    ("2.5.4.6", "C"),
    ("2.5.4.7", "L"),
    ("2.5.4.8", "ST"),
    ("2.5.4.10", "O"),
    ("2.5.4.11", "OU"),
    ("2.5.4.9", "STREET"),
    ("0.9.2342.19200300.100.1.25", "DC"),
    ("0.9.2342.19200300.100.1.1", "UID"),
];

/// The most specific part is first, so in the reverse order of the encoding.
fn java_name(name: &X509Name<'_>) -> String {
    let mut parts: Vec<String> = Vec::new();
    for relative in name.iter_rdn() {
        let attributes = relative.iter().map(|attribute| {
            let oid = attribute.attr_type().to_id_string();
            let known = NAMES.iter().find(|(number, _)| *number == oid);
            match known.zip(text(attribute.attr_value())) {
                Some(((_, name), text)) => format!("{name}={}", escaped(&text)),
                None => format!(
                    "{}=#{}",
                    known.map_or(oid.as_str(), |(_, name)| name),
                    hex(attribute.attr_value())
                ),
            }
        });
        parts.push(attributes.collect::<Vec<_>>().join("+"));
    }
    parts.reverse();
    parts.join(",")
}

/// Decodes each type of string as Java 25 does.
fn text(value: &Any<'_>) -> Option<String> {
    match value.tag() {
        Tag::Utf8String => Some(String::from_utf8_lossy(value.data).into_owned()),
        Tag::PrintableString | Tag::T61String | Tag::Ia5String | Tag::GeneralString => {
            Some(value.data.iter().copied().map(char::from).collect())
        }
        Tag::BmpString => {
            let units = value.data.chunks(2);
            let units = units.map(|pair| pair.try_into().map_or(0xfffd, u16::from_be_bytes));
            Some(String::from_utf16_lossy(&Vec::from_iter(units)))
        }
        _ => None,
    }
}

fn escaped(text: &str) -> String {
    let lead = text.len() - text.trim_start_matches([' ', '\r']).len();
    let trail = text.trim_end_matches([' ', '\r']).len();
    let mut escaped = String::with_capacity(text.len());
    for (at, char) in text.char_indices() {
        if char == '\0' {
            escaped.push_str("\\00");
            continue;
        }
        if at < lead || at >= trail || ",=+<>#;\"\\".contains(char) {
            escaped.push('\\');
        }
        escaped.push(char);
    }
    escaped
}

fn hex(value: &Any<'_>) -> String {
    // it was parsed from such bytes, so it has them
    let der = value.to_der_vec().unwrap_or_default();
    der.iter().fold(String::new(), |mut hex, byte| {
        let _always_fits = write!(hex, "{byte:02x}");
        hex
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn printed(der: &str) -> String {
        let byte = |at| u8::from_str_radix(&der[at..at + 2], 16).expect("hex");
        let der: Vec<u8> = (0..der.len()).step_by(2).map(byte).collect();
        java_name(&X509Name::from_der(&der).expect("a name").1)
    }

    /// Breaks in production: an ACL or a super user that was copied from Kafka does not match.
    #[test]
    fn names_are_printed_as_java_prints_them() {
        // printed by `X500Principal.getName` of OpenJDK 25
        for (der, name) in [
            (
                "305c310b3009060355040613024445310b3009060355040813024245310f300d060355040713064265726c696e3111300f060355\
                 040a130841636d6520496e63310c300a060355040b1303456e67310e300c06035504031305616c696365",
                "CN=alice,OU=Eng,O=Acme Inc,L=Berlin,ST=BE,C=DE",
            ),
            ("30143112301006035504031309446f652c204a6f686e", "CN=Doe\\, John"),
            ("3010310e300c06035504030c056c65616423", "CN=lead\\#"),
            ("30123110300e06035504030c074ac3bc7267656e", "CN=J\u{fc}rgen"),
            ("30163114300806035504031301613008060355040b130162", "CN=a+OU=b"),
            (
                "30163114301206092a864886f70d01090116056140622e63",
                "1.2.840.113549.1.9.1=#16056140622e63",
            ),
            (
                "3018310a3008060355040c130174310a30080603550405130137",
                "2.5.4.5=#130137,2.5.4.12=#130174",
            ),
            (
                "301a3118301606035504030c0f613d623c633e643b6522665c672b68",
                "CN=a\\=b\\<c\\>d\\;e\\\"f\\\\g\\+h",
            ),
            ("3010310e300c060355040313052061206220", "CN=\\ a b\\ "),
            (
                "30323111300f060a0992268993f22c64010113017a3111300f060a0992268993f22c640119160179310a30080603550409130178",
                "STREET=x,DC=y,UID=z",
            ),
            ("300b3109300706035504031300", "CN="),
            ("300f310d300b06035504031e0400610062", "CN=ab"),
            ("300d310b300906035504031402e462", "CN=\u{e4}b"),
        ] {
            assert_eq!(printed(&der.replace(' ', "")), name);
        }
    }
}
