//! One run of `compare`: options, programs and results.

use super::broker::Contender;
use super::case::{Case, Disk};
use super::certificate::Certificate;
use super::cluster::Cluster;
use super::dirty_limit::DirtyLimit;
use super::figures::{Figures, Mark};
use super::load::{self, Length, Load, Report};
use super::matrix::{self, Entry};
use super::options::Options;
use super::place::remove_leftovers;
use super::row::Row;
use super::{estimate, machine, profile, publish, report, restart, turns};
use crate::build;
use crate::cloud_disk::CloudDisk;
use crate::install;
use crate::shell::{self, Done};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

pub struct Session {
    pub options: Options,
    pub binary: PathBuf,
    pub jars: Option<PathBuf>,
    pub figures: Figures,
    pub notes: Vec<String>,
    /// One for each disk, or none without root.
    pub dirty_limits: Vec<DirtyLimit>,
    /// One for each broker of a cluster, or none.
    pub cloud_disks: Vec<CloudDisk>,
    pub certificate: Option<Certificate>,
    /// Rows whose first round has not begun.
    waiting: Vec<(Disk, Row)>,
    pub round: usize,
    /// The figures that the current run adds get these marks.
    pub marks: Vec<Mark>,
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
        let jars = has_kafka.then(install::newest_kafka).transpose()?;
        let binary = match &options.binary {
            Some(binary) => binary.clone(),
            None => build::release_broker()?,
        };
        let began = Instant::now();
        let version = shell::output(shell::program(&binary).arg("--version"))?;
        remove_leftovers(&options.data_dir);
        let cloud_count = if has_cloud {
            options.suite.broker_count()
        } else {
            0
        };
        let mount = |_| CloudDisk::mount(&options.data_dir, options.scale.cloud_disk_mib);
        let cloud_disks = (0..cloud_count)
            .map(mount)
            .collect::<Done<_>>()
            .map_err(with_advice)?;
        let certificate = options
            .rows
            .contains(&Row::Tls)
            .then(|| Certificate::make(&options.data_dir));
        let mut session = Session {
            options,
            binary,
            jars,
            figures: Figures::default(),
            notes: Vec::new(),
            dirty_limits: Vec::new(),
            cloud_disks,
            certificate: certificate.transpose()?,
            waiting,
            round: 0,
            marks: Vec::new(),
            began,
            rounds_begun: BTreeMap::new(),
            version: version.trim().to_owned(),
        };
        // Without the cloud disk, its place is the local one. A second limit there would restore the first.
        let disks = session
            .options
            .disks
            .iter()
            .filter(|disk| has_cloud || **disk == Disk::Local);
        let mut places = Vec::from_iter(disks.flat_map(|disk| session.places(*disk)));
        places.dedup();
        match places.iter().map(|place| DirtyLimit::set(place)).collect() {
            Ok(limits) => session.dirty_limits = limits,
            Err(why) if session.options.write => {
                return Err(format!("--write needs a limit of dirty pages: {why}"));
            }
            Err(why) => eprintln!(
                "Turns without fsync will measure the page cache, because dirty pages cannot be limited: {why}"
            ),
        }
        Ok(session)
    }

    pub fn run(mut self) -> Done {
        self.measure()?;
        if self.options.write {
            publish::store(self.entries())?;
            publish::describe(report::machine(&self))?;
        }
        self.outcome()
    }

    pub fn entries(&self) -> Vec<Entry> {
        matrix::entries(&self.figures, &self.options, &self.version)
    }

    /// Measures all rows, and prints their figures.
    pub fn measure(&mut self) -> Done {
        let planned = estimate::duration(&self.options).min(self.options.time_limit.unwrap_or(Duration::MAX));
        shell::step(&format!(
            "this run takes about {} minutes",
            planned.as_secs().div_ceil(60)
        ));
        if let Err(why) = turns::run(self) {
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
                    let run = Run {
                        case,
                        contender,
                        place,
                    };
                    run.attempt(self, |session| match row {
                        Row::Disk => run.measure_disk(session),
                        _ => restart::recover(&run, session),
                    });
                }
                report::save(self)?;
            }
        }
        println!("\n{}", report::save(self)?);
        self.progress("done");
        Ok(())
    }

    /// Fails if a measurement has failed.
    pub fn outcome(&self) -> Done {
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

    /// The folder for the data directory of each broker of a cluster, on this kind of disk.
    pub fn places(&self, disk: Disk) -> Vec<PathBuf> {
        let place = |index| match (disk, self.cloud_disks.get(index)) {
            (Disk::Cloud, Some(cloud)) => CloudDisk::mount_point(cloud).to_owned(),
            _ => self.options.data_dir.clone(),
        };
        (0..self.options.suite.broker_count()).map(place).collect()
    }

    /// The folder for the data directory of the first broker.
    pub fn place(&self, disk: Disk) -> PathBuf {
        self.places(disk).swap_remove(0)
    }

    /// Returns whether the time limit allows this round. The first rounds of all rows come before any further one. Further turns on
    /// the local disk come before those on the cloud disk, whose figures vary less.
    pub fn begin_round(&mut self, disk: Disk, row: Row, round: usize) -> bool {
        self.waiting.retain(|waiting| *waiting != (disk, row));
        let reserved = self.waiting.iter().map(|&(later_disk, later_row)| {
            let comes_first = (disk, later_disk) == (Disk::Cloud, Disk::Local) && later_row.stage().is_some();
            let count = if comes_first { self.options.rounds } else { 1 };
            estimate::rounds(&self.options, later_row, count)
        });
        let needed = match round {
            0 => Duration::ZERO,
            _ => estimate::round(&self.options, row) + reserved.sum(),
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

    /// Adds a figure to a line of this row.
    pub fn add(&self, session: &mut Session, what: &str, unit: &'static str, value: f64) {
        let case = self.case;
        eprintln!("   {what}: {} {unit}", super::figures::number(value));
        session.figures.add(case, what, unit, self.contender, value);
        for mark in &session.marks {
            session.figures.mark(case, what, unit, self.contender, *mark);
        }
    }

    /// Adds the processor time that the host withheld since `began`. A machine that gets less than it wants stands still for milliseconds,
    /// which then are the highest latencies.
    fn add_withheld(&self, session: &mut Session, began: (Instant, f64)) {
        session.marks.clear();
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

    /// Measures a load, with a profile if --perf asks for it.
    pub fn timed(
        &self,
        session: &Session,
        cluster: &Cluster,
        load: &Load,
        topic: &str,
        warmup: Duration,
        measured: Duration,
    ) -> Done<Report> {
        let length = Length::Seconds(warmup, measured);
        if !session.options.perf || session.round > 0 {
            return load.run(session, cluster, topic, length);
        }
        let case = self.case.suffix().replace(", ", "-").replace(' ', "-");
        let name = format!("{}{case}-{}-{topic}", self.case.row.name(), self.contender.name());
        let running = load.begin(session, cluster, topic, length)?;
        let recorded = profile::record(cluster.first(), &name, warmup, measured);
        let report = running.finish()?;
        eprintln!("{}", recorded?);
        let running = load.begin(
            session,
            cluster,
            topic,
            Length::Seconds(Duration::ZERO, Duration::from_secs(4)),
        )?;
        let counted = profile::count_syscalls(cluster.first());
        running.finish()?;
        eprintln!("{}", counted?);
        Ok(report)
    }
}
