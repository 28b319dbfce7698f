//! Faults between a broker and the simulated store.

use std::time::Duration;

use reactor::Chance;

/// Probabilities are in parts per million requests. The default is a store that answers at once.
#[derive(Clone, Copy, Debug, Default)]
pub struct Faults {
    /// Longest time of each way.
    pub delay_max: Duration,
    /// The store answers 503, and does nothing.
    pub refused_ppm: u32,
    /// The request never arrives.
    pub lost_request_ppm: u32,
    /// The request takes effect, and its caller gets an error.
    pub lost_answer_ppm: u32,
    /// The request takes effect twice, and its caller gets the second answer.
    pub repeated_ppm: u32,
    /// The caller gets an error, and the request takes effect afterwards.
    pub late_ppm: u32,
    /// Longest time that a late request takes.
    pub late_max: Duration,
}

/// The simulated outcome of one request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RequestDelivery {
    Answered,
    Refused,
    LostRequest,
    LostAnswer,
    Repeated,
    Late,
}

impl Faults {
    /// No request arrives.
    pub fn outage() -> Faults {
        Faults {
            refused_ppm: 500_000,
            lost_request_ppm: 1_000_000,
            ..Faults::default()
        }
    }

    /// A random mixture. It leaves some faults out, so that the others reach rare states.
    pub fn many(chance: &mut Chance) -> Faults {
        let mut ppm = || chance.pick(&[0, 0, 30_000, 200_000]);
        Faults {
            refused_ppm: ppm(),
            lost_request_ppm: ppm() / 4,
            lost_answer_ppm: ppm(),
            repeated_ppm: ppm(),
            late_ppm: ppm(),
            late_max: Duration::from_millis(chance.pick(&[100, 1_000, 10_000])),
            delay_max: Duration::from_millis(chance.pick(&[2, 20, 200])),
        }
    }

    pub(super) fn choose(&self, chance: &mut Chance) -> RequestDelivery {
        let deliveries = [
            (self.refused_ppm, RequestDelivery::Refused),
            (self.lost_request_ppm, RequestDelivery::LostRequest),
            (self.lost_answer_ppm, RequestDelivery::LostAnswer),
            (self.repeated_ppm, RequestDelivery::Repeated),
            (self.late_ppm, RequestDelivery::Late),
        ];
        let chosen = deliveries.into_iter().find(|(ppm, _)| chance.happens(*ppm));
        chosen.map_or(RequestDelivery::Answered, |(_, delivery)| delivery)
    }
}
