//! The balancer's times. Most are multiples of the window, so that one setting makes it slower or quicker.

use std::time::Duration;

use config::BalanceSettings;

/// A removed replica keeps its space for `file.delete.delay.ms`, a minute by default. The rest is for the deletion itself.
pub(super) const DELETION: Duration = Duration::from_secs(75);
/// A command starts its reassignments right after it has noted their throttles.
pub(super) const THROTTLES_IDLE: Duration = Duration::from_secs(10);
/// While moves run, their progress and their targets' disks are checked more often.
const BUSY_INTERVAL_MAX: Duration = Duration::from_secs(5);

#[derive(Clone, Copy)]
pub(super) struct Timing {
    pub window: Duration,
}

impl Timing {
    pub fn of(settings: &BalanceSettings) -> Timing {
        let window = settings.window.max(Duration::from_secs(1));
        Timing { window }
    }

    pub fn report_interval(self) -> Duration {
        (self.window / 20).clamp(Duration::from_millis(500), Duration::from_secs(30))
    }

    pub fn busy_interval(self) -> Duration {
        self.report_interval().min(BUSY_INTERVAL_MAX)
    }

    /// Two reports may be lost, and one may be slow on a busy machine.
    pub fn report_age_max(self) -> Duration {
        (self.report_interval() * 3).max(Duration::from_secs(10))
    }

    /// Between two plans for a cluster in which nothing happens. Five plans in a window show whether an imbalance lasts.
    pub fn idle_interval(self) -> Duration {
        self.window / 5
    }

    pub fn cooldown(self) -> Duration {
        self.window.saturating_mul(36)
    }

    /// Longer than a restart, which a move survives.
    pub fn target_down_max(self) -> Duration {
        (self.window / 2).max(Duration::from_secs(5))
    }

    pub fn stall_max(self) -> Duration {
        self.window.max(Duration::from_secs(30))
    }

    /// An empty decommissioned broker is forgotten after it was down for this long.
    pub fn unregister_delay(self) -> Duration {
        (self.window / 10).max(Duration::from_secs(1))
    }
}
