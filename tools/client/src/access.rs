//! The ACLs, quotas and SCRAM users of a cluster.

use std::collections::BTreeMap;

use kafka_protocol::messages::describe_acls_response::DescribeAclsResource;
use kafka_protocol::messages::describe_client_quotas_request::ComponentData;
use kafka_protocol::messages::describe_user_scram_credentials_request::UserName;
use kafka_protocol::messages::describe_user_scram_credentials_response::CredentialInfo;
use kafka_protocol::messages::{
    DescribeAclsRequest, DescribeClientQuotasRequest, DescribeUserScramCredentialsRequest,
};
use net::client::Client;
use types::{ErrorCode, LeanCollect, LeanSort, ResourceType};

use crate::portable_acls::all_acls;
use crate::{AskError, Cluster, refused, retry, text};

/// Kafka's codes of a filter for quotas.
const EXACT: i8 = 0;
const DEFAULT: i8 = 1;

#[derive(Debug, Clone, PartialEq)]
pub struct ClientQuota {
    /// Names by Kafka's entity type; `None`: the default entity of the type.
    pub entity: BTreeMap<String, Option<String>>,
    pub key: String,
    pub value: f64,
}

/// Whether this broker enforces ACLs. The client needs no ACL to find that out.
pub async fn has_authorizer(broker: &Client) -> Result<bool, AskError> {
    // The cluster has few ACLs, so the response is small.
    let request = all_acls().with_resource_type_filter(ResourceType::Cluster.code());
    let answer = broker.call(&request).await?;
    match ErrorCode::from_code(answer.error_code) {
        ErrorCode::SecurityDisabled => Ok(false),
        ErrorCode::ClusterAuthorizationFailed => Ok(true),
        _ => refused(
            "access control entries",
            answer.error_code,
            answer.error_message.as_ref(),
        )
        .map(|()| true),
    }
}

impl Cluster {
    /// The ACLs that pass the filter, by resource.
    #[reactor::boxed(?Send)]
    pub async fn acls(&self, filter: &DescribeAclsRequest) -> Result<Vec<DescribeAclsResource>, AskError> {
        retry(self.timeout(), async || {
            let answer = self.ask_any(filter).await?;
            refused(
                "access control entries",
                answer.error_code,
                answer.error_message.as_ref(),
            )?;
            Ok(answer.resources)
        })
        .await
    }

    /// The quotas of one entity, or all if it is empty, by entity and key.
    #[reactor::boxed(?Send)]
    pub async fn quotas(
        &self,
        entity: &BTreeMap<String, Option<String>>,
    ) -> Result<Vec<ClientQuota>, AskError> {
        let components = entity.iter().map(|(kind, name)| {
            ComponentData::default()
                .with_entity_type(text(kind))
                .with_match_type(if name.is_some() { EXACT } else { DEFAULT })
                .with_match(name.as_deref().map(text))
        });
        let request = DescribeClientQuotasRequest::default()
            .with_components(components.collect())
            .with_strict(!entity.is_empty());
        let answer = retry(self.timeout(), async || self.ask_any(&request).await).await?;
        refused("quotas", answer.error_code, answer.error_message.as_ref())?;
        let mut quotas = Vec::new();
        for entry in answer.entries.unwrap_or_default() {
            let parts = entry.entity.into_iter().map(|part| {
                let name = part.entity_name.map(|name| name.to_string());
                (part.entity_type.to_string(), name)
            });
            let entity: BTreeMap<_, _> = parts.lean_collect();
            quotas.extend(entry.values.into_iter().map(|value| ClientQuota {
                entity: entity.clone(),
                key: value.key.to_string(),
                value: value.value,
            }));
        }
        quotas.lean_sort_by(|a, b| (&a.entity, &a.key).cmp(&(&b.entity, &b.key)));
        Ok(quotas)
    }

    /// The name and the mechanisms of one SCRAM user, or of all.
    #[reactor::boxed(?Send)]
    pub async fn scram_users(
        &self,
        user: Option<&str>,
    ) -> Result<Vec<(String, Vec<CredentialInfo>)>, AskError> {
        let users = user.map(|user| vec![UserName::default().with_name(text(user))]);
        let request = DescribeUserScramCredentialsRequest::default().with_users(users);
        retry(self.timeout(), async || {
            let answer = self.ask_any(&request).await?;
            refused("users", answer.error_code, answer.error_message.as_ref())?;
            let results = answer.results.into_iter().map(|result| {
                let name = result.user.to_string();
                refused(
                    format!("user {name}"),
                    result.error_code,
                    result.error_message.as_ref(),
                )?;
                Ok((name, result.credential_infos))
            });
            results.collect()
        })
        .await
    }
}
