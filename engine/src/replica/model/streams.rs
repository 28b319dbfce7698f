//! The streams of the model. A connection keeps its messages in order, but each may wait for any time, and all are lost when it ends.
//! A record counts as one byte.

use std::collections::VecDeque;

use super::{Answer, Fetch, Role, World};
use crate::replica::{Announced, Announcement, Sending, Window};

pub(super) const WINDOW_BYTES: u32 = 6;
const PARTITION_BYTES: u32 = 4;

/// A follower's connection, with the state of both ends.
pub(super) struct Link {
    /// `None` until the first fetch.
    leader: Option<usize>,
    fetch_count: u64,
    announced: Option<Announced>,
    window: Window,
    reports: VecDeque<Report>,
    /// Each with the number of the fetch that it names.
    responses: VecDeque<(u64, Answer)>,
    /// The leader's last report.
    applied: Option<Report>,
    /// `None` after a diverging epoch.
    sending: Option<Sending>,
    sent_bytes: u64,
}

#[derive(Clone, Copy)]
struct Report {
    number: u64,
    fetch: Fetch,
    restarts: bool,
    limit: u64,
}

impl Link {
    pub(super) fn leave_session(&mut self) {
        self.announced = None;
    }
}

impl World {
    pub(super) fn connect(&mut self, id: usize) {
        self.brokers[id].link = Some(Link {
            leader: None,
            fetch_count: 0,
            announced: None,
            window: Window::new(WINDOW_BYTES),
            reports: VecDeque::new(),
            responses: VecDeque::new(),
            applied: None,
            sending: None,
            sent_bytes: 0,
        });
    }

    /// The follower continues with ordinary fetches.
    pub(super) fn disconnect(&mut self, id: usize) {
        let broker = &mut self.brokers[id];
        broker.link = None;
        if let Role::Follower(follower) = &mut broker.role {
            follower.handle_log(&broker.log);
        }
    }

    pub(super) fn step_stream(&mut self, id: usize) {
        for _ in 0..3 {
            match self.below(4) {
                0 => self.report(id),
                1 => self.apply_report(id),
                2 => self.push(id),
                _ => self.take_response(id),
            }
        }
    }

    /// The follower sends a fetch if it has anything to say.
    pub(super) fn report(&mut self, id: usize) {
        let Some(to) = self.brokers[id].leader else { return };
        if self.link(id).leader.is_some_and(|leader| leader != to) {
            self.connect(id);
        }
        let broker = &mut self.brokers[id];
        let (Role::Follower(follower), Some(link)) = (&mut broker.role, &mut broker.link) else {
            return;
        };
        follower.handle_timer(self.now);
        let Some(position) = follower.to_fetch() else {
            return;
        };
        let number = link.fetch_count + 1;
        let announcement = match &mut link.announced {
            Some(announced) => announced.update(follower, number, true),
            none => {
                *none = Some(Announced::new(follower, number));
                Announcement::Restart
            }
        };
        let undurable_bytes = broker.log.unsynced() as u64;
        if announcement == Announcement::Nothing && !link.window.is_grant_due(undurable_bytes) {
            return;
        }
        (link.leader, link.fetch_count) = (Some(to), number);
        link.reports.push_back(Report {
            number,
            fetch: Fetch {
                from: id,
                to,
                epoch: broker.epoch,
                broker_epoch: broker.broker_epoch,
                position,
            },
            restarts: announcement == Announcement::Restart,
            limit: link.window.grant(undurable_bytes),
        });
    }

    pub(super) fn apply_report(&mut self, id: usize) {
        let link = self.link(id);
        let Some(report) = link.reports.pop_front() else {
            return;
        };
        let durable = report.fetch.position.offset;
        link.applied = Some(report);
        match &mut link.sending {
            sending if report.restarts => *sending = Some(Sending::new(durable)),
            Some(sending) => sending.handle_report(durable),
            None => return,
        }
        let sent_to = link.sending.map_or(durable, |sending| sending.sent_to());
        self.serve(report.fetch, sent_to, 0);
    }

    /// The leader sends a response if it has room.
    pub(super) fn push(&mut self, id: usize) {
        let link = self.link(id);
        let (Some(report), Some(mut sending)) = (link.applied, link.sending) else {
            return;
        };
        let room_bytes = report.limit.saturating_sub(link.sent_bytes);
        if room_bytes == 0 || !sending.has_room(PARTITION_BYTES) {
            return;
        }
        let count_max = 1 + self.below(room_bytes as usize);
        let Some(answer) = self.serve(report.fetch, sending.sent_to(), count_max) else {
            return;
        };
        let (link, bytes) = (self.link(id), answer.records.len() as u32);
        sending.handle_sent(answer.first_offset.saturating_add(bytes.into()), bytes);
        link.sending = answer.diverging.is_none().then_some(sending);
        link.sent_bytes += u64::from(bytes);
        link.responses.push_back((report.number, answer));
    }

    pub(super) fn take_response(&mut self, id: usize) {
        let broker = &mut self.brokers[id];
        let link = broker.link.as_mut().expect("a stream");
        let Some((number, answer)) = link.responses.pop_front() else {
            return;
        };
        link.window.handle_received(answer.records.len() as u64);
        if let (Role::Follower(follower), Some(announced)) = (&broker.role, link.announced)
            && announced.accepts(follower, number)
        {
            self.streamed += usize::from(!answer.records.is_empty() && broker.log.unsynced() > 0);
            self.handle_answer(id, answer);
        }
    }

    fn link(&mut self, id: usize) -> &mut Link {
        self.brokers[id].link.as_mut().expect("a stream")
    }
}
