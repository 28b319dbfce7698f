//! How a certificate or a Kerberos principal becomes a user's name: the first line has rules, the second one a name. The
//! rest is a certificate. Rules are parsed or refused, and applied without a panic.

use net::sasl::PrincipalToLocal;
use net::tls::{CertificateDer, PrincipalRules, subject};

/// A rule may repeat a name, and then replace each of its characters. Longer lines could rightly ask for more memory than a
/// run allows.
const LINE_BYTES_MAX: usize = 400;

pub fn run(bytes: &[u8]) {
    let mut parts = bytes.splitn(3, |byte| *byte == b'\n');
    let mut text = || std::str::from_utf8(parts.next()?).ok();
    if let (Some(rules), Some(name)) = (text(), text())
        && rules.len().max(name.len()) <= LINE_BYTES_MAX
    {
        if let Ok(rules) = PrincipalRules::parse(rules) {
            let _name = rules.apply(name);
        }
        if let Ok(rules) = PrincipalToLocal::parse(&[rules.to_owned()], "EXAMPLE.COM".to_owned()) {
            let _name = rules.apply(name);
        }
    }
    if let Some(certificate) = parts.next() {
        let _name = subject(&CertificateDer::from(certificate));
    }
}
