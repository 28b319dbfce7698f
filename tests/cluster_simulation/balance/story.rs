//! The cluster and the episodes of a seed. Any eight consecutive seeds have all episodes.

use std::time::Duration;

use config::BalanceMode;
use reactor::sim::Chance;

use super::settings::{PARTITIONS, PROPERTIES};
use super::stage::{Outcome, Stage};
use crate::nemesis::Kind;
use crate::plan::Plan;

/// Gives all seeds this one episode, for example `BALANCE=full-disk`.
const VARIABLE: &str = "BALANCE";
const BROKERS_MAX: usize = 7;

/// The name and the function of an episode. An episode begins and ends with a healthy cluster at the fast
/// rate.
pub type Episode = (&'static str, fn(&mut Stage<'_>) -> Outcome);

#[derive(Clone, Copy)]
pub struct Story {
    pub episodes: &'static [Episode],
    pub mode: BalanceMode,
    /// The modes in which the episodes work.
    modes: &'static [BalanceMode],
    /// The brokers that run at first. The episodes need at least so many.
    members: usize,
    /// One more broker joins in an episode.
    has_spare: bool,
    racks: usize,
    /// The episodes need racks.
    needs_racks: bool,
    /// Number of log directories. The episodes need at least this many.
    log_dirs: usize,
    /// Whether brokers may differ in their number of shards. If not, their shares of the load are equal.
    are_shards_mixed: bool,
}

const ANY_MODE: &[BalanceMode] = &[BalanceMode::Off, BalanceMode::Heal, BalanceMode::On];
const HEALING: &[BalanceMode] = &[BalanceMode::Heal, BalanceMode::On];

const PLAIN: Story = Story {
    episodes: &[],
    mode: BalanceMode::Off,
    modes: ANY_MODE,
    members: 4,
    has_spare: false,
    racks: 0,
    needs_racks: false,
    log_dirs: 1,
    are_shards_mixed: true,
};

/// The first seeds have exactly these clusters. The order of episodes matters: some leave an empty broker or new topics.
pub const STORIES: [Story; 8] = [
    Story {
        episodes: &[
            ("rolling-restart", |stage| stage.restart_in_turn()),
            ("join", |stage| stage.join()),
            ("deleted-topic", |stage| stage.delete_moving_topic()),
        ],
        mode: BalanceMode::On,
        modes: &[BalanceMode::On],
        has_spare: true,
        are_shards_mixed: false,
        ..PLAIN
    },
    Story {
        episodes: &[
            ("third-away", |stage| stage.lose_a_third()),
            ("death", |stage| stage.lose_one_broker()),
            ("early-return", |stage| stage.return_during_healing()),
        ],
        mode: BalanceMode::On,
        modes: HEALING,
        members: 5,
        ..PLAIN
    },
    Story {
        episodes: &[
            ("rack-away", |stage| stage.lose_a_rack()),
            ("slow-network", |stage| stage.slow_down_racks()),
            ("two-deaths", |stage| stage.lose_two_brokers()),
        ],
        mode: BalanceMode::Heal,
        modes: HEALING,
        members: 7,
        racks: 3,
        needs_racks: true,
        are_shards_mixed: false,
        ..PLAIN
    },
    Story {
        episodes: &[
            ("off", |stage| stage.stay_off()),
            ("throttles", |stage| stage.leave_throttles()),
        ],
        modes: &[BalanceMode::Off],
        has_spare: true,
        racks: 2,
        ..PLAIN
    },
    Story {
        episodes: &[
            ("directory", |stage| stage.decommission_directory()),
            ("failed-directory", |stage| stage.fail_directory()),
            ("target-dies", |stage| stage.lose_target()),
        ],
        mode: BalanceMode::Heal,
        modes: HEALING,
        members: 5,
        log_dirs: 2,
        ..PLAIN
    },
    Story {
        episodes: &[
            ("cancel", |stage| stage.cancel_halfway()),
            ("full-disk", |stage| stage.fill_target()),
            ("dead-decommission", |stage| stage.decommission_dead_broker()),
        ],
        members: 5,
        ..PLAIN
    },
    Story {
        episodes: &[
            ("decommission", |stage| stage.decommission_live_broker()),
            ("damage", |stage| stage.damage_moving_partition()),
        ],
        mode: BalanceMode::On,
        racks: 2,
        log_dirs: 2,
        ..PLAIN
    },
    Story {
        episodes: &[
            ("operator", |stage| stage.overrule_move()),
            ("phases", |stage| stage.kill_controller_in_each_phase()),
            ("faults", |stage| stage.decommission_under_faults()),
        ],
        mode: BalanceMode::Heal,
        members: 6,
        racks: 3,
        are_shards_mixed: false,
        ..PLAIN
    },
];

impl Story {
    /// # Panics
    /// If the variable has an unknown word.
    pub fn of(seed: u64) -> Story {
        let story = match std::env::var(VARIABLE) {
            Ok(name) => Story::only(&name),
            Err(_) => STORIES[seed as usize % STORIES.len()],
        };
        match seed < STORIES.len() as u64 {
            true => story,
            false => story.varied(&mut Chance::new(seed ^ 0x0073_746f_7279)),
        }
    }

    fn only(name: &str) -> Story {
        let found = STORIES.into_iter().find_map(|story| {
            let at = story.episodes.iter().position(|episode| episode.0 == name)?;
            let episodes = &story.episodes[at..=at];
            Some(Story { episodes, ..story })
        });
        found.unwrap_or_else(|| {
            let episodes = STORIES.into_iter().flat_map(|story| story.episodes);
            let names = Vec::from_iter(episodes.map(|episode| episode.0));
            panic!("{VARIABLE}={name}: expected one of {names:?}")
        })
    }

    fn varied(self, chance: &mut Chance) -> Story {
        let members = (self.members + chance.index(3)).min(BROKERS_MAX - usize::from(self.has_spare));
        // Each rack has two brokers, so that it survives the death of one.
        let racks = chance.pick(&[2, 3]).min(members / 2);
        Story {
            mode: chance.pick(self.modes),
            members,
            racks: if self.needs_racks || chance.coin() {
                racks
            } else {
                0
            },
            log_dirs: self.log_dirs.max(chance.pick(&[1, 2])),
            are_shards_mixed: !self.has("rolling-restart") && !self.has("join") && chance.coin(),
            ..self
        }
    }

    fn has(&self, name: &str) -> bool {
        self.episodes.iter().any(|episode| episode.0 == name)
    }

    pub fn plan(&self) -> Plan {
        let spare_brokers = usize::from(self.has_spare);
        Plan {
            spare_brokers,
            racks: self.racks,
            log_dirs: self.log_dirs,
            are_shards_mixed: self.are_shards_mixed,
            are_shards_changing: self.are_shards_mixed,
            // Each waits for one partition while that lacks in-sync replicas.
            producers: 2,
            producer_pause: Duration::from_millis(600),
            fault_every: Duration::from_millis(1_000),
            kinds: vec![
                Kind::Kill,
                Kind::KillAtOperation,
                Kind::PowerCut,
                Kind::CleanStop,
                Kind::Pause,
                Kind::Partition,
                Kind::Resets,
                Kind::LeasesRevoked,
            ],
            properties: &PROPERTIES[usize::from(!self.has("damage"))..],
            ..Plan::quiet(self.members + spare_brokers, PARTITIONS)
        }
    }
}
