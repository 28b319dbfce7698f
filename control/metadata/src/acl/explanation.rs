//! Why the authorizer allows or denies an operation. It asks the index that the broker asks, so no rule exists twice.

use types::{AclOperation, ResourceType};
use uuid::Uuid;

use super::{AclBinding, AclEntries, Authorizer, Client, Verdict};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Explanation {
    pub is_allowed: bool,
    /// `None`: the client is a super user, and no entry counts.
    pub verdict: Option<Verdict>,
    /// The entries that deny the operation, or else those that allow it. Each one would be enough.
    pub deciding: Vec<AclBinding>,
    /// Entries that would apply if the client had another address.
    pub of_other_hosts: Vec<AclBinding>,
}

impl Authorizer {
    /// `bindings` must include all entries that apply to the resource, whoever they are for.
    pub fn explain(
        &self,
        bindings: &[AclBinding],
        client: Client<'_>,
        operation: AclOperation,
        resource: (ResourceType, &str),
    ) -> Explanation {
        let entries = indexed(bindings.iter().cloned());
        let is_super_user = self.is_super_user(client.principal);
        let verdict = (!is_super_user).then(|| entries.judge(client, operation, resource));
        let alone = |binding: AclBinding| {
            let verdict = indexed([binding]).judge(client, operation, resource);
            matches!(verdict, Verdict::Allowed | Verdict::Denied).then_some(verdict)
        };
        let (mut deciding, mut of_other_hosts) = (Vec::new(), Vec::new());
        for binding in bindings.iter().filter(|_| !is_super_user) {
            let from_anywhere = || AclBinding {
                host: "*".to_owned(),
                ..binding.clone()
            };
            match alone(binding.clone()) {
                Some(own) if Some(own) == verdict => deciding.push(binding.clone()),
                None if alone(from_anywhere()).is_some() => of_other_hosts.push(binding.clone()),
                Some(_) | None => {}
            }
        }
        Explanation {
            is_allowed: self.allows(&entries, client, operation, resource),
            verdict,
            deciding,
            of_other_hosts,
        }
    }
}

fn indexed(bindings: impl IntoIterator<Item = AclBinding>) -> AclEntries {
    let mut entries = AclEntries::default();
    for (id, binding) in (0..).zip(bindings) {
        entries.insert(&binding.into_record(Uuid::from_u128(id)));
    }
    entries
}
