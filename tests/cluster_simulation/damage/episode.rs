//! One case of damage: its kind, its replicas, and the state of their brokers.

use std::fmt;

use reactor::sim::Chance;

use crate::plan::Plan;

/// Restricts the episodes, for example `DAMAGE=record-bit,killed,leader`.
const VARIABLE: &str = "DAMAGE";
/// The rarest possible episode is drawn once in some thousand attempts.
const ATTEMPTS_MAX: usize = 200_000;

/// One of the properties of an episode.
trait Choice: Copy + PartialEq + 'static {
    /// Each value with its word in traces and in [`VARIABLE`], and its weight.
    const ALL: &'static [(Self, &'static str, usize)];

    fn word(self) -> &'static str {
        let row = Self::ALL.iter().find(|(value, ..)| *value == self);
        row.expect("every value has a row").1
    }

    fn words() -> impl Iterator<Item = &'static str> {
        Self::ALL.iter().map(|(_, word, _)| *word)
    }

    /// Draws among the values that `wanted` names, or among all if it names none.
    fn draw(chance: &mut Chance, wanted: &[&str]) -> Self {
        let is_restricted = Self::words().any(|word| wanted.contains(&word));
        let rows = Self::ALL.iter();
        let rows = rows.filter(|(_, word, _)| !is_restricted || wanted.contains(word));
        let values = rows.flat_map(|(value, _, weight)| std::iter::repeat_n(*value, *weight));
        chance.pick(&values.collect::<Vec<_>>())
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// The circumstances alone.
    None,
    RecordBit,
    /// A bit of any field of a batch header, except the leader epoch.
    HeaderBit,
    /// No checksum covers the leader epoch of a batch.
    EpochBit,
    ShortSegment,
    RemovedSegment,
    RemovedPartition,
    /// A bit of an index, a producer snapshot or the leader epoch checkpoint.
    DerivedBit,
    RemovedDerived,
    /// A bit of one of the newest frames.
    JournalBit,
    /// An older copy replaces the partition's directory.
    OldPartition,
    /// An older copy replaces the data directory, except the log of a quorum's voter.
    OldDirectory,
}

impl Choice for Kind {
    const ALL: &'static [(Kind, &'static str, usize)] = &[
        (Kind::None, "none", 1),
        (Kind::RecordBit, "record-bit", 3),
        (Kind::HeaderBit, "header-bit", 2),
        (Kind::EpochBit, "epoch-bit", 1),
        (Kind::ShortSegment, "short-segment", 3),
        (Kind::RemovedSegment, "removed-segment", 2),
        (Kind::RemovedPartition, "removed-partition", 1),
        (Kind::DerivedBit, "derived-bit", 1),
        (Kind::RemovedDerived, "removed-derived", 1),
        (Kind::JournalBit, "journal-bit", 3),
        (Kind::OldPartition, "old-partition", 2),
        (Kind::OldDirectory, "old-directory", 2),
    ];
}

/// How a broker ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    Stop,
    Kill,
    PowerCut,
}

/// The state of the brokers at the time of the damage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Circumstance {
    /// The broker runs, and the log is open.
    Open,
    /// The broker runs, and has closed the idle log.
    Idle,
    /// The brokers of the damaged replicas have ended.
    Down(End),
    /// All brokers have ended at once.
    AllDown(End),
}

impl Choice for Circumstance {
    const ALL: &'static [(Circumstance, &'static str, usize)] = &[
        (Circumstance::Open, "open", 3),
        (Circumstance::Idle, "idle", 3),
        (Circumstance::Down(End::Stop), "stopped", 2),
        (Circumstance::Down(End::Kill), "killed", 1),
        (Circumstance::Down(End::PowerCut), "power-cut", 1),
        (Circumstance::AllDown(End::Stop), "all-stopped", 2),
        (Circumstance::AllDown(End::Kill), "all-killed", 2),
        (Circumstance::AllDown(End::PowerCut), "all-power-cut", 2),
    ];
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Victims {
    Leader,
    Follower,
    /// Any two of the three replicas.
    Two,
}

impl Choice for Victims {
    const ALL: &'static [(Victims, &'static str, usize)] = &[
        (Victims::Leader, "leader", 4),
        (Victims::Follower, "follower", 3),
        (Victims::Two, "two-replicas", 1),
    ];
}

/// The brokers that start again after a crash of all.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Return {
    All,
    /// The third one follows much later.
    Two,
}

impl Choice for Return {
    const ALL: &'static [(Return, &'static str, usize)] =
        &[(Return::All, "all-return", 3), (Return::Two, "two-return", 2)];
}

#[derive(Clone, Copy, Debug)]
pub struct Episode {
    pub kind: Kind,
    pub circumstance: Circumstance,
    pub victims: Victims,
    pub returning: Return,
    pub partition: usize,
}

impl Episode {
    /// Draws one of the episodes that [`VARIABLE`] allows. `None` if this plan has no such episode.
    ///
    /// # Panics
    /// If the variable has an unknown word.
    pub fn draw(chance: &mut Chance, plan: &Plan) -> Option<Episode> {
        let text = std::env::var(VARIABLE).unwrap_or_default();
        let wanted: Vec<&str> = text.split(',').filter(|word| !word.is_empty()).collect();
        let known = Kind::words().chain(Circumstance::words());
        let known: Vec<&str> = known.chain(Victims::words()).chain(Return::words()).collect();
        assert!(
            wanted.iter().all(|word| known.contains(word)),
            "{VARIABLE}={text}: expected some of {known:?}"
        );
        let episodes = std::iter::repeat_with(|| Episode {
            kind: Kind::draw(chance, &wanted),
            circumstance: Circumstance::draw(chance, &wanted),
            victims: Victims::draw(chance, &wanted),
            returning: Return::draw(chance, &wanted),
            partition: chance.index(plan.partitions),
        });
        let mut episodes = episodes.take(ATTEMPTS_MAX);
        episodes.find(|episode| episode.is_meaningful() && episode.leaves_a_copy(plan))
    }

    pub fn words(&self) -> [&'static str; 4] {
        [
            self.kind.word(),
            self.circumstance.word(),
            self.victims.word(),
            self.returning.word(),
        ]
    }

    fn is_meaningful(&self) -> bool {
        let fits_the_broker = match (self.kind, self.circumstance) {
            // Only a start reads the journal, and nobody restores files that a broker has open.
            (Kind::JournalBit | Kind::OldDirectory, Circumstance::Open | Circumstance::Idle) => false,
            (Kind::OldPartition, Circumstance::Open) => false,
            _ => true,
        };
        let have_all_crashed = matches!(
            self.circumstance,
            Circumstance::AllDown(End::Kill | End::PowerCut)
        );
        fits_the_broker && (self.returning == Return::All || have_all_crashed)
    }

    /// Whether the cluster is sure to find an intact replica that was in sync.
    fn leaves_a_copy(&self, plan: &Plan) -> bool {
        let damaged = if self.victims == Victims::Two { 2 } else { 1 };
        match (self.circumstance, self.returning) {
            // Brokers that stop leave the ISR one by one. Only the last `min.insync.replicas` have all acknowledged records.
            (Circumstance::AllDown(End::Stop), _) => damaged < plan.min_insync,
            // Two replicas that have lost their ends without a trace cannot know that the third has more.
            (_, Return::Two) => damaged == 1,
            (_, Return::All) => true,
        }
    }
}

impl fmt::Display for Episode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} in partition {}", self.words().join(","), self.partition)
    }
}
