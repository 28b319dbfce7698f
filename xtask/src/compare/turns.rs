//! Brokers that stay up, and take turns under the load of each row.
//!
//! A JVM needs minutes of load to become fast, so one Kafka serves all rows and both disks. Turns that are seconds apart also meet the same
//! speed of a shared machine. The waiting broker is not suspended, because Kafka's controller would fence it.

use super::broker::{Broker, Contender, Home};
use super::case::{Case, Disk};
use super::cluster::Cluster;
use super::row::Row;
use super::session::{Run, Session};
use super::{kafka, process, report, stage, turn, warm_up};
use crate::shell::Done;
use std::path::Path;
use std::time::Instant;

pub fn run(session: &mut Session) -> Done {
    let mut schedule = session.options.schedule();
    schedule.retain(|(_, row)| row.stage().is_some());
    let has_kafka = !schedule.is_empty() && session.options.contenders.contains(&Contender::Kafka);
    let mut clusters = Vec::new();
    if has_kafka {
        clusters.push(start(session, Contender::Kafka, Disk::Local)?);
    }
    for rows in schedule.chunk_by(|one, next| one.0 == next.0) {
        let disk = rows[0].0;
        if let Err(why) = run_on(session, disk, rows, &mut clusters) {
            session.fail(format!("brokers in turns, {} disk: {why}", disk.name()));
        }
        clusters.retain(|cluster| !cluster.contender().is_ringlog());
    }
    Ok(())
}

/// Each disk gets new ringlogs, because one with two log directories would be another configuration.
fn run_on(session: &mut Session, disk: Disk, rows: &[(Disk, Row)], clusters: &mut Vec<Cluster>) -> Done {
    if let Some(kafka) = clusters.first_mut() {
        kafka.revive(session);
        kafka::select_disk(session, kafka, disk)?;
    }
    for contender in session.options.contenders.iter().filter(|who| who.is_ringlog()) {
        clusters.push(start(session, *contender, disk)?);
    }
    let mut turns = Turns {
        clusters,
        disk,
        place: &session.place(disk),
    };
    for (_, row) in rows {
        turns.measure_row(session, *row);
        report::save(session)?;
    }
    Ok(())
}

fn start(session: &Session, contender: Contender, disk: Disk) -> Done<Cluster> {
    session.progress(&format!("starting and warming {}", contender.name()));
    let cluster = Cluster::start(Home::of_cluster(session, contender, disk)?)?;
    warm_up::run(session, &cluster)?;
    Ok(cluster)
}

struct Turns<'a> {
    clusters: &'a mut [Cluster],
    disk: Disk,
    place: &'a Path,
}

impl Turns<'_> {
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
        step: fn(&Session, &Cluster, Row) -> Done,
    ) {
        for cluster in self.clusters.iter() {
            if let Err(why) = step(session, cluster, row) {
                session.fail(format!(
                    "{what} {}, {}: {why}",
                    row.name(),
                    cluster.contender().name()
                ));
            }
        }
    }

    fn measure_round(&mut self, session: &mut Session, row: Row) {
        for durability in session.options.suite.durabilities() {
            for contender in session.contenders(row) {
                let run = Run {
                    case: Case {
                        row,
                        disk: self.disk,
                        durability,
                    },
                    contender,
                    place: self.place,
                };
                if !run.attempt(session, |session| self.take_turn(&run, session)) {
                    // A ringlog that hangs would fail all later rows, and its restart costs little.
                    for cluster in self.clusters.iter_mut() {
                        if cluster.contender() == contender && contender.is_ringlog() {
                            cluster.brokers.iter_mut().for_each(Broker::kill);
                        }
                    }
                    self.revive(session);
                }
            }
        }
    }

    fn take_turn(&mut self, run: &Run<'_>, session: &mut Session) -> Done {
        let (own, waiting): (Vec<_>, Vec<_>) = self
            .clusters
            .iter_mut()
            .partition(|cluster| cluster.contender() == run.contender);
        let cluster = own.into_iter().next().ok_or("the broker was not started")?;
        let waiting = Vec::from_iter(waiting.iter().flat_map(|cluster| cluster.pids()));
        let measured = stage::begin_turn(session, cluster, run.case)
            .and_then(|()| Turns::measure(run, session, cluster, &waiting));
        measured.and(stage::end_turn(session, cluster, run.case.row))
    }

    /// `waiting` has the process ids of the other contender.
    fn measure(run: &Run<'_>, session: &mut Session, cluster: &mut Cluster, waiting: &[u32]) -> Done {
        // No turn may pay for the write-back of an earlier one.
        turn::sync(session, run.case.disk)?;
        let waiting_seconds = || {
            let seconds = waiting.iter().filter_map(|pid| process::cpu_seconds(*pid).ok());
            seconds.sum::<f64>()
        };
        let (began, before) = (Instant::now(), waiting_seconds());
        turn::measure(run, session, cluster)?;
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

    fn revive(&mut self, session: &mut Session) {
        self.clusters
            .iter_mut()
            .for_each(|cluster| cluster.revive(session));
    }
}
