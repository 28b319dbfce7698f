//! `_schemas` as a mirror: the registry only reads it, and skips ids after its failover.

use config::{MirrorLink, MirrorPhase, MirrorTopic};
use metadata::controller::{mirror_link, mirror_mark};
use registry::{Record, TOPIC};

use super::error::RegistryError;
use super::host::Host;

impl Host {
    pub fn is_mirror(&self) -> bool {
        self.mark().is_some_and(|mark| mark.phase.is_read_only())
    }

    /// Rejects a change of a read-only mirror. Otherwise returns the record that must be committed before it, if there is one.
    pub fn before_change(&self) -> Result<Option<Record>, RegistryError> {
        let failover = self.mark().map(failover_of).transpose()?.flatten();
        Ok(failover.and_then(|failover| self.copy.borrow().state().skip_ids(&failover)))
    }

    /// Remembers the link of the topic, for the time after its deletion.
    pub fn note_link(&self) {
        let image = self.handle.image();
        if image.topic_id(TOPIC).is_some() {
            let mark = mirror_mark(&image, TOPIC).filter(|mark| mark.phase.is_read_only());
            self.last_mark.replace(mark);
        }
    }

    /// A link copies a deleted mirror anew. A registration in between would take the topic's name, and an id of the source.
    pub fn check_not_awaited(&self) -> Result<(), RegistryError> {
        let Some(mark) = self.last_mark.borrow().clone() else {
            return Ok(());
        };
        let selects_topic =
            |link: &MirrorLink| link.selection().is_ok_and(|selection| selection.has_topic(TOPIC));
        match mirror_link(&self.handle.image(), &mark.link) {
            Some(link) if link.id == mark.link_id && !link.is_closed && selects_topic(&link) => {
                Err(RegistryError::MirrorAwaited(link.name))
            }
            _ => Ok(()),
        }
    }

    fn mark(&self) -> Option<MirrorTopic> {
        mirror_mark(&self.handle.image(), TOPIC)
    }
}

/// A name for the failover that has made the topic writable. The log may also have the skips of other clusters.
fn failover_of(mark: MirrorTopic) -> Result<Option<String>, RegistryError> {
    match mark.phase {
        MirrorPhase::Copying => Err(RegistryError::Mirror(mark.link)),
        MirrorPhase::Promoting | MirrorPhase::FailingOver => Err(RegistryError::Promoting(mark.link)),
        MirrorPhase::Promoted {
            leader_epoch,
            is_failover,
        } => Ok(is_failover.then(|| format!("{}/{leader_epoch}", mark.link_id))),
    }
}

#[cfg(test)]
mod tests {
    use node::RegistryUnavailable;
    use types::{LeaderEpoch, ProducerId};
    use uuid::Uuid;

    use super::*;

    fn mark(phase: MirrorPhase) -> MirrorTopic {
        MirrorTopic {
            link: "old".to_owned(),
            link_id: Uuid::from_u128(1),
            source_topic_id: Uuid::nil(),
            phase,
            generation: 0,
            created_ms: 0,
            is_in_rollback: false,
            own_producer_ids_below: ProducerId(0),
        }
    }

    /// Breaks in production: a serializer retries for ever against a mirror, or gives up during a promotion.
    #[test]
    fn only_a_promotion_makes_clients_retry() {
        let refusal = |phase| {
            let error = RegistryUnavailable::from(failover_of(mark(phase)).unwrap_err());
            assert!(error.message.contains("link old"), "{error}");
            error.code.number()
        };
        let phases = [
            MirrorPhase::Copying,
            MirrorPhase::Promoting,
            MirrorPhase::FailingOver,
        ];
        assert_eq!(phases.map(refusal), [42205, 503, 503]);
    }

    /// Breaks in production: a second failover skips no ids, or a planned promotion does.
    #[test]
    fn each_failover_has_its_own_name() {
        let name = |epoch, is_failover| {
            let leader_epoch = LeaderEpoch(epoch);
            failover_of(mark(MirrorPhase::Promoted {
                leader_epoch,
                is_failover,
            }))
            .unwrap()
        };
        assert_eq!(name(1_000, false), None);
        assert!(name(1_000, true).is_some() && name(1_000, true) != name(3_000, true));
    }
}
