//! Brokers that stay up, and take turns under the load of each row.
//!
//! A JVM needs minutes of load to become fast, so one Kafka serves all rows and both disks. Turns that are seconds apart also meet the same
//! speed of a shared machine. The waiting broker is not suspended, because Kafka's controller would fence it.

use super::broker::{Broker, Contender, Home};
use super::case::{Case, Disk, Durability};
use super::row::Row;
use super::session::{Run, Session};
use super::{kafka, machine, process, report, stage, turn, warm_up};
use crate::shell::Done;
use std::path::Path;
use std::time::Instant;

pub fn run(session: &mut Session) -> Done {
    let mut schedule = session.options.schedule();
    schedule.retain(|(_, row)| row.stage().is_some());
    let has_kafka = !schedule.is_empty() && session.options.contenders.contains(&Contender::Kafka);
    let home = has_kafka
        .then(|| home(session, Contender::Kafka, Disk::Local))
        .transpose()?;
    let mut kafka = home.as_ref().map(|home| start(session, home)).transpose()?;
    for rows in schedule.chunk_by(|one, next| one.0 == next.0) {
        let disk = rows[0].0;
        if let Err(why) = run_on(session, disk, rows, kafka.as_mut()) {
            session.fail(format!("brokers in turns, {} disk: {why}", disk.name()));
        }
    }
    Ok(())
}

/// Each disk gets new ringlogs, because one with two log directories would be another configuration.
fn run_on(
    session: &mut Session,
    disk: Disk,
    rows: &[(Disk, Row)],
    mut kafka: Option<&mut Broker<'_>>,
) -> Done {
    if let Some(kafka) = &mut kafka {
        revive(session, kafka);
        kafka::select_disk(session, kafka, disk)?;
    }
    let ringlogs = session.options.contenders.iter().filter(|who| who.is_ringlog());
    let homes: Vec<Home> = ringlogs
        .map(|who| home(session, *who, disk))
        .collect::<Done<_>>()?;
    let ringlogs = homes
        .iter()
        .map(|home| start(session, home))
        .collect::<Done<_>>()?;
    let mut turns = Turns {
        ringlogs,
        kafka,
        disk,
        place: &session.place(disk),
    };
    for (_, row) in rows {
        turns.measure_row(session, *row);
        report::save(session)?;
    }
    Ok(())
}

fn home(session: &Session, contender: Contender, disk: Disk) -> Done<Home> {
    let home = match contender {
        Contender::Kafka => Home::of_kafka_on_all_disks(session)?,
        _ => Home::make(session, contender, &session.place(disk))?,
    };
    home.for_turns()
}

fn start<'home>(session: &Session, home: &'home Home) -> Done<Broker<'home>> {
    session.progress(&format!("starting and warming {}", home.contender.name()));
    let broker = home.start()?;
    warm_up::run(session, &broker)?;
    Ok(broker)
}

/// Restarts a broker that has ended, so that a crash costs only its own row.
fn revive(session: &mut Session, broker: &mut Broker<'_>) {
    if broker.is_running() {
        return;
    }
    let home = broker.home();
    session.fail(format!("{} has ended:\n{}", home.contender.name(), broker.said()));
    match home.start() {
        Ok(restarted) => *broker = restarted,
        Err(why) => session.fail(why),
    }
}

struct Turns<'a, 'kafka> {
    ringlogs: Vec<Broker<'a>>,
    kafka: Option<&'a mut Broker<'kafka>>,
    disk: Disk,
    place: &'a Path,
}

impl Turns<'_, '_> {
    /// A failure ends the row after its round, because a repetition could wait for the same timeouts.
    fn measure_row(&mut self, session: &mut Session, row: Row) {
        if !session.begin_round(self.disk, row, 0) {
            return;
        }
        self.revive(session);
        let failures = session.notes.len();
        self.with_each(session, row, "preparing", stage::prepare);
        for round in 0..session.options.rounds {
            if session.notes.len() > failures || (round > 0 && !session.begin_round(self.disk, row, round)) {
                break;
            }
            self.measure_round(session, row);
        }
        self.with_each(session, row, "deleting", stage::finish);
    }

    fn with_each(
        &self,
        session: &mut Session,
        row: Row,
        what: &str,
        step: fn(&Session, &Broker<'_>, Row) -> Done,
    ) {
        for broker in self.brokers() {
            if let Err(why) = step(session, broker, row) {
                session.fail(format!(
                    "{what} {}, {}: {why}",
                    row.name(),
                    broker.home().contender.name()
                ));
            }
        }
    }

    fn measure_round(&mut self, session: &mut Session, row: Row) {
        for durability in Durability::ALL {
            for contender in session.contenders(row) {
                let run = Run {
                    case: Case {
                        row,
                        disk: self.disk,
                        durability: Some(durability),
                    },
                    contender,
                    place: self.place,
                };
                if !run.attempt(session, |session| self.take_turn(&run, session, durability)) {
                    // A ringlog that hangs would fail all later rows, and its restart costs little.
                    let own = self
                        .ringlogs
                        .iter_mut()
                        .filter(|broker| broker.home().contender == contender);
                    own.for_each(Broker::kill_in_place);
                    self.revive(session);
                }
            }
        }
    }

    fn take_turn(&self, run: &Run<'_>, session: &mut Session, durability: Durability) -> Done {
        let (own, waiting): (Vec<_>, Vec<_>) = self
            .brokers()
            .partition(|broker| broker.home().contender == run.contender);
        let broker = own.first().ok_or("the broker was not started")?;
        let measured = stage::begin_turn(session, broker, run.case, durability)
            .and_then(|()| self.measure(run, session, broker, &waiting, durability));
        measured.and(stage::end_turn(session, broker, run.case.row))
    }

    fn measure(
        &self,
        run: &Run<'_>,
        session: &mut Session,
        broker: &Broker<'_>,
        waiting: &[&Broker<'_>],
        durability: Durability,
    ) -> Done {
        // No turn may pay for the write-back of an earlier one.
        machine::sync(self.place)?;
        let waiting_seconds = || {
            let seconds = waiting
                .iter()
                .filter_map(|broker| process::cpu_seconds(broker.pid()).ok());
            seconds.sum::<f64>()
        };
        let (began, before) = (Instant::now(), waiting_seconds());
        turn::measure(run, session, broker, durability)?;
        if !waiting.is_empty() {
            let share = (waiting_seconds() - before) / began.elapsed().as_secs_f64();
            run.add(
                session,
                "processor time of the waiting broker",
                "% of a core",
                share * 100.0,
            );
        }
        Ok(())
    }

    fn brokers(&self) -> impl Iterator<Item = &Broker<'_>> {
        self.ringlogs.iter().chain(self.kafka.as_deref())
    }

    fn revive(&mut self, session: &mut Session) {
        self.ringlogs
            .iter_mut()
            .for_each(|broker| revive(session, broker));
        self.kafka.iter_mut().for_each(|broker| revive(session, broker));
    }
}
