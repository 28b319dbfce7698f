//! An Apache Kafka broker, which is also a controller, with the JVM options of Kafka's start script.

use super::broker::Home;
use super::case::Disk;
use super::cluster::Cluster;
use super::session::Session;
use crate::shell::{self, Done};
use std::fs;
use std::path::Path;
use std::process::Command;

/// Any id works. This one is "ringlog-compare1" in base 64.
const CLUSTER_ID: &str = "cmluZ2xvZy1jb21wYXJlMQ";
/// Heap size and `KAFKA_JVM_PERFORMANCE_OPTS` of Kafka's start scripts.
const JVM: [&str; 10] = [
    "-Xmx1G",
    "-Xms1G",
    "-server",
    "-XX:+UseG1GC",
    "-XX:MaxGCPauseMillis=20",
    "-XX:InitiatingHeapOccupancyPercent=35",
    "-XX:+ExplicitGCInvokesConcurrent",
    "-XX:MaxInlineLevel=15",
    "-Djava.awt.headless=true",
    "-Dorg.slf4j.simpleLogger.defaultLogLevel=info",
];
/// Kafka prints this when it is ready.
pub const READY: &str = "Kafka Server started";

/// Writes the properties and formats the storage. Addresses, the replicas of a single broker and two delays differ from Kafka's defaults. By
/// default, Kafka deletes the files of a deleted topic after a minute, which would be during the measurement of the next topic.
pub fn prepare(jars: &Path, home: &Home, node_id: usize, voters: &[String], further: &[String]) -> Done {
    let properties = home.path().join("server.properties");
    let (_, controller) = voters[node_id - 1]
        .split_once('@')
        .ok_or("a voter has no address")?;
    let (replicas, voters, listeners) = (voters.len(), voters.join(","), home.listeners());
    let log_dirs = Vec::from_iter(home.paths().map(|path| path.join("data").display().to_string()));
    let text = format!(
        "process.roles=broker,controller\nnode.id={node_id}\ncontroller.quorum.voters={voters}\n\
         controller.listener.names=CONTROLLER\nlisteners={listeners},CONTROLLER://{controller}\n\
         listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT\nlog.dirs={}\n\
         offsets.topic.replication.factor={replicas}\ntransaction.state.log.replication.factor=1\ntransaction.state.log.min.isr=1\n\
         log.initial.task.delay.ms=1000\nlog.segment.delete.delay.ms=1000\n{}\n",
        log_dirs.join(","),
        further.join("\n")
    );
    fs::write(&properties, text).map_err(|why| format!("{}: {why}", properties.display()))?;
    let mut format = shell::program("java");
    format
        .arg("-Xmx256m")
        .arg("-cp")
        .arg(format!("{}/*", jars.display()));
    format.args(["kafka.tools.StorageTool", "format", "-t", CLUSTER_ID, "-c"]);
    shell::output(format.arg(&properties)).map(|_| ())
}

/// The version in the name of the broker's jar.
pub fn version(jars: &Path) -> Option<String> {
    fs::read_dir(jars).ok()?.flatten().find_map(|jar| {
        let name = jar.file_name().into_string().ok()?;
        Some(name.strip_prefix("kafka_2.13-")?.strip_suffix(".jar")?.to_owned())
    })
}

/// Makes Kafka create new partitions on this disk, by cordoning its other log directory (KIP-1066).
pub fn select_disk(session: &Session, cluster: &Cluster, disk: Disk) -> Done {
    for (id, home) in (1_u32..).zip(cluster.homes()) {
        if let Some(other) = home.paths().find(|path| *path != home.path_on(disk)) {
            let cordon = format!("cordoned.log.dirs={}", other.join("data").display());
            cluster.command(session, &["config", "set", "--broker", &id.to_string(), &cordon])?;
        }
    }
    Ok(())
}

/// Appends lines to Kafka's properties. If two lines set one property, the last one counts.
pub fn add_properties(home: &Path, lines: &str) -> Done {
    let path = home.join("server.properties");
    let text = format!("{}{lines}\n", shell::read(&path)?);
    fs::write(&path, text).map_err(|why| format!("{}: {why}", path.display()))
}

/// Appends the program and its arguments to a command that pins it to a core.
pub fn serve(command: &mut Command, jars: &Path, home: &Path) {
    command.arg("java").args(JVM);
    command.arg("-cp").arg(format!("{}/*", jars.display()));
    command.arg("kafka.Kafka").arg(home.join("server.properties"));
}
