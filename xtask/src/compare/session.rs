//! One run of `compare`: options, programs and results.

use super::broker::{Broker, Contender, Home};
use super::figures::{Figures, Mark};
use super::load::{self, Length, Load, Report};
use super::options::Options;
use super::place::{LoopImage, remove_leftovers};
use super::row::Row;
use super::warming::Warming;
use super::{
    behind, coordinators, estimate, idle, machine, partitions, produce, profile, reading, replicas, report,
    restart, security, turns,
};
use crate::build;
use crate::install;
use crate::shell::{self, Done};
use std::collections::BTreeSet;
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
    /// Data directories, each with a suffix for the names of its lines.
    places: Vec<(PathBuf, &'static str)>,
    image: Option<LoopImage>,
    pub round: usize,
    /// The broker of the current run was not warm yet.
    pub is_unsteady: bool,
    began: Instant,
    /// Rows that got fewer rounds, because the run was late.
    pub shortened: BTreeSet<Row>,
    /// The commit of the sources at the start of the run. Its own tables change them.
    pub commit: String,
}

impl Session {
    pub fn open(options: Options) -> Done<Session> {
        let has_kafka = options.contenders.contains(&Contender::Kafka);
        let jars = has_kafka.then(install::kafka).transpose()?;
        let binary = match &options.binary {
            Some(binary) => binary.clone(),
            None => build::dist_broker()?,
        };
        remove_leftovers(&options.data_dir);
        let mut places = vec![(options.data_dir.clone(), "")];
        let image = match &options.loop_image {
            None => None,
            Some(size) => {
                let image = LoopImage::make(&options.data_dir, size)?;
                places.push((image.mount_point(), ", ext4 image"));
                Some(image)
            }
        };
        Ok(Session {
            options,
            binary,
            jars,
            figures: Figures::default(),
            notes: Vec::new(),
            not_done: BTreeSet::new(),
            places,
            image,
            round: 0,
            is_unsteady: false,
            began: Instant::now(),
            shortened: BTreeSet::new(),
            commit: shell::output(shell::program("git").args(["describe", "--always", "--dirty"]))
                .unwrap_or_default()
                .trim()
                .to_owned(),
        })
    }

    pub fn run(mut self) -> Done {
        let minutes = estimate::duration(&self.options).as_secs_f64() / 60.0;
        shell::step(&format!("this run takes about {} minutes", minutes.ceil()));
        let (in_turns, alone): (Vec<Row>, Vec<Row>) =
            self.options.rows.iter().partition(|row| row.stage().is_some());
        for (place, suffix) in self.places.clone() {
            for rows in in_turns.chunk_by(|one, next| one.environment() == next.environment()) {
                if let Err(why) = turns::run(&mut self, rows, &place, suffix) {
                    self.fail(format!("brokers in turns{suffix}: {why}"));
                }
            }
        }
        for round in 0..self.options.rounds {
            self.round = round;
            for &row in &alone {
                for (place, suffix) in self.places.clone() {
                    for contender in self.contenders(row) {
                        let run = Run {
                            row,
                            contender,
                            place: &place,
                            suffix,
                        };
                        run.alone(&mut self);
                    }
                }
                report::save(&self)?;
            }
        }
        drop(self.image.take());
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

    /// The brokers of a row in this round. Every other round begins with the second one. A late run has none after the first round.
    pub fn contenders(&mut self, row: Row) -> Vec<Contender> {
        if self.round > 0
            && self
                .options
                .late_after
                .is_some_and(|limit| self.began.elapsed() > limit)
        {
            self.shortened.insert(row);
            return Vec::new();
        }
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

/// One row with one broker, in one data directory and one round.
pub struct Run<'a> {
    pub row: Row,
    pub contender: Contender,
    pub place: &'a Path,
    pub suffix: &'static str,
}

impl Run<'_> {
    /// Announces a measurement, runs it and notes its failure.
    pub fn attempt(&self, session: &mut Session, measure: impl FnOnce(&mut Session) -> Done) {
        let name = format!("{}{}, {}", self.row.name(), self.suffix, self.contender.name());
        session.progress(&format!(
            "{name}, round {} of {}",
            session.round + 1,
            session.options.rounds
        ));
        let began = (Instant::now(), machine::withheld_seconds());
        if let Err(why) = measure(session) {
            session.fail(format!("{name}: {why}"));
        }
        self.add_withheld(session, began);
    }

    /// Measures a row that starts its own brokers.
    fn alone(&self, session: &mut Session) {
        // These rows take seconds, and the reset of the machine takes a minute.
        let is_brief = self.row.is_in_summary();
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
        match self.row {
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
        self.add_to(self.row, session, what, unit, value);
    }

    /// Adds a figure to a line of another row.
    pub fn add_to(&self, row: Row, session: &mut Session, what: &str, unit: &'static str, value: f64) {
        let what = format!("{what}{}", self.suffix);
        eprintln!("   {what}: {} {unit}", super::figures::number(value));
        session.figures.add(row, &what, unit, self.contender, value);
        if session.is_unsteady {
            session
                .figures
                .mark(row, &what, unit, self.contender, Mark::Unsteady);
        }
    }

    /// Marks a line whose load used its whole core.
    pub fn mark(&self, row: Row, session: &mut Session, what: &str, unit: &'static str, report: &Report) {
        if report.is_load_saturated() {
            let what = format!("{what}{}", self.suffix);
            session
                .figures
                .mark(row, &what, unit, self.contender, Mark::Saturated);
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
        let name = format!("{}-{}-{topic}", self.row.name(), self.contender.name());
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
