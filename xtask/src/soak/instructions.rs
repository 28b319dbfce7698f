//! Counts the instructions that the broker executes for a record, outside the kernel. Times on a shared machine vary too much to show
//! that a feature has added some percent.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Stdio};

use crate::compare::{Folder, free_port};
use crate::shell::{self, Done};

struct Load {
    topic: &'static str,
    /// Arguments of `ringlog bench`. With one request in flight, the count does not depend on timing.
    arguments: &'static str,
    records: u64,
    /// For each record: about a tenth above the count on x86-64. A commit that raises it says what users get for that.
    budget: u64,
}

const LOADS: [Load; 3] = [
    Load {
        topic: "single",
        arguments: "produce --in-flight 1 --batch-records 1 --record-bytes 100",
        records: 2_000,
        budget: 34_000,
    },
    Load {
        topic: "batches",
        arguments: "produce --in-flight 1 --batch-records 63 --partitions 6",
        records: 20_000,
        budget: 3_100,
    },
    Load {
        topic: "consumed",
        arguments: "latency --in-flight 1 --batch-records 1 --rate 50",
        records: 300,
        budget: 68_000,
    },
];

/// Killed when dropped.
struct Broker(Child);

impl Drop for Broker {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

pub fn count(binary: &Path) -> Done {
    let folder = Folder::make(&std::env::temp_dir(), "instructions")?;
    let (counts, address) = (
        folder.path().join("counts"),
        format!("127.0.0.1:{}", free_port()?),
    );
    let broker = start(binary, &counts, &address, &folder.path().join("data"))?;
    let control = |flag| {
        shell::output(
            shell::program("callgrind_control")
                .arg(flag)
                .arg(broker.0.id().to_string()),
        )
    };
    shell::all_of(LOADS.iter().zip(1..).map(|(load, dump)| {
        let mut bench = shell::program(binary);
        bench.arg("bench").args(load.arguments.split(' '));
        bench.args(["--bootstrap", &address, "--topic", load.topic]);
        bench.args(["--records", &load.records.to_string()]);
        shell::output(&mut bench)?; // creates the topic
        control("--zero")?;
        shell::output(&mut bench)?;
        control("--dump")?;
        let total = total(&shell::read(&counts.with_extension(dump.to_string()))?);
        let each = total.ok_or("callgrind has written no total")? / load.records;
        let line = format!(
            "{}: {each} instructions a record, of {}",
            load.arguments, load.budget
        );
        shell::step(&line);
        (each <= load.budget).then_some(()).ok_or(line)
    }))
}

/// valgrind cannot follow io_uring.
fn start(binary: &Path, counts: &Path, address: &str, data: &Path) -> Done<Broker> {
    let mut command = shell::program("valgrind");
    command.args(["--quiet", "--tool=callgrind"]);
    command.arg(format!("--callgrind-out-file={}", counts.display()));
    command
        .arg(binary)
        .args(["serve", "--cores", "0", "--listen", address]);
    command.args(["--admin", &format!("127.0.0.1:{}", free_port()?)]);
    command
        .args(["--set", "ringlog.io.backend=epoll", "--data-dir"])
        .arg(data);
    let spawned = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn();
    let mut broker = Broker(spawned.map_err(|why| format!("{}: {why}", shell::line(&command)))?);
    let lines = broker.0.stdout.as_mut().map(|out| BufReader::new(out).lines());
    match lines.is_some_and(|lines| {
        lines
            .map_while(Result::ok)
            .any(|line| line.contains("ringlog ready:"))
    }) {
        true => Ok(broker),
        false => Err(format!("{} has ended before it was ready", shell::line(&command))),
    }
}

fn total(dump: &str) -> Option<u64> {
    dump.lines()
        .find_map(|line| line.strip_prefix("summary: ")?.parse().ok())
}
