//! The facts that a check lacks. With any of them, it cannot pass.

use config::{Check, Finding};

use super::facts::Facts;
use crate::{AskError, Fact, Unanswered};

pub(super) fn of(check: Check, facts: &Facts) -> Vec<Finding> {
    let seen = &facts.seen;
    let mut found: Vec<Finding> = Vec::new();
    let mut errors: Vec<(&AskError, String)> = Vec::new();
    // Each broker has settings of its own, and only a broker's setup shows that the client sees all topics.
    if !matches!(check, Check::Quorum | Check::Quotas) {
        for broker in facts.staying_brokers() {
            let subject = format!("broker {}", broker.id);
            match facts.setups.get(&broker.id) {
                Some(Ok(_)) => {}
                Some(Err(error)) => found.extend(of_error(check, error, &subject)),
                None => found.extend(no_answer(check).of_any([subject])),
            }
        }
    }
    let reads_configs = matches!(check, Check::Health | Check::Zones | Check::Guarantees);
    if reads_configs {
        match &facts.guarantees {
            Ok(topics) => errors.extend(topics.iter().filter_map(|(topic, guarantees)| {
                Some((guarantees.as_ref().err()?, format!("topic {topic}")))
            })),
            Err(error) => errors.push((error, "the configs of the topics".to_owned())),
        }
    }
    if (reads_configs || matches!(check, Check::Replicas | Check::Backup))
        && facts.known_setups().any(|(_, setup)| setup.has_hidden_topics)
    {
        found.extend(not_permitted(check).of_any(["some topics".to_owned()]));
    }
    let own = match check {
        Check::Settings => facts.settings.as_ref().err().zip(Some("the settings")),
        Check::Authorization => facts.open_acls.as_ref().err().zip(Some("the ACLs")),
        Check::Restarts => facts.stops.as_ref().err().zip(Some("the cost of stops")),
        Check::Quotas => facts.quotas.as_ref().err().zip(Some("the quotas")),
        _ => None,
    };
    errors.extend(own.map(|(error, subject)| (error, subject.to_owned())));
    found.extend(
        errors
            .iter()
            .filter_map(|(error, subject)| of_error(check, error, subject)),
    );

    let lacks_voters = seen.voters.is_empty() && matches!(seen.store.as_deref(), Some("quorum") | None);
    let mut unanswered: Vec<String> = match check {
        Check::Quorum | Check::Zones if lacks_voters => vec!["the voters".to_owned()],
        Check::Machines => {
            let unread = facts.known_setups().flat_map(|(id, setup)| {
                let files = setup
                    .open_files_max
                    .is_none()
                    .then_some("the limit of open files");
                let kernel = setup
                    .has_unsafe_kernel
                    .is_none()
                    .then_some("the kernel's version");
                files
                    .into_iter()
                    .chain(kernel)
                    .map(move |fact| format!("{fact} of broker {id}"))
            });
            unread.collect()
        }
        Check::Disks => {
            let directories = seen
                .directories
                .iter()
                .filter(|dir| dir.is_online && dir.space.is_none());
            directories
                .map(|dir| format!("the size of {} on broker {}", dir.path, dir.broker))
                .collect()
        }
        _ => Vec::new(),
    };
    for Unanswered { broker, fact, .. } in &seen.unanswered {
        // A broker without a setup is named above, with the cause.
        let has_setup = matches!(facts.setups.get(broker), Some(Ok(_)));
        if needed_by(*fact) == Some(check) && (check == Check::Quorum || has_setup) {
            unanswered.push(format!("{} on broker {broker}", fact.name()));
        }
    }
    found.extend(match seen.lacks_permission {
        true => not_permitted(check).of_any(unanswered),
        false => no_answer(check).of_any(unanswered),
    });
    found
}

/// The check that judges a fact. `None`: the checks ask for it themselves.
fn needed_by(fact: Fact) -> Option<Check> {
    match fact {
        Fact::Bucket => Some(Check::Backup),
        Fact::VoterAddresses => Some(Check::Quorum),
        Fact::Damage
        | Fact::Stalls
        | Fact::Clock
        | Fact::Panics
        | Fact::Impairments
        | Fact::Mirrors
        | Fact::Balancer => Some(Check::Health),
        Fact::HiddenTopics | Fact::Settings => None,
    }
}

fn of_error(check: Check, error: &AskError, subject: &str) -> Option<Finding> {
    match error {
        AskError::NotShown(_) => {
            let finding = check.finding(
                "not_shown",
                "not checked, because a broker is not ringlog, or of another version",
                "finish the upgrade, and use the command of that version",
            );
            finding.of_any([subject.to_owned()])
        }
        _ if error.is_forbidden() => not_permitted(check).of_any([subject.to_owned()]),
        _ => no_answer(check).of_any([format!("{subject} ({error})")]),
    }
}

fn not_permitted(check: Check) -> Finding {
    check.finding(
        "not_permitted",
        "not checked, because this user lacks ACLs",
        "allow DESCRIBE and DESCRIBE_CONFIGS on the cluster and on all topics",
    )
}

fn no_answer(check: Check) -> Finding {
    check.finding(
        "no_answer",
        "not checked, because a broker is down or has not answered",
        "start all brokers, see `ringlog cluster health`, and check again",
    )
}
