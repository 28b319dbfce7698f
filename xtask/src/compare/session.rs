//! One run of `compare`: options, programs and results.

use super::broker::{Broker, Contender, Home};
use super::figures::{Figures, Goal};
use super::load::{self, Length, Load, Report};
use super::options::{Options, Targets};
use super::place::{LoopImage, remove_leftovers};
use super::row::Row;
use super::warming::Warming;
use super::{
    behind, coordinators, idle, latency, machine, partitions, produce, profile, reading, report, restart,
    security,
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
    /// What this machine or user did not allow. The figures are still valid, but less comparable.
    pub not_done: BTreeSet<String>,
    /// Data directories, each with a suffix for the names of its lines.
    places: Vec<(PathBuf, &'static str)>,
    image: Option<LoopImage>,
    round: usize,
    /// A warm-up of the current run has reached its longest time.
    is_unsteady: bool,
    /// The commit of the sources at the start of the run. Its own tables change them.
    pub commit: String,
}

impl Session {
    pub fn open(options: Options) -> Done<Session> {
        let jars = match options.targets {
            Targets::Ringlog => None,
            Targets::Kafka | Targets::Both => Some(install::kafka()?),
        };
        let binary = match &options.binary {
            Some(binary) => binary
                .canonicalize()
                .map_err(|why| format!("{}: {why}", binary.display()))?,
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
            commit: shell::output(shell::program("git").args(["describe", "--always", "--dirty"]))
                .unwrap_or_default()
                .trim()
                .to_owned(),
        })
    }

    pub fn run(mut self) -> Done {
        for round in 0..self.options.rounds {
            self.round = round;
            for row in self.options.rows.clone() {
                for (place, suffix) in self.places.clone() {
                    for contender in self.contenders(row) {
                        shell::step(&format!(
                            "round {} of {}: {}{suffix}, {}",
                            round + 1,
                            self.options.rounds,
                            row.name(),
                            contender.name()
                        ));
                        let run = Run {
                            row,
                            contender,
                            place: &place,
                            suffix,
                        };
                        self.reset_machine(&place);
                        let began = (Instant::now(), machine::withheld_seconds());
                        // one failed row must not discard the figures of an hour
                        let measured = run.measure(&mut self);
                        run.add_withheld(&mut self, began);
                        if let Err(why) = measured {
                            let why = format!("{}{suffix}, {}: {why}", row.name(), contender.name());
                            eprintln!("   failed: {why}");
                            self.notes.push(why);
                        }
                        run.measure_disk(&mut self);
                    }
                }
                // An interrupted run has the figures of its rows.
                if self.options.write {
                    report::write(&self)?;
                }
            }
            self.print()?;
        }
        drop(self.image.take());
        match self.notes.is_empty() {
            true => Ok(()),
            false => Err(format!("{} measurements failed, see above", self.notes.len())),
        }
    }

    /// Prints and saves the tables after every round, so that an interrupted run has a result.
    fn print(&self) -> Done {
        let text = format!(
            "{}\n{}\n{}",
            report::head(self),
            report::table(self, |_| true),
            report::notes(self)
        );
        println!("\n{text}");
        let folder = profile::folder()?;
        report::save(&folder.join("compare.md"), &text)
    }

    fn contenders(&self, row: Row) -> Vec<Contender> {
        if row == Row::Ceiling {
            return vec![Contender::Ceiling];
        }
        match (row, self.options.targets) {
            (Row::Behind | Row::Permissions, Targets::Kafka) => vec![],
            (Row::Behind | Row::Permissions, _) | (_, Targets::Ringlog) => {
                vec![Contender::Ringlog]
            }
            (_, Targets::Kafka) => vec![Contender::Kafka],
            (_, Targets::Both) if self.round.is_multiple_of(2) => vec![Contender::Ringlog, Contender::Kafka],
            (_, Targets::Both) => vec![Contender::Kafka, Contender::Ringlog],
        }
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
    fn measure(&self, session: &mut Session) -> Done {
        match self.row {
            Row::Produce => produce::large(self, session),
            Row::Batches => produce::batches(self, session),
            Row::Small => produce::small(self, session),
            Row::Ceiling => produce::ceiling(self, session),
            Row::Latency => latency::measure(self, session),
            Row::Consume => reading::hot(self, session),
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
        }
    }

    /// Creates an empty data directory for this broker, which is not warm yet.
    pub fn home(&self, session: &mut Session) -> Done<Home> {
        session.is_unsteady = false;
        Home::make(session, self.contender, self.place)
    }

    /// Adds a figure to a line of this row.
    pub fn add(&self, session: &mut Session, what: &str, unit: &'static str, goal: Goal, value: f64) {
        self.add_to(self.row, session, what, unit, goal, value);
    }

    /// Adds a figure to a line of another row.
    pub fn add_to(
        &self,
        row: Row,
        session: &mut Session,
        what: &str,
        unit: &'static str,
        goal: Goal,
        value: f64,
    ) {
        let what = format!("{what}{}", self.suffix);
        eprintln!("   {what}: {} {unit}", super::figures::number(value));
        session.figures.add(row, &what, unit, goal, self.contender, value);
        if session.is_unsteady {
            session.figures.add_unsteady(row, &what, unit, self.contender);
        }
    }

    /// Marks a line whose load used its whole core.
    pub fn mark(&self, row: Row, session: &mut Session, what: &str, unit: &'static str, report: &Report) {
        if report.is_load_saturated() {
            let what = format!("{what}{}", self.suffix);
            session.figures.add_saturated(row, &what, unit, self.contender);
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
            Goal::None,
            share,
        );
    }

    /// Measures the disk without a broker, in the same minute as the row.
    fn measure_disk(&self, session: &mut Session) {
        if self.contender == Contender::Ceiling {
            return; // it writes nothing
        }
        session.is_unsteady = false;
        std::thread::sleep(session.options.scale.settle);
        match load::disk(session, self.place) {
            Ok(figures) => {
                for (what, unit, value) in figures {
                    self.add(session, what, unit, Goal::None, value);
                }
            }
            Err(why) => {
                session
                    .not_done
                    .insert(format!("the disk was not measured ({why})"));
            }
        }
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
        let measured = session.options.scale.measured;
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
