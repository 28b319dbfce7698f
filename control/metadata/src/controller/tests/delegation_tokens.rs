//! Delegation tokens, as in Kafka's `DelegationTokenControlManager`.

use types::ErrorCode;

use super::*;
use crate::delegation_token::{TokenDigest, TokenKey};

const ALICE: &str = "User:alice";
const BOB: &str = "User:bob";
const PROPERTIES: &str = "delegation.token.secret.key=k\ndelegation.token.max.lifetime.ms=10000\n\
                          delegation.token.expiry.time.ms=4000\ndelegation.token.expiry.check.interval.ms=1000";

impl Cluster {
    fn with_tokens(properties: &str) -> Cluster {
        let mut cluster = Cluster::new(0, properties);
        let first = cluster.controller.bootstrap(&cluster.image);
        cluster.replay(&first);
        cluster
    }

    /// The token's times are relative to now.
    fn token(&mut self, request: Request) -> Result<DelegationTokenState, ErrorCode> {
        let now = wall_clock(self.now).0;
        match self.call(request).map_err(|error| error.code)? {
            Response::CreateDelegationToken(token)
            | Response::RenewDelegationToken(token)
            | Response::ExpireDelegationToken(token) => Ok(DelegationTokenState {
                issued_ms: token.issued_ms - now,
                expires_ms: token.expires_ms - now,
                max_ms: token.max_ms - now,
                ..token
            }),
            other => panic!("{other:?}"),
        }
    }

    fn create_token(&mut self, lifetime_max_ms: i64) -> Result<DelegationTokenState, ErrorCode> {
        self.token(Request::CreateDelegationToken(CreateDelegationToken {
            owner: ALICE.to_owned(),
            requester: "User:admin".to_owned(),
            renewers: vec![BOB.to_owned()],
            lifetime_max_ms,
            is_from_scram_user: false,
        }))
    }

    fn digest(&self, token_id: &str) -> TokenDigest {
        let key = TokenKey::of(&self.config).expect("a key");
        TokenDigest::of(&key.hmac(token_id))
    }

    /// The time that the token has left.
    fn renew(&mut self, token: TokenDigest, requester: &str, period_ms: i64) -> Result<i64, ErrorCode> {
        let request = RenewDelegationToken {
            requester: requester.to_owned(),
            token,
            period_ms,
        };
        let renewed = self.token(Request::RenewDelegationToken(request))?;
        Ok(renewed.expires_ms)
    }

    fn expire(&mut self, token: TokenDigest, requester: &str, period_ms: i64) -> Result<i64, ErrorCode> {
        let request = ExpireDelegationToken {
            requester: requester.to_owned(),
            token,
            period_ms,
        };
        let expired = self.token(Request::ExpireDelegationToken(request))?;
        Ok(expired.expires_ms)
    }

    fn pass_ms(&mut self, ms: u64) {
        self.now += Duration::from_millis(ms);
    }
}

/// Breaks in production: a dismissed user authenticates for another week, or a new password stops the user's jobs.
#[test]
fn tokens_end_with_the_last_credential_of_their_owner_or_requester() {
    let set = |mechanism| ScramCredentialChange::Set {
        mechanism,
        iterations: 4096,
        salt: vec![1],
        stored_key: vec![2],
        server_key: vec![3],
    };
    let delete = |mechanism| ScramCredentialChange::Delete { mechanism };
    for user in ["alice", "admin", "bob"] {
        let mut cluster = Cluster::with_tokens(PROPERTIES);
        cluster.create_token(-1).unwrap();
        for (changes, is_kept) in [
            (vec![delete(1)], true), // fails
            (vec![set(1), set(2)], true),
            (vec![set(1)], true),
            (vec![delete(1)], true),
            (vec![delete(2), set(1)], true),
            (vec![delete(1)], user == "bob"),
            (vec![set(1)], user == "bob"),
        ] {
            let changes = Vec::from_iter(changes.into_iter().map(|change| (user.to_owned(), change)));
            let request = Request::AlterUserScramCredentials(AlterUserScramCredentials { changes });
            cluster.call(request).unwrap();
            assert_eq!(
                cluster.image.delegation_tokens().len(),
                usize::from(is_kept),
                "{user}"
            );
        }
        let request = Request::CreateDelegationToken(CreateDelegationToken {
            owner: ALICE.to_owned(),
            requester: ALICE.to_owned(),
            renewers: Vec::new(),
            lifetime_max_ms: -1,
            is_from_scram_user: true,
        });
        let refusal = (user != "alice").then_some(ErrorCode::DelegationTokenRequestNotAllowed);
        assert_eq!(cluster.token(request).err(), refusal);
    }
}

/// Breaks in production: one user fills the memory of all brokers, and Kafka cannot read the metadata any more.
#[test]
fn the_names_in_a_token_are_limited() {
    let mut cluster = Cluster::with_tokens(PROPERTIES);
    for (renewers, expected) in [
        (vec!["User:r".to_owned(); 100], None),
        (vec!["User:r".to_owned(); 101], Some(ErrorCode::InvalidRequest)),
        (vec!["r".repeat(16 << 10)], Some(ErrorCode::InvalidRequest)),
    ] {
        let request = Request::CreateDelegationToken(CreateDelegationToken {
            owner: ALICE.to_owned(),
            requester: ALICE.to_owned(),
            renewers,
            lifetime_max_ms: -1,
            is_from_scram_user: false,
        });
        assert_eq!(cluster.token(request).err(), expected);
    }
}

/// Breaks in production: a program loses its token earlier than its framework expects, or keeps it for ever.
#[test]
fn the_life_of_a_token_is_limited() {
    let mut cluster = Cluster::with_tokens(PROPERTIES);
    for (requested_ms, expires_ms, max_ms) in [
        (-1, 4000, 10_000),
        (0, 4000, 10_000),
        (6000, 4000, 6000),
        (3000, 3000, 3000),
        (i64::MAX, 4000, 10_000),
    ] {
        let token = cluster.create_token(requested_ms).unwrap();
        assert_eq!(
            (token.expires_ms, token.max_ms),
            (expires_ms, max_ms),
            "{requested_ms}"
        );
        assert_eq!((token.issued_ms, token.owner.as_str()), (0, ALICE));
    }

    let id = cluster.create_token(-1).unwrap().token_id;
    let token = cluster.digest(&id);
    cluster.pass_ms(1000);
    for (requested_ms, left_ms) in [(-1, 4000), (2000, 2000), (9000, 4000)] {
        assert_eq!(cluster.renew(token, ALICE, requested_ms), Ok(left_ms));
    }
    cluster.pass_ms(3999);
    assert_eq!(cluster.renew(token, BOB, -1), Ok(4000));
    cluster.pass_ms(3000);
    assert_eq!(cluster.renew(token, BOB, -1), Ok(2001), "the maximum");
    cluster.pass_ms(2001);
    assert_eq!(
        cluster.renew(token, BOB, -1),
        Err(ErrorCode::DelegationTokenExpired)
    );
}

/// Breaks in production: anybody who sees a token's id can keep it alive, or end a program's sessions.
#[test]
fn only_owner_and_renewers_change_a_token() {
    let mut cluster = Cluster::with_tokens(PROPERTIES);
    let id = cluster.create_token(-1).unwrap().token_id;
    let token = cluster.digest(&id);
    for stranger in ["User:admin", "User:carol", "alice", ""] {
        let mismatch = Err(ErrorCode::DelegationTokenOwnerMismatch);
        assert_eq!(cluster.renew(token, stranger, -1), mismatch);
        assert_eq!(cluster.expire(token, stranger, -1), mismatch);
    }
    let unknown = TokenDigest::of(id.as_bytes());
    assert_eq!(
        cluster.renew(unknown, ALICE, -1),
        Err(ErrorCode::DelegationTokenNotFound)
    );
    assert_eq!(cluster.expire(token, BOB, 20_000), Ok(10_000), "the maximum");
    assert_eq!(cluster.expire(token, BOB, 500), Ok(500));
    assert_eq!(cluster.expire(token, ALICE, -1), Ok(0));
    assert_eq!(
        cluster.expire(token, ALICE, -1),
        Err(ErrorCode::DelegationTokenNotFound)
    );
    assert!(cluster.image.delegation_tokens().is_empty());

    // A new token after a removed one is found, too.
    let next = cluster.create_token(-1).unwrap().token_id;
    assert_eq!(cluster.renew(cluster.digest(&next), ALICE, -1), Ok(4000));
    assert_eq!(
        cluster.renew(token, ALICE, -1),
        Err(ErrorCode::DelegationTokenNotFound)
    );
}

#[test]
fn tokens_need_a_key_and_a_recent_level_of_the_metadata() {
    let mut cluster = Cluster::with_tokens("");
    assert_eq!(
        cluster.create_token(-1),
        Err(ErrorCode::DelegationTokenAuthDisabled)
    );
    let token = TokenDigest::of(b"");
    assert_eq!(
        cluster.renew(token, ALICE, -1),
        Err(ErrorCode::DelegationTokenAuthDisabled)
    );
    assert_eq!(
        cluster.expire(token, ALICE, -1),
        Err(ErrorCode::DelegationTokenAuthDisabled)
    );

    let mut cluster = Cluster::new(0, PROPERTIES);
    cluster.replay(&[Record::from(FeatureLevelRecord {
        name: METADATA_VERSION_FEATURE.to_owned(),
        feature_level: 13,
        ..FeatureLevelRecord::default()
    })]);
    assert_eq!(cluster.create_token(-1), Err(ErrorCode::UnsupportedVersion));
}

/// Breaks in production: expired tokens fill the memory of every broker.
#[test]
fn expired_tokens_are_removed() {
    let mut cluster = Cluster::with_tokens(PROPERTIES);
    assert_eq!(cluster.liveness.token_check().due(), None, "there are no tokens");
    for lifetime_ms in [500, 1500, 1500, 2500] {
        cluster.create_token(lifetime_ms).unwrap();
    }
    let mut left = Vec::new();
    for _ in 0..6 {
        cluster.pass_ms(500);
        cluster.tick();
        left.push(cluster.image.delegation_tokens().len());
    }
    assert_eq!(left, [4, 3, 3, 1, 1, 0], "each second");
    assert_eq!(cluster.liveness.token_check().due(), None);

    // A new controller looks at once.
    cluster.create_token(1).unwrap();
    cluster.pass_ms(1);
    cluster.liveness.took_over(cluster.now, &cluster.image, None);
    cluster.tick();
    assert!(cluster.image.delegation_tokens().is_empty());
}

/// Breaks in production: one user fills the memory of every broker.
#[test]
fn a_user_cannot_create_tokens_without_end() {
    let mut cluster = Cluster::with_tokens(PROPERTIES);
    cluster.create_token(1).unwrap();
    let token = cluster.image.delegation_tokens().iter().next().cloned().unwrap();
    let tokens = (1..10_000).map(|number| {
        Record::from(DelegationTokenRecord {
            token_id: number.to_string(),
            ..token.clone()
        })
    });
    cluster.replay(&tokens.collect::<Vec<_>>());
    assert_eq!(cluster.create_token(1), Err(ErrorCode::PolicyViolation));
    cluster.pass_ms(1);
    while cluster.tick() > 0 {
        cluster.pass_ms(50);
    }
    assert!(
        cluster.create_token(1).is_ok(),
        "the expired ones were removed early"
    );
}

/// Breaks in production: a restart forgets the tokens, and every program that has one is refused.
#[test]
fn snapshots_have_the_tokens() {
    let mut cluster = Cluster::with_tokens(PROPERTIES);
    let id = cluster.create_token(-1).unwrap().token_id;
    let (again, _) = ClusterImage::empty(CLUSTER)
        .apply(&cluster.image.to_records())
        .unwrap();
    assert_eq!(
        again.delegation_tokens().get(&id),
        cluster.image.delegation_tokens().get(&id)
    );
    assert!(again.delegation_tokens().get(&id).is_some());
}
