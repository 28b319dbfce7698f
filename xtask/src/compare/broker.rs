//! A broker process with its own data directory.

use super::case::Disk;
use super::certificate::Certificate;
use super::place::Folder;
use super::session::Session;
use super::{kafka, process};
use crate::ports::free_port;
use crate::shell::{self, Done};
use std::fs;
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant, SystemTime};

/// The longest time for a broker to start or to stop.
const TIMEOUT: Duration = Duration::from_secs(300);
const POLL: Duration = Duration::from_millis(20);
/// The core of a single broker, and the core of its load.
pub const BROKER_CORE: &str = "0";
pub const LOAD_CORE: &str = "1";
/// Several brokers share both cores with their load.
pub const BOTH_CORES: &str = "0,1";
/// Shards for cores that the machine lacks are not pinned, and so share the core of their process.
const FIRST_ABSENT_CORE: usize = 900;
/// The cache is full during a turn, as under a lasting load. A shard with less than 32 MiB copies more.
pub const CACHE_BYTES_PER_SHARD: usize = 32 << 20;

/// The server that a run measures.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Contender {
    Ringlog,
    Kafka,
    /// A second ringlog: another build, or other settings.
    Other,
}

impl Contender {
    pub fn name(self) -> &'static str {
        match self {
            Contender::Ringlog => "ringlog",
            Contender::Kafka => "Kafka",
            Contender::Other => "other",
        }
    }

    pub fn is_ringlog(self) -> bool {
        matches!(self, Contender::Ringlog | Contender::Other)
    }
}

/// Data, ports and settings of a broker. They survive its processes.
pub struct Home {
    pub contender: Contender,
    pub port: u16,
    /// Has a listener only if the session has a certificate.
    pub tls_port: u16,
    admin_port: u16,
    pub cores: &'static str,
    folder: Folder,
    /// Has Kafka's second log directory.
    cloud_folder: Option<Folder>,
    has_tls: bool,
    jars: Option<PathBuf>,
    binary: PathBuf,
    shards: usize,
    /// Settings for ringlog, as on its command line.
    settings: Vec<String>,
    /// A program and its arguments, which run the broker and keep its process id.
    wrapper: Vec<String>,
}

impl Home {
    /// Creates an empty one below `place`, for a single broker.
    pub fn make(session: &Session, contender: Contender, place: &Path) -> Done<Home> {
        Home::of_ringlog(&session.binary, place, contender.name())?.for_contender(
            session,
            contender,
            1,
            &voters(1)?,
        )
    }

    /// Creates the homes of a cluster that takes turns. ringlog's are on `disk`, and Kafka has a log directory on each disk of the run.
    pub fn of_cluster(session: &Session, contender: Contender, disk: Disk) -> Done<Vec<Home>> {
        let voters = voters(session.options.suite.broker_count())?;
        let places = session.places(if contender.is_ringlog() { disk } else { Disk::Local });
        let home = |(index, place): (usize, &PathBuf)| {
            let name = format!("{}-{}", contender.name(), index + 1);
            let cloud = session.cloud_disks.get(index).filter(|_| !contender.is_ringlog());
            let home = Home {
                cloud_folder: cloud
                    .map(|disk| Folder::make(disk.mount_point(), &name))
                    .transpose()?,
                ..Home::of_ringlog(&session.binary, place, &name)?
            };
            home.for_contender(session, contender, index + 1, &voters)?
                .for_turns()
        };
        places.iter().enumerate().map(home).collect()
    }

    fn for_contender(
        mut self,
        session: &Session,
        contender: Contender,
        node_id: usize,
        voters: &[String],
    ) -> Done<Home> {
        let options = &session.options;
        self.contender = contender;
        self.shards = options.shards;
        self.jars.clone_from(&session.jars);
        self.has_tls = session.certificate.is_some();
        let tls = Vec::from_iter(
            session
                .certificate
                .iter()
                .flat_map(Certificate::broker_properties),
        );
        self.settings = [tls.as_slice(), &options.settings].concat();
        if voters.len() > 1 {
            self.cores = BOTH_CORES;
            let store = format!("ringlog.store=quorum://{}", voters.join(","));
            self.settings.extend([store, format!("node.id={node_id}")]);
        }
        match contender {
            Contender::Other => {
                self.binary = options.other_binary.clone().unwrap_or(self.binary);
                self.settings.extend_from_slice(&options.other_settings);
            }
            Contender::Kafka => kafka::prepare(self.jars()?, &self, node_id, voters, &tls)?,
            Contender::Ringlog => {}
        }
        Ok(self)
    }

    /// Creates the folders of a ringlog outside a comparison.
    pub fn of_ringlog(binary: &Path, place: &Path, name: &str) -> Done<Home> {
        Ok(Home {
            contender: Contender::Ringlog,
            port: free_port()?,
            tls_port: free_port()?,
            admin_port: free_port()?,
            cores: BROKER_CORE,
            folder: Folder::make(place, name)?,
            has_tls: false,
            jars: None,
            binary: binary.to_owned(),
            shards: 1,
            settings: Vec::new(),
            cloud_folder: None,
            wrapper: Vec::new(),
        })
    }

    pub fn with_wrapper(self, wrapper: Vec<String>) -> Home {
        Home { wrapper, ..self }
    }

    pub fn with_shards(self, shards: usize) -> Home {
        Home { shards, ..self }
    }

    /// Properties of ringlog. Kafka ignores them.
    pub fn with_settings(mut self, settings: &[&str]) -> Home {
        self.settings
            .extend(settings.iter().map(|setting| (*setting).to_owned()));
        self
    }

    /// Both brokers apply retention every second, not every five minutes. The files of a deleted topic stay for 0.1 s, not a minute.
    /// A new group waits 0.2 s for its members, not 3 s.
    fn for_turns(mut self) -> Done<Home> {
        let properties = [
            "log.retention.check.interval.ms=1000",
            "log.segment.delete.delay.ms=100",
            "group.initial.rebalance.delay.ms=200",
        ];
        if self.contender == Contender::Kafka {
            kafka::add_properties(self.path(), &properties.join("\n"))?;
        }
        // These come first, so that --set overrides them.
        let cache = format!("ringlog.cache.bytes={}", self.shards * CACHE_BYTES_PER_SHARD);
        self.settings
            .splice(..0, properties.map(str::to_owned).into_iter().chain([cache]));
        Ok(self)
    }

    /// The listeners for clients, as the value of the property `listeners`.
    pub fn listeners(&self) -> String {
        let plain = format!("PLAINTEXT://127.0.0.1:{}", self.port);
        match self.has_tls {
            true => format!("{plain},SSL://127.0.0.1:{}", self.tls_port),
            false => plain,
        }
    }

    pub fn path(&self) -> &Path {
        self.folder.path()
    }

    /// The folder with the data on this disk. Only Kafka can have more than one.
    pub fn path_on(&self, disk: Disk) -> &Path {
        let cloud = self.cloud_folder.as_ref().filter(|_| disk == Disk::Cloud);
        cloud.unwrap_or(&self.folder).path()
    }

    /// The folders on all disks.
    pub fn paths(&self) -> impl Iterator<Item = &Path> {
        std::iter::once(&self.folder)
            .chain(&self.cloud_folder)
            .map(Folder::path)
    }

    fn jars(&self) -> Done<&Path> {
        self.jars
            .as_deref()
            .ok_or_else(|| "Kafka's jars are not installed".into())
    }

    /// Starts a broker and waits until it is ready.
    pub fn start(self) -> Done<Broker> {
        let mut broker = self.spawn()?;
        broker.wait_until_ready()?;
        Ok(broker)
    }

    /// Starts a broker without waiting.
    pub fn spawn(self) -> Done<Broker> {
        let (child, spawned_at) = self.process()?;
        Ok(Broker {
            home: self,
            child,
            spawned_at,
        })
    }

    fn process(&self) -> Done<(Child, SystemTime)> {
        let mut command = pinned(self.cores);
        command.args(&self.wrapper);
        match self.contender {
            Contender::Ringlog | Contender::Other => {
                command.arg(&self.binary);
                let cores = match self.shards {
                    1 if self.cores == BROKER_CORE => BROKER_CORE.to_owned(),
                    count => format!("{FIRST_ABSENT_CORE}-{}", FIRST_ABSENT_CORE + count - 1),
                };
                command.args(["serve", "--cores", &cores, "--data-dir"]);
                command.arg(self.path().join("data"));
                command.args(["--admin", &format!("127.0.0.1:{}", self.admin_port)]);
                command.args(["--set", &format!("listeners={}", self.listeners())]);
                for setting in &self.settings {
                    command.args(["--set", setting]);
                }
            }
            Contender::Kafka => kafka::serve(&mut command, self.jars()?, self.path()),
        }
        let said = self.said();
        let out = fs::File::create(&said).map_err(|why| format!("{}: {why}", said.display()))?;
        let err = out.try_clone().map_err(|why| why.to_string())?;
        let spawned_at = SystemTime::now();
        let child = command
            .stdin(Stdio::null())
            .stdout(out)
            .stderr(err)
            .spawn()
            .map_err(|why| format!("{}: {why}", shell::line(&command)))?;
        Ok((child, spawned_at))
    }

    fn said(&self) -> PathBuf {
        self.path().join("output.txt")
    }
}

/// A running broker; killed when dropped.
pub struct Broker {
    home: Home,
    child: Child,
    pub spawned_at: SystemTime,
}

impl Broker {
    pub fn home(&self) -> &Home {
        &self.home
    }

    pub fn is_running(&mut self) -> bool {
        matches!(self.child.try_wait(), Ok(None))
    }

    pub fn pid(&self) -> u32 {
        self.child.id() // taskset and setpriv replace themselves with the broker
    }

    pub fn bootstrap(&self) -> String {
        format!("127.0.0.1:{}", self.home.port)
    }

    pub fn wait_until_ready(&mut self) -> Done {
        let marker = match self.home.contender {
            Contender::Ringlog | Contender::Other => "ringlog ready:",
            Contender::Kafka => kafka::READY,
        };
        let began = Instant::now();
        while !fs::read_to_string(self.home.said()).is_ok_and(|text| text.contains(marker)) {
            let ended = self.child.try_wait().map_err(|why| why.to_string())?;
            if ended.is_some() || began.elapsed() > TIMEOUT {
                return Err(format!(
                    "{} did not become ready:\n{}",
                    self.home.contender.name(),
                    self.said()
                ));
            }
            std::thread::sleep(POLL);
        }
        let port = self.home.port;
        TcpStream::connect(("127.0.0.1", port)).map_err(|why| format!("port {port}: {why}"))?;
        Ok(())
    }

    /// The last lines that the broker printed.
    pub fn said(&self) -> String {
        let text = fs::read_to_string(self.home.said()).unwrap_or_default();
        let lines: Vec<&str> = text.lines().collect();
        let from = lines.len().saturating_sub(30);
        lines.get(from..).unwrap_or_default().join("\n")
    }

    /// Stops the broker with SIGTERM, so that it moves its leaders first.
    pub fn stop(&mut self) -> Done {
        process::terminate(self.pid())?;
        let began = Instant::now();
        while self.is_running() {
            if began.elapsed() > TIMEOUT {
                return Err(format!(
                    "{} did not stop:\n{}",
                    self.home.contender.name(),
                    self.said()
                ));
            }
            std::thread::sleep(POLL);
        }
        Ok(())
    }

    /// Starts a new process on the same data, without waiting until it is ready.
    pub fn respawn(&mut self) -> Done {
        self.kill();
        (self.child, self.spawned_at) = self.home.process()?;
        Ok(())
    }

    /// Kills the broker (SIGKILL).
    pub fn kill(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl Drop for Broker {
    fn drop(&mut self) {
        self.kill();
    }
}

/// The voters of a metadata quorum, each as `ID@HOST:PORT`.
fn voters(count: usize) -> Done<Vec<String>> {
    (1..=count)
        .map(|id| Ok(format!("{id}@127.0.0.1:{}", free_port()?)))
        .collect()
}

/// Prefix of a command that runs on these cores only and is killed when this process ends.
pub fn pinned(cores: &str) -> Command {
    let mut command = if shell::have("setpriv") {
        let mut command = shell::program("setpriv");
        command.args(["--pdeathsig", "KILL", "taskset"]);
        command
    } else {
        shell::program("taskset")
    };
    command.args(["-c", cores]);
    command
}
