//! Brokers that start once, and then take turns under the load of each row.
//!
//! A JVM needs more than a minute of load to become fast, which a run cannot afford for each row and round. Turns that are seconds apart also
//! meet the same speed of a shared machine. The waiting broker is not suspended, because Kafka's controller would fence it.

use super::broker::{Broker, Contender, Home};
use super::load::{Length, Load};
use super::place::remove_leftovers;
use super::row::{Environment, Row};
use super::session::{Run, Session};
use super::stage::{self, Retention, Stage};
use super::turn::{self, Compiler};
use super::{backlog, latency, machine, process, produce, report};
use crate::shell::Done;
use std::path::Path;
use std::time::{Duration, Instant};

const WARM_UP: &str = "warmup";
const WARM_UP_PARTITIONS: u32 = 12;
/// Before its first round, a row warms a JVM for at most this many windows.
const ROW_WINDOWS_MAX: usize = 3;
/// The same for TLS, which has much code of its own.
const TLS_WINDOWS_MAX: usize = 15;
/// Shared memory, which every Linux mounts as tmpfs.
const RAM_DISK: &str = "/dev/shm";

/// All `rows` have the same environment.
pub fn run(session: &mut Session, rows: &[Row], place: &Path, suffix: &'static str) -> Done {
    let Some(environment) = rows.first().map(|row| row.environment()) else {
        return Ok(());
    };
    let place = match environment {
        Environment::RamDisk => Path::new(RAM_DISK),
        Environment::Plain | Environment::MemoryLimit => place,
    };
    remove_leftovers(place);
    let home = |who: &Contender| {
        let home = Home::make(session, *who, place)?.with_prompt_retention()?;
        match environment {
            Environment::MemoryLimit => home.with_memory_limit(),
            _ if rows.contains(&Row::Encrypted) => home.with_tls(),
            _ => Ok(home),
        }
    };
    let homes: Vec<Home> = session.options.contenders.iter().map(home).collect::<Done<_>>()?;
    let mut brokers = Vec::new();
    for home in &homes {
        session.progress(&format!("starting and warming {}", home.contender.name()));
        let broker = home.start()?;
        warm(session, &broker)?;
        brokers.push(broker);
    }
    let mut turns = Turns {
        brokers,
        place,
        suffix,
    };
    for rows in rows.chunk_by(|one, next| one.stage() == next.stage()) {
        if let Some(stage) = rows[0].stage() {
            turns.measure_stage(session, stage, rows)?;
        }
    }
    Ok(())
}

struct Turns<'a> {
    brokers: Vec<Broker<'a>>,
    place: &'a Path,
    suffix: &'static str,
}

impl Turns<'_> {
    fn measure_stage(&mut self, session: &mut Session, stage: Stage, rows: &[Row]) -> Done {
        let topic = stage.topic();
        if self.with_each(session, &format!("preparing {topic}"), |session, broker| {
            stage.prepare(session, broker)
        }) {
            for &row in rows {
                self.measure_row(session, row, &topic);
                report::save(session)?;
            }
        }
        self.with_each(session, &format!("deleting {topic}"), |session, broker| {
            stage::remove(session, broker, &topic)
        });
        Ok(())
    }

    /// Runs a step on every broker, and returns whether all succeeded.
    fn with_each(
        &mut self,
        session: &mut Session,
        what: &str,
        step: impl Fn(&Session, &Broker<'_>) -> Done,
    ) -> bool {
        self.revive(session);
        let failures = session.notes.len();
        for broker in &self.brokers {
            let name = format!("{what}, {}", broker.home().contender.name());
            session.progress(&name);
            if let Err(why) = step(session, broker) {
                session.fail(format!("{name}: {why}"));
            }
        }
        session.notes.len() == failures
    }

    fn measure_row(&mut self, session: &mut Session, row: Row, topic: &str) {
        for round in 0..session.options.rounds {
            session.round = round;
            for contender in session.contenders(row) {
                self.revive(session);
                let run = Run {
                    row,
                    contender,
                    place: self.place,
                    suffix: self.suffix,
                };
                run.attempt(session, |session| self.take_turn(&run, session, topic));
            }
        }
    }

    fn take_turn(&self, run: &Run<'_>, session: &mut Session, topic: &str) -> Done {
        let (own, waiting): (Vec<_>, Vec<_>) = self
            .brokers
            .iter()
            .partition(|broker| broker.home().contender == run.contender);
        let broker = own.first().ok_or("the broker was not started")?;
        if session.round == 0 && run.contender == Contender::Kafka {
            let warmed = match run.row {
                Row::PerfTest => Ok(()),
                Row::FirstRead | Row::Returning => backlog::warm(session, broker, topic),
                _ => warm_for_row(run, session, broker, topic),
            };
            warmed.and(stage::end_turn(session, broker, run.row))?;
        }
        let measured = self.measure(run, session, broker, &waiting, topic);
        measured.and(stage::end_turn(session, broker, run.row))
    }

    fn measure(
        &self,
        run: &Run<'_>,
        session: &mut Session,
        broker: &Broker<'_>,
        waiting: &[&Broker<'_>],
        topic: &str,
    ) -> Done {
        // No broker may pay for the write-back of the other one.
        machine::sync(self.place)?;
        let waiting_seconds = || {
            waiting
                .iter()
                .map(|broker| process::cpu_seconds(broker.pid()))
                .sum::<Done<f64>>()
        };
        let (began, before) = (Instant::now(), waiting_seconds()?);
        turn::measure(run, session, broker, topic)?;
        session.is_unsteady = false;
        if !waiting.is_empty() {
            let share = (waiting_seconds()? - before) / began.elapsed().as_secs_f64();
            run.add(
                session,
                "processor time of the waiting broker",
                "% of a core",
                share * 100.0,
            );
        }
        Ok(())
    }

    /// Restarts brokers that have ended, so that a crash costs only its own turn.
    fn revive(&mut self, session: &mut Session) {
        for broker in &mut self.brokers {
            if broker.is_running() {
                continue;
            }
            let home = broker.home();
            session.fail(format!("{} has ended:\n{}", home.contender.name(), broker.said()));
            match home.start() {
                Ok(restarted) => *broker = restarted,
                Err(why) => session.fail(why),
            }
        }
    }
}

/// Runs the kinds of requests that the rows have: once for ringlog, and for Kafka until its compiler is nearly idle.
fn warm(session: &Session, broker: &Broker<'_>) -> Done {
    let scale = &session.options.scale;
    let produce = |options: &str| {
        Load::new(&format!(
            "produce --acks all --partitions {WARM_UP_PARTITIONS} --connections 2 {options}"
        ))
    };
    let mut loads = vec![
        Retention::of(scale.kept_bytes / 8, WARM_UP_PARTITIONS).apply(produce("--batch-records 15")),
        produce("--batch-records 2 --request-batches 6"),
        produce("--batch-records 63 --compression lz4"),
        produce::one_record(),
        latency::stream(),
    ];
    if broker.encrypted().is_ok() {
        loads.push(produce("--batch-records 63").encrypted());
    }
    let began = Instant::now();
    loop {
        let compiler = Compiler::watch(broker);
        for load in &loads {
            load.run(session, broker, WARM_UP, window(session))?;
        }
        let is_warm = began.elapsed() >= scale.warm_min && !compiler.is_busy();
        if broker.home().contender.is_ringlog() || is_warm || began.elapsed() >= scale.shared_warm_max {
            return stage::remove(session, broker, WARM_UP);
        }
        eprintln!(
            "   {} s of load; the compiler takes {:.0} % of the core",
            began.elapsed().as_secs(),
            compiler.share() * 100.0
        );
    }
}

/// A new load makes a JVM compile further code, and compile some again.
fn warm_for_row(run: &Run<'_>, session: &Session, broker: &Broker<'_>, topic: &str) -> Done {
    let load = turn::load(run, session)?;
    let windows_max = match run.row {
        Row::Encrypted => TLS_WINDOWS_MAX,
        _ => ROW_WINDOWS_MAX,
    };
    for _ in 0..windows_max {
        let compiler = Compiler::watch(broker);
        load.run(session, broker, topic, window(session))?;
        if !compiler.is_busy() || session.options.scale.is_quick {
            break;
        }
    }
    Ok(())
}

fn window(session: &Session) -> Length {
    Length::Seconds(Duration::ZERO, session.options.scale.turn / 2)
}
