use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, Ed25519KeyPair, KeyPair};
use serde_json::json;
use types::base64;

use super::*;

/// The modulus of a key of OpenSSL, and tokens that OpenSSL signed with it. The exponent is `AQAB`.
const RSA_MODULUS: &str = "wY6gwKOfkTHVnlSdd5R7xTCenqw8tsBeovVqlTWFyw-n31FByiIlb6Sbmd7rZt36Sc3v7ZGqbBOmsQzettnZWioaQUYj2WVH\
    sR3oHKCVeAn9437E9QEDHs4AYzwCYo3q6_guQ7c5ut7qUN1ZTlXmG1sPJdpLM_JV9CE6dG_8eqFxd5olkeVoy6ZmagSw6lqg\
    6oRLVtF4k9towOya3dlMV2zqNmRunJe0g6i8HveFaG5mLe7ajzE6DTFL3D19hbJXUZoUfs99Vcth5eifb4NV-CPcPql5w10t\
    rpqvjS92mr9zr3FZ7Nse6MBuZMTE-7FtRIpxAiAOV_VeQQ-rf95Vww";
const RS256_TOKEN: &str = "eyJhbGciOiAiUlMyNTYiLCAia2lkIjogInIifQ.eyJzdWIiOiAiYWxpY2UifQ.No7pfx3kXka0HEpUUjHE2yA9_v-QfDV7FR\
    2RHeVcK853Yp3jwoGXscqXx64AAepDKJq2Jh9zjpURed6bqlmMzVuD4piqH9AtHMxko--th6Wu-_Bsb6YxtrsvUPRfAZORr-\
    N1QnmaRTHX0mkr-f0sR_KMJfvKX_3lHtCU4TC7VSpUBKhrdVOJ2ezTrEZh_f5jHXaDTbAVEhGd2XEZAN6ppYNKTV09uUj1_U\
    LL2vnuJ0FpsgR1JX8wYry778TG2Lu1bNpm0Fg21V0tpFQvcY5AZVyTNNdO_RSbp5-TmNEdZvv7YZaSDDp8z2xKtkaigKga_g\
    pWqOGgP-FNZgCIrUspHA";
const PS256_TOKEN: &str = "eyJhbGciOiAiUFMyNTYiLCAia2lkIjogInIifQ.eyJzdWIiOiAiYWxpY2UifQ.PgYTFSLnmGxrwqdUKrL8mqiX1Fa_vsz3Eb\
    YO-8S-AYtDDmHJj1TWKc0AAlIZYrNcmwsRf5WHk0r51imHYRU5KAs_TYDGxDpw3T3ZhDY0xqVWp5FA05JfiYFM0ELuLI9_S-\
    rimArRV11H9xH6TfnwXnD3YdktWp-s8UoF9iRu0Ws0xD2Vccil2ThsMTL4exoEUXZz7ZBihYvFX_KFNoTXj_WYiVHtw5CeAU\
    AT4-Hd5ixfbm1HUgtgZdSX8t--cbIHwTliFTthygRaXLrLaDi8senWCs6KnvnUS3z_AHpUALOvd1wB7l2_UUPL2zoIsHNspG\
    Vxlb1dIY8avMfnS4xnlg";

fn token(header: &Value, sign: impl FnOnce(&[u8]) -> Vec<u8>) -> String {
    let message = format!(
        "{}.{}",
        base64::encode_url(header.to_string().as_bytes()),
        base64::encode_url(json!({"sub": "alice"}).to_string().as_bytes())
    );
    let signature = sign(message.as_bytes());
    format!("{message}.{}", base64::encode_url(&signature))
}

struct P256(EcdsaKeyPair);

impl P256 {
    fn new() -> P256 {
        let (algorithm, random) = (&ECDSA_P256_SHA256_FIXED_SIGNING, SystemRandom::new());
        let made = EcdsaKeyPair::generate_pkcs8(algorithm, &random).unwrap();
        P256(EcdsaKeyPair::from_pkcs8(algorithm, made.as_ref(), &random).unwrap())
    }

    fn jwk(&self, id: &str) -> Value {
        let (x, y) = self.0.public_key().as_ref()[1..].split_at(32);
        json!({"kty": "EC", "crv": "P-256", "kid": id, "x": base64::encode_url(x), "y": base64::encode_url(y)})
    }

    fn sign(&self, header: &Value) -> String {
        token(header, |message| {
            self.0
                .sign(&SystemRandom::new(), message)
                .unwrap()
                .as_ref()
                .to_vec()
        })
    }
}

fn keys(jwks: &[Value]) -> VerificationKeys {
    VerificationKeys::parse(json!({ "keys": jwks }).to_string().as_bytes()).unwrap()
}

fn subject(keys: &VerificationKeys, token: &str) -> Result<String, TokenError> {
    let claims = keys.verify(token)?;
    Ok(claims.text("sub")?.unwrap().to_owned())
}

fn accepts(keys: &VerificationKeys, token: &str) -> bool {
    subject(keys, token).is_ok_and(|subject| subject == "alice")
}

#[test]
fn signatures_of_all_kinds_are_verified() {
    let rsa = |modulus: &str| json!({"kty": "RSA", "kid": "r", "use": "sig", "n": modulus, "e": "AQAB"});
    let with_zero = [&[0], &base64::decode_url(RSA_MODULUS).unwrap()[..]].concat();
    for rsa in [rsa(RSA_MODULUS), rsa(&base64::encode_url(&with_zero))] {
        let keys = keys(&[rsa]);
        assert!(accepts(&keys, RS256_TOKEN) && accepts(&keys, PS256_TOKEN));
    }
    let ec = P256::new();
    let made = Ed25519KeyPair::generate_pkcs8(&SystemRandom::new()).unwrap();
    let ed = Ed25519KeyPair::from_pkcs8(made.as_ref()).unwrap();
    let ed_jwk = json!({"kty": "OKP", "crv": "Ed25519", "x": base64::encode_url(ed.public_key().as_ref())});
    let keys = keys(&[ec.jwk("e"), ed_jwk]);
    assert!(accepts(&keys, &ec.sign(&json!({"alg": "ES256", "kid": "e"}))));
    let signed = token(&json!({"alg": "EdDSA"}), |message| {
        ed.sign(message).as_ref().to_vec()
    });
    assert!(accepts(&keys, &signed));
}

/// Breaks in production: somebody writes a token and authenticates as another user.
#[test]
fn forged_tokens_are_refused() {
    let (ours, theirs) = (P256::new(), P256::new());
    let keys = keys(&[ours.jwk("a")]);
    let header = json!({"alg": "ES256", "kid": "a"});
    assert_eq!(subject(&keys, &theirs.sign(&header)), Err(TokenError::Signature));
    let good = ours.sign(&header);
    let (message, signature) = good.rsplit_once('.').unwrap();
    let (head, _) = message.split_once('.').unwrap();
    let changed = format!("{head}.{}.{signature}", base64::encode_url(br#"{"sub":"admin"}"#));
    assert_eq!(subject(&keys, &changed), Err(TokenError::Signature));
    assert_eq!(subject(&keys, &format!("{message}.")), Err(TokenError::Signature));
    assert_eq!(subject(&keys, message), Err(TokenError::Parts));
    assert_eq!(subject(&keys, &format!("{good}.x")), Err(TokenError::Parts));
    // an extension that is not understood
    let critical = json!({"alg": "ES256", "kid": "a", "crit": ["exp"], "exp": 1});
    assert_eq!(subject(&keys, &ours.sign(&critical)), Err(TokenError::Header));

    // the public key, used as the secret of HMAC
    let public = ours.0.public_key().as_ref().to_vec();
    let hmac = |message: &[u8]| {
        let key = ring::hmac::Key::new(ring::hmac::HMAC_SHA256, &public);
        ring::hmac::sign(&key, message).as_ref().to_vec()
    };
    let refused = |algorithm: &str, sign: &dyn Fn(&[u8]) -> Vec<u8>| {
        let forged = token(&json!({"alg": algorithm, "kid": "a"}), sign);
        assert_eq!(
            subject(&keys, &forged),
            Err(TokenError::Algorithm(algorithm.to_owned()))
        );
    };
    refused("HS256", &hmac);
    refused("none", &|_| Vec::new());
}

#[test]
fn the_header_names_the_key() {
    let (old, new) = (P256::new(), P256::new());
    let keys = keys(&[old.jwk("old"), new.jwk("new")]);
    assert!(accepts(&keys, &new.sign(&json!({"alg": "ES256", "kid": "new"}))));
    let unnamed = json!({"alg": "ES256"});
    assert!(accepts(&keys, &old.sign(&unnamed)) && !accepts(&keys, &new.sign(&unnamed)));
    let wrong = new.sign(&json!({"alg": "ES256", "kid": "old"}));
    assert_eq!(subject(&keys, &wrong), Err(TokenError::Signature));
    for header in [
        json!({"alg": "ES256", "kid": "newer"}),
        json!({"alg": "RS256", "kid": "new"}),
    ] {
        let refused = subject(&keys, &new.sign(&header));
        assert!(
            matches!(refused, Err(TokenError::UnknownKey { .. })),
            "{refused:?}"
        );
    }
}

#[test]
fn only_public_keys_for_signatures_are_used() {
    let key = P256::new();
    let with = |name: &str, value: Value| {
        let mut jwk = key.jwk("a");
        jwk[name] = value;
        jwk
    };
    let unusable = [
        json!({"kty": "oct", "kid": "a", "k": "c2VjcmV0"}),
        json!({"kty": "new", "kid": "a"}),
        json!({"kty": "RSA", "kid": "a"}),
        json!("x"),
        with("use", json!("enc")),
        with("key_ops", json!(["sign"])),
        with("crv", json!("P-521")),
    ];
    assert!(keys(&unusable).is_empty());
    let token = key.sign(&json!({"alg": "ES256", "kid": "a"}));
    assert!(accepts(&keys(&[with("key_ops", json!(["verify"]))]), &token));
    assert!(!accepts(&keys(&[with("alg", json!("ECDH-ES"))]), &token));
    for text in ["", "<html>", "[]", "{}", r#"{"keys": 1}"#] {
        assert!(VerificationKeys::parse(text.as_bytes()).is_err(), "{text}");
    }
}

/// Breaks in production: nobody authenticates, because an editor on Windows has saved the keys.
#[test]
fn keys_may_begin_with_a_byte_order_mark() {
    let set = json!({"keys": [{"kty": "RSA", "kid": "r", "n": RSA_MODULUS, "e": "AQAB"}]});
    let keys = VerificationKeys::parse(format!("\u{feff}{set}").as_bytes()).unwrap();
    assert!(accepts(&keys, RS256_TOKEN));
}

/// Breaks in production: nobody authenticates with the tokens of such an issuer.
#[test]
fn numbers_may_have_padding_and_either_alphabet() {
    let ordinary = |number: &str| base64::encode(&base64::decode_url(number).unwrap());
    for modulus in [format!("{RSA_MODULUS}=="), ordinary(RSA_MODULUS)] {
        let keys = keys(&[json!({"kty": "RSA", "kid": "r", "n": modulus, "e": "AQAB"})]);
        assert!(accepts(&keys, RS256_TOKEN), "{modulus}");
    }
    let ec = P256::new();
    let mut jwk = ec.jwk("e");
    for name in ["x", "y"] {
        jwk[name] = ordinary(jwk[name].as_str().unwrap()).into();
    }
    assert!(accepts(
        &keys(&[jwk]),
        &ec.sign(&json!({"alg": "ES256", "kid": "e"}))
    ));
}
