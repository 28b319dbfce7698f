//! Requests about authentication, authorization and quotas.

use super::row::apis;

apis! {
    17, 0..=1: library SaslHandshakeRequest { Mechanism: String }
        => library SaslHandshakeResponse, unthrottled;
    29, 1..=3, flexible 2: library DescribeAclsRequest {
        ResourceTypeFilter: I8,
        ResourceNameFilter: String [null],
        PatternTypeFilter: I8,
        PrincipalFilter: String [null],
        HostFilter: String [null],
        Operation: I8,
        PermissionType: I8,
    } => library DescribeAclsResponse;
    30, 1..=3, flexible 2: library CreateAclsRequest {
        Creations: [{
            ResourceType: I8,
            ResourceName: String,
            ResourcePatternType: I8,
            Principal: String,
            Host: String,
            Operation: I8,
            PermissionType: I8,
        }],
    } => library CreateAclsResponse;
    31, 1..=3, flexible 2: library DeleteAclsRequest {
        Filters: [{
            ResourceTypeFilter: I8,
            ResourceNameFilter: String [null],
            PatternTypeFilter: I8,
            PrincipalFilter: String [null],
            HostFilter: String [null],
            Operation: I8,
            PermissionType: I8,
        }],
    } => library DeleteAclsResponse;
    36, 0..=2, flexible 2: library SaslAuthenticateRequest { AuthBytes: Bytes }
        => library SaslAuthenticateResponse, unthrottled;
    38, 1..=3, flexible 2: library CreateDelegationTokenRequest {
        OwnerPrincipalType: String [since 3, null],
        OwnerPrincipalName: String [since 3, null],
        Renewers: [{ PrincipalType: String, PrincipalName: String }],
        MaxLifetimeMs: I64,
    } => library CreateDelegationTokenResponse;
    39, 1..=2, flexible 2: library RenewDelegationTokenRequest { Hmac: Bytes, RenewPeriodMs: I64 }
        => library RenewDelegationTokenResponse;
    40, 1..=2, flexible 2: library ExpireDelegationTokenRequest { Hmac: Bytes, ExpiryTimePeriodMs: I64 }
        => library ExpireDelegationTokenResponse;
    41, 1..=3, flexible 2: library DescribeDelegationTokenRequest {
        Owners: [{ PrincipalType: String, PrincipalName: String }] [null],
    } => library DescribeDelegationTokenResponse;
    48, 0..=1, flexible 1: library DescribeClientQuotasRequest {
        Components: [{ EntityType: String, MatchType: I8, Match: String [null] }],
        Strict: I8,
    } => library DescribeClientQuotasResponse;
    49, 0..=1, flexible 1: library AlterClientQuotasRequest {
        Entries: [{
            Entity: [{ EntityType: String, EntityName: String [null] }],
            Ops: [{ Key: String, Value: I64, Remove: I8 }],
        }],
        ValidateOnly: I8,
    } => library AlterClientQuotasResponse;
    50, 0..=0, flexible 0: library DescribeUserScramCredentialsRequest { Users: [{ Name: String }] [null] }
        => library DescribeUserScramCredentialsResponse;
    51, 0..=0, flexible 0: library AlterUserScramCredentialsRequest {
        Deletions: [{ Name: String, Mechanism: I8 }],
        Upsertions: [{ Name: String, Mechanism: I8, Iterations: I32, Salt: Bytes, SaltedPassword: Bytes }],
    } => library AlterUserScramCredentialsResponse;
}
