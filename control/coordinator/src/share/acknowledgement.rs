//! A member's acknowledgements of the records that it has acquired.

#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Acknowledgement {
    /// The offset has no record.
    Gap,
    Accept,
    /// Deliver it again, maybe to another member.
    Release,
    Reject,
    /// The member needs more time.
    Renew,
}

impl Acknowledgement {
    pub fn of_code(code: i8) -> Option<Acknowledgement> {
        match code {
            0 => Some(Acknowledgement::Gap),
            1 => Some(Acknowledgement::Accept),
            2 => Some(Acknowledgement::Release),
            3 => Some(Acknowledgement::Reject),
            4 => Some(Acknowledgement::Renew),
            _ => None,
        }
    }
}

/// Acknowledgements for consecutive offsets: one for all, or one for each.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AcknowledgementBatch {
    pub first_offset: i64,
    pub last_offset: i64,
    pub types: Vec<Acknowledgement>,
}
