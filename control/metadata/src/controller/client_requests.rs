//! The requests that clients send to the controller, each with the type of its response.

use types::request_of;

use super::*;
use crate::acl::AclBinding;

/// A row names a request, whose variants in [`Request`] and [`Response`] have the same name, and the response's content.
macro_rules! requests {
    ($($name:ident -> $response:ty;)*) => {
        request_of! {
            $(request: $name => Request::$name(request), Response::$name(content) => content: $response;)*
            request: UnregisterBroker => Request::UnregisterBroker(request), Response::UnregisterBroker => (): ();
            request: types::StopQuestion => Request::CheckStop(request), Response::CheckStop(content) => content: Vec<types::StopCheck>;
            request: BalanceCommand => Request::Balance(request), Response::Balance(content) => content: Vec<Result<(), ApiError>>;
        }
    };
}

requests! {
    CreateTopics -> Vec<NamedResult<CreatedTopic>>;
    AutoCreateTopics -> Vec<NamedResult<CreatedTopic>>;
    DeleteTopics -> Vec<DeletedTopic>;
    CreatePartitions -> Vec<NamedResult<()>>;
    AlterConfigs -> Vec<AlteredResource>;
    IncrementalAlterConfigs -> Vec<AlteredResource>;
    ElectLeaders -> Vec<ElectedPartition>;
    AlterPartitionReassignments -> Vec<ReassignedPartition>;
    UpdateFeatures -> Vec<NamedResult<()>>;
    AlterClientQuotas -> Vec<Result<(), ApiError>>;
    CreateAcls -> Vec<Result<(), ApiError>>;
    DeleteAcls -> Vec<Result<Vec<AclBinding>, ApiError>>;
    AlterUserScramCredentials -> Vec<NamedResult<()>>;
    CreateDelegationToken -> DelegationTokenState;
    RenewDelegationToken -> DelegationTokenState;
    ExpireDelegationToken -> DelegationTokenState;
}
