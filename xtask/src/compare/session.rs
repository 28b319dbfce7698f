//! One run of `compare`: options, programs and results.

use super::broker::{Broker, Contender, Home};
use super::case::{Case, Disk};
use super::figures::{Figures, Mark};
use super::load::{self, Length, Load, Report};
use super::options::Options;
use super::place::remove_leftovers;
use super::row::Row;
use super::warming::Warming;
use super::{
    behind, coordinators, estimate, idle, machine, partitions, produce, profile, reading, replicas, report,
    restart, security, turns,
};
use crate::build;
use crate::cloud_disk::CloudDisk;
use crate::install;
use crate::shell::{self, Done};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// Load on the measured topic before the measurement, to create its first files and connections.
const SHORT_WARM_UP: Duration = Duration::from_secs(2);
const WARM_UP: &str = "warm-up";

pub struct Session {
    pub options: Options,
    pub binary: PathBuf,
    pub jars: Option<PathBuf>,
    pub figures: Figures,
    pub notes: Vec<String>,
    /// Preparations that this machine or user did not allow. The figures are still valid, but less comparable.
    pub not_done: BTreeSet<String>,
    pub cloud_disk: Option<CloudDisk>,
    /// Rows whose first round has not begun.
    waiting: Vec<(Disk, Row)>,
    pub round: usize,
    /// The broker of the current run was not warm yet.
    pub is_unsteady: bool,
    began: Instant,
    /// The number of rounds that each row has begun.
    pub rounds_begun: BTreeMap<(Disk, Row), usize>,
    /// The name, version and commit of the measured program.
    pub version: String,
}

impl Session {
    pub fn open(options: Options) -> Done<Session> {
        let waiting = options.schedule();
        let has_cloud = waiting.iter().any(|(disk, _)| *disk == Disk::Cloud);
        let with_advice = |why| format!("{why}; `--disk local` runs without it");
        if has_cloud {
            CloudDisk::check().map_err(with_advice)?;
        }
        let has_kafka = options.contenders.contains(&Contender::Kafka);
        let jars = has_kafka.then(install::kafka).transpose()?;
        let binary = match &options.binary {
            Some(binary) => binary.clone(),
            None => build::dist_broker()?,
        };
        let began = Instant::now();
        let version = shell::output(shell::program(&binary).arg("--version"))?;
        remove_leftovers(&options.data_dir);
        let cloud_disk = has_cloud.then(|| CloudDisk::mount(&options.data_dir, options.scale.cloud_disk_mib));
        Ok(Session {
            options,
            binary,
            jars,
            figures: Figures::default(),
            notes: Vec::new(),
            not_done: BTreeSet::new(),
            cloud_disk: cloud_disk.transpose().map_err(with_advice)?,
            waiting,
            round: 0,
            is_unsteady: false,
            began,
            rounds_begun: BTreeMap::new(),
            version: version.trim().to_owned(),
        })
    }

    pub fn run(mut self) -> Done {
        let planned = estimate::duration(&self.options).min(self.options.time_limit.unwrap_or(Duration::MAX));
        shell::step(&format!(
            "this run takes about {} minutes",
            planned.as_secs().div_ceil(60)
        ));
        if let Err(why) = turns::run(&mut self) {
            self.fail(format!("brokers in turns: {why}"));
        }
        self.waiting.retain(|(_, row)| row.stage().is_none());
        let alone = self.waiting.clone();
        for round in 0..self.options.rounds {
            for &(disk, row) in &alone {
                if !self.begin_round(disk, row, round) {
                    continue;
                }
                let (case, place) = (Case { disk, ..row.into() }, &self.place(disk));
                for contender in self.contenders(row) {
                    Run {
                        case,
                        contender,
                        place,
                    }
                    .alone(&mut self);
                }
                report::save(&self)?;
            }
        }
        println!("\n{}", report::save(&self)?);
        self.progress("done");
        if self.options.write {
            report::write(&self)?;
        }
        match self.notes.is_empty() {
            true => Ok(()),
            false => Err(format!("{} measurements failed, see above", self.notes.len())),
        }
    }

    /// Announces a step, with the time since the start.
    pub fn progress(&self, what: &str) {
        let seconds = self.began.elapsed().as_secs();
        shell::step(&format!("{}:{:02} {what}", seconds / 60, seconds % 60));
    }

    /// Notes a failure. The run continues, so that the other rows get their figures.
    pub fn fail(&mut self, why: String) {
        eprintln!("   failed: {why}");
        self.notes.push(why);
    }

    /// The folder for data directories on this disk.
    pub fn place(&self, disk: Disk) -> PathBuf {
        match (disk, &self.cloud_disk) {
            (Disk::Cloud, Some(cloud)) => cloud.mount_point().to_owned(),
            _ => self.options.data_dir.clone(),
        }
    }

    /// Returns whether the time limit allows this round. The first rounds of all rows come before any further one. Further turns on
    /// the local disk come before those on the cloud disk, whose figures vary less.
    pub fn begin_round(&mut self, disk: Disk, row: Row, round: usize) -> bool {
        self.waiting.retain(|waiting| *waiting != (disk, row));
        let reserved = self.waiting.iter().map(|&(later_disk, later_row)| {
            let comes_first = (disk, later_disk) == (Disk::Cloud, Disk::Local) && later_row.stage().is_some();
            let count = if comes_first { self.options.rounds } else { 1 };
            estimate::rounds(&self.options, later_disk, later_row, count)
        });
        let needed = match round {
            0 => Duration::ZERO,
            _ => estimate::round(&self.options, disk, row) + reserved.sum(),
        };
        if self
            .options
            .time_limit
            .is_some_and(|limit| self.began.elapsed() + needed > limit)
        {
            return false;
        }
        self.round = round;
        *self.rounds_begun.entry((disk, row)).or_default() += 1;
        true
    }

    /// The brokers of a row in this round. Every other round begins with the second one.
    pub fn contenders(&self, row: Row) -> Vec<Contender> {
        let mut contenders = self.options.contenders_of(row);
        if !self.round.is_multiple_of(2) {
            contenders.reverse();
        }
        contenders
    }

    /// Gives the next broker the same memory and disk as the one before.
    pub fn reset_machine(&mut self, place: &Path) {
        self.not_done
            .extend(machine::reset(place, self.options.scale.memory_settles));
        // the program must be in the page cache again, because its start is measured; formatting Kafka's storage reads Kafka's jars
        let _ = std::fs::read(&self.binary);
    }
}

/// One case with one broker, in one round.
pub struct Run<'a> {
    pub case: Case,
    pub contender: Contender,
    pub place: &'a Path,
}

impl Run<'_> {
    /// Announces a measurement, runs it and notes its failure. Returns whether it succeeded.
    pub fn attempt(&self, session: &mut Session, measure: impl FnOnce(&mut Session) -> Done) -> bool {
        let name = format!(
            "{}{}, {}",
            self.case.row.name(),
            self.case.suffix(),
            self.contender.name()
        );
        session.progress(&format!(
            "{name}, round {} of {}",
            session.round + 1,
            session.options.rounds
        ));
        let began = (Instant::now(), machine::withheld_seconds());
        let measured = measure(session).map_err(|why| session.fail(format!("{name}: {why}")));
        self.add_withheld(session, began);
        measured.is_ok()
    }

    /// Measures a row that starts its own brokers.
    fn alone(&self, session: &mut Session) {
        // These rows take seconds, and the reset of the machine takes a minute.
        let is_brief = self.case.row.is_in_summary() || self.case.row == Row::Replicas;
        if !is_brief {
            session.reset_machine(self.place);
        }
        self.attempt(session, |session| self.measure(session));
        if !is_brief && self.contender != Contender::Ceiling {
            std::thread::sleep(session.options.scale.settle);
            if let Err(why) = self.measure_disk(session) {
                session
                    .not_done
                    .insert(format!("the disk was not measured ({why})"));
            }
        }
    }

    fn measure(&self, session: &mut Session) -> Done {
        match self.case.row {
            Row::Replicas => replicas::measure(self, session),
            Row::Recover => restart::recover(self, session),
            Row::Disk => self.measure_disk(session),
            Row::Produce => produce::large(self, session),
            Row::Batches => produce::batches(self, session),
            Row::Ceiling => produce::ceiling(self, session),
            Row::Behind => behind::measure(self, session),
            Row::Cold => reading::cold(self, session),
            Row::Neighbour => reading::neighbour(self, session),
            Row::Partitions => partitions::measure(self, session),
            Row::Restart => restart::measure(self, session),
            Row::Idle => idle::partitions(self, session),
            Row::Start => idle::start(self, session),
            Row::Groups => coordinators::groups(self, session),
            Row::Transactions => coordinators::transactions(self, session),
            Row::Tls => security::tls(self, session),
            Row::Permissions => security::permissions(self, session),
            row => Err(format!("{} is measured in turns", row.name())),
        }
    }

    /// Creates an empty data directory for this broker, which is not warm yet.
    pub fn home(&self, session: &mut Session) -> Done<Home> {
        session.is_unsteady = false;
        Home::make(session, self.contender, self.place)
    }

    /// Adds a figure to a line of this row.
    pub fn add(&self, session: &mut Session, what: &str, unit: &'static str, value: f64) {
        self.add_to(self.case.row, session, what, unit, value);
    }

    /// Adds a figure to a line of another row.
    pub fn add_to(&self, row: Row, session: &mut Session, what: &str, unit: &'static str, value: f64) {
        let case = Case { row, ..self.case };
        eprintln!("   {what}: {} {unit}", super::figures::number(value));
        session.figures.add(case, what, unit, self.contender, value);
        if session.is_unsteady {
            session
                .figures
                .mark(case, what, unit, self.contender, Mark::Unsteady);
        }
    }

    /// Marks a line whose load used its whole core.
    pub fn mark(&self, row: Row, session: &mut Session, what: &str, unit: &'static str, report: &Report) {
        if report.is_load_saturated() {
            session.figures.mark(
                Case { row, ..self.case },
                what,
                unit,
                self.contender,
                Mark::Saturated,
            );
        }
    }

    /// Adds the processor time that the host withheld since `began`. A machine that gets less than it wants stands still for milliseconds,
    /// which then are the highest latencies.
    fn add_withheld(&self, session: &mut Session, began: (Instant, f64)) {
        session.is_unsteady = false;
        let withheld = machine::withheld_seconds() - began.1;
        let share = 100.0 * withheld / began.0.elapsed().as_secs_f64();
        self.add(
            session,
            "processor time withheld by the host",
            "% of a core",
            share,
        );
    }

    /// Measures the disk without a broker.
    fn measure_disk(&self, session: &mut Session) -> Done {
        for (what, unit, value) in load::disk(session, self.place)? {
            self.add(session, what, unit, value);
        }
        Ok(())
    }

    /// Warms the broker with the load, on a topic of its own. That stays: its deletion would also free the memory that the broker has
    /// warmed, and spare it the writes that are still to be done.
    pub fn warm(&self, session: &mut Session, broker: &Broker<'_>, load: &Load) -> Done {
        self.warm_on(session, broker, load, WARM_UP)?;
        std::thread::sleep(session.options.scale.settle);
        Ok(())
    }

    /// Warms the broker on the topic of the measurement.
    pub fn warm_on(&self, session: &mut Session, broker: &Broker<'_>, load: &Load, topic: &str) -> Done {
        self.warm_by(session, |session, length| {
            load.warmth(&load.run(session, broker, topic, length)?)
        })
    }

    /// Repeats a window of load until its figure no longer changes, or until the longest warm-up is over.
    pub fn warm_by(
        &self,
        session: &mut Session,
        mut window: impl FnMut(&Session, Length) -> Done<f64>,
    ) -> Done {
        let scale = &session.options.scale;
        let (length, shortest, longest) = (scale.warm_window, scale.warm_min, scale.warm_max);
        let mut warming = Warming::default();
        let began = Instant::now();
        while began.elapsed() < shortest || (began.elapsed() < longest && !warming.is_steady()) {
            warming.add(window(session, Length::Seconds(Duration::ZERO, length))?);
        }
        let seconds = began.elapsed().as_secs();
        if warming.is_steady() {
            eprintln!("   warm after {seconds} s of load");
        } else {
            eprintln!("   still changing after {seconds} s of load");
            session.is_unsteady = true;
        }
        Ok(())
    }

    /// Measures a load for the usual time, with a profile if --perf asks for it.
    pub fn timed(
        &self,
        session: &mut Session,
        broker: &Broker<'_>,
        load: &Load,
        topic: &str,
    ) -> Done<Report> {
        let warmup = SHORT_WARM_UP.min(session.options.scale.measured);
        self.timed_for(
            session,
            broker,
            load,
            topic,
            warmup,
            session.options.scale.measured,
        )
    }

    /// Like [`Run::timed`], with other durations.
    pub fn timed_for(
        &self,
        session: &Session,
        broker: &Broker<'_>,
        load: &Load,
        topic: &str,
        warmup: Duration,
        measured: Duration,
    ) -> Done<Report> {
        let length = Length::Seconds(warmup, measured);
        if !session.options.perf || session.round > 0 {
            return load.run(session, broker, topic, length);
        }
        let case = self.case.suffix().replace(", ", "-").replace(' ', "-");
        let name = format!("{}{case}-{}-{topic}", self.case.row.name(), self.contender.name());
        let running = load.begin(session, broker, topic, length)?;
        let recorded = profile::record(broker, &name, warmup, measured);
        let report = running.finish()?;
        eprintln!("{}", recorded?);
        let running = load.begin(
            session,
            broker,
            topic,
            Length::Seconds(Duration::ZERO, Duration::from_secs(4)),
        )?;
        let counted = profile::count_syscalls(broker);
        running.finish()?;
        eprintln!("{}", counted?);
        Ok(report)
    }
}
