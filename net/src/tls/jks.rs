//! Java's old keystore format. `keytool` wrote it until Java 8, and many clusters still have such files.
//!
//! ```text
//! magic u32 | version u32 | count u32 | entries | SHA-1 of password, "Mighty Aphrodite" and all of this
//! entry:       1 u32 | alias | time u64 | length u32 | encrypted key | count u32 | certificates
//!              2 u32 | alias | time u64 | certificate
//! certificate: type | length u32 | DER
//! alias, type: length u16 | text
//! ```

use bytes::{Buf, TryGetError};
use ring::digest::{Context, SHA1_FOR_LEGACY_USE_ONLY as SHA1};
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer};
use x509_parser::asn1_rs::{Any, FromDer, OctetString, Sequence};

use super::provider::Identity;
use super::store::StoreError;

const MAGIC: u32 = 0xFEED_FEED;
const HASH_BYTES: usize = 20;

enum Entry {
    Key {
        encrypted: Vec<u8>,
        chain: Vec<CertificateDer<'static>>,
    },
    Trusted(CertificateDer<'static>),
}

pub(super) fn is_jks(bytes: &[u8]) -> bool {
    bytes.starts_with(&MAGIC.to_be_bytes())
}

pub(super) fn identity(bytes: &[u8], password: &str, key_password: &str) -> Result<Identity, StoreError> {
    let mut entries = entries(bytes, Some(password))?.into_iter();
    let first = entries.find_map(|entry| match entry {
        Entry::Key { encrypted, chain } => Some((encrypted, chain)),
        Entry::Trusted(_) => None,
    });
    let (encrypted, chain) = first.ok_or(StoreError::NoKey)?;
    let key = PrivatePkcs8KeyDer::from(decrypt(&encrypted, key_password)?).into();
    Ok(Identity { chain, key })
}

/// Without a password, the file is not checked for damage, as in Java.
pub(super) fn trusted(
    bytes: &[u8],
    password: Option<&str>,
) -> Result<Vec<CertificateDer<'static>>, StoreError> {
    let entries = entries(bytes, password)?.into_iter();
    let trusted = entries.filter_map(|entry| match entry {
        Entry::Trusted(certificate) => Some(certificate),
        Entry::Key { chain, .. } => chain.into_iter().next(),
    });
    Ok(trusted.collect())
}

fn entries(bytes: &[u8], password: Option<&str>) -> Result<Vec<Entry>, StoreError> {
    let (content, hash) = bytes
        .split_last_chunk::<HASH_BYTES>()
        .ok_or(StoreError::Damaged("it is too short"))?;
    if let Some(password) = password
        && sha1(&[&utf16(password), b"Mighty Aphrodite", content]) != *hash
    {
        return Err(StoreError::Damaged("its hash does not match"));
    }
    read(content).map_err(|_| StoreError::Damaged("it ends inside an entry"))
}

fn read(mut content: &[u8]) -> Result<Vec<Entry>, TryGetError> {
    let from = &mut content;
    from.try_get_u32()?;
    let version = from.try_get_u32()?;
    let count = from.try_get_u32()?;
    let mut entries = Vec::new();
    for _ in 0..count {
        let kind = from.try_get_u32()?;
        let alias = from.try_get_u16()?;
        take(from, alias.into())?;
        from.try_get_u64()?;
        entries.push(if kind == 1 {
            let length = from.try_get_u32()?;
            let encrypted = take(from, length as usize)?.to_vec();
            let certificates = from.try_get_u32()?;
            let mut chain = Vec::new();
            for _ in 0..certificates {
                chain.push(certificate(from, version)?);
            }
            Entry::Key { encrypted, chain }
        } else {
            Entry::Trusted(certificate(from, version)?)
        });
    }
    Ok(entries)
}

fn certificate(from: &mut &[u8], version: u32) -> Result<CertificateDer<'static>, TryGetError> {
    if version > 1 {
        let kind = from.try_get_u16()?;
        take(from, kind.into())?;
    }
    let length = from.try_get_u32()?;
    Ok(take(from, length as usize)?.to_vec().into())
}

fn take<'a>(from: &mut &'a [u8], length: usize) -> Result<&'a [u8], TryGetError> {
    let (taken, rest) = from.split_at_checked(length).ok_or(TryGetError {
        requested: length,
        available: from.len(),
    })?;
    *from = rest;
    Ok(taken)
}

/// Sun's own cipher: salt, key XOR a chain of hashes, hash of the key.
fn decrypt(encrypted: &[u8], password: &str) -> Result<Vec<u8>, StoreError> {
    let wrong = || StoreError::KeyPassword;
    let (_, outer) = Sequence::from_der(encrypted).map_err(|_| wrong())?;
    let (rest, _algorithm) = Any::from_der(&outer.content).map_err(|_| wrong())?;
    let (_, protected) = OctetString::from_der(rest).map_err(|_| wrong())?;
    let (salt, rest) = protected
        .as_ref()
        .split_first_chunk::<HASH_BYTES>()
        .ok_or_else(wrong)?;
    let (cipher, hash) = rest.split_last_chunk::<HASH_BYTES>().ok_or_else(wrong)?;
    let password = utf16(password);
    let mut link = *salt;
    let mut key = Vec::with_capacity(cipher.len());
    for part in cipher.chunks(HASH_BYTES) {
        link = sha1(&[&password, &link]);
        key.extend(part.iter().zip(link).map(|(byte, mask)| byte ^ mask));
    }
    if sha1(&[&password, &key]) != *hash {
        return Err(wrong());
    }
    Ok(key)
}

fn sha1(parts: &[&[u8]]) -> [u8; HASH_BYTES] {
    let mut context = Context::new(&SHA1);
    parts.iter().for_each(|part| context.update(part));
    let mut hash = [0; HASH_BYTES];
    hash.copy_from_slice(context.finish().as_ref());
    hash
}

fn utf16(password: &str) -> Vec<u8> {
    password.encode_utf16().flat_map(u16::to_be_bytes).collect()
}
