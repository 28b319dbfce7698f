//! Private keys under a password (PKCS #8).

use cbc::cipher::block_padding::Pkcs7;
use cbc::cipher::{BlockModeDecrypt, KeyIvInit};
use des::TdesEde3;
use pkcs8::der::Decode;
use pkcs8::der::asn1::{AnyRef, OctetString};
use pkcs8::{AlgorithmIdentifierRef, EncryptedPrivateKeyInfoRef, PrivateKeyInfoRef};
use pkcs12::PKCS_12_PBE_WITH_SHAAND3_KEY_TRIPLE_DES_CBC as PBE_SHA1_3DES;
use pkcs12::kdf::{Pkcs12KeyType, derive_key_utf8};
use pkcs12::pbe_params::Pkcs12PbeParams;
use rustls::pki_types::PrivateKeyDer;
use sha1::Sha1;

use super::store::StoreError;

/// Tools use some thousands. A damaged number must not hold up the start for hours.
const ITERATIONS_MAX: i32 = 10_000_000;

/// Opens a key under PBES2, OpenSSL's default, or under PBE-SHA1-3DES, which Kafka can open with every version of Java.
pub(super) fn decrypt(der: &[u8], password: &str) -> Result<PrivateKeyDer<'static>, StoreError> {
    let (scheme, encrypted) = parts(der).map_err(|_| StoreError::Pem("its encrypted key is damaged"))?;
    let key = if scheme.oid == PBE_SHA1_3DES {
        let parameters = scheme
            .parameters
            .and_then(|any| any.decode_as::<Pkcs12PbeParams>().ok());
        let parameters =
            parameters.filter(|parameters| (1..=ITERATIONS_MAX).contains(&parameters.iterations));
        triple_des(
            &parameters.ok_or(StoreError::KeyCipher)?,
            encrypted.as_bytes(),
            password,
        )
    } else {
        let info = EncryptedPrivateKeyInfoRef::try_from(der).map_err(|_| StoreError::KeyCipher)?;
        if info.encryption_algorithm.pbes2().is_none() {
            return Err(StoreError::KeyCipher);
        }
        info.decrypt(password).ok().map(|key| key.as_bytes().to_vec())
    };
    // One wrong password in 256 leaves a valid padding.
    let key = key.filter(|key| PrivateKeyInfoRef::try_from(key.as_slice()).is_ok());
    Ok(PrivateKeyDer::Pkcs8(key.ok_or(StoreError::KeyPassword)?.into()))
}

/// The scheme of the encryption, and the encrypted key.
fn parts(der: &[u8]) -> pkcs8::der::Result<(AlgorithmIdentifierRef<'_>, OctetString)> {
    AnyRef::from_der(der)?.sequence(|reader| {
        Ok((
            AlgorithmIdentifierRef::decode(reader)?,
            OctetString::decode(reader)?,
        ))
    })
}

/// RFC 7292, appendix C.
fn triple_des(parameters: &Pkcs12PbeParams, encrypted: &[u8], password: &str) -> Option<Vec<u8>> {
    let (salt, iterations) = (parameters.salt.as_bytes(), parameters.iterations);
    let derive = |kind, bytes| derive_key_utf8::<Sha1>(password, salt, kind, iterations, bytes).ok();
    let (key, iv) = (
        derive(Pkcs12KeyType::EncryptionKey, 24)?,
        derive(Pkcs12KeyType::Iv, 8)?,
    );
    let cipher = cbc::Decryptor::<TdesEde3>::new_from_slices(&key, &iv).ok()?;
    cipher.decrypt_padded_vec::<Pkcs7>(encrypted).ok()
}
