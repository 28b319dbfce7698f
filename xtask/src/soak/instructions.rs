//! Counts the instructions that the broker executes for a record, outside the kernel. Times on a shared machine vary too much to show
//! that a feature has added some percent.

use std::path::{Path, PathBuf};
use std::time::Instant;

use crate::compare::{Broker, Cluster, Home};
use crate::ports::free_port;
use crate::shell::{self, Done};

struct Load {
    topic: &'static str,
    /// Arguments of `ringlog bench`. With one request in flight, the count does not depend on timing. Batches between 32 and 512 KiB are
    /// the exception: they go through the journal during a checkpoint, which costs a copy and a checksum.
    arguments: &'static str,
    records: u64,
}

/// The loads of one shard, with their budgets for each record: about a tenth above the count on x86-64. A commit that raises one says what
/// users get for that.
const LOADS: [(Load, u64); 4] = [
    (
        Load {
            topic: "single",
            arguments: "produce --in-flight 1 --batch-records 1 --record-bytes 100",
            records: 2_000,
        },
        16_400,
    ),
    (
        Load {
            topic: "journaled",
            arguments: "produce --in-flight 1 --batch-records 15 --partitions 6",
            records: 20_000,
        },
        4_650,
    ),
    (
        Load {
            topic: "direct",
            arguments: "produce --in-flight 1 --batch-records 512 --partitions 6",
            records: 20_000,
        },
        1_910,
    ),
    (
        Load {
            topic: "consumed",
            arguments: "latency --in-flight 1 --batch-records 1 --rate 50",
            records: 300,
        },
        36_500,
    ),
];

/// Three replicas and a consumer, as fast as valgrind allows. At 50 records a second, the idle fetches of followers would decide the count.
const REPLICATED: Load = Load {
    topic: "replicated",
    arguments: "latency --in-flight 1 --batch-records 1 --rate 1000 --partitions 96 --replication-factor 3",
    records: 2_000,
};
/// The instruction budget of the replicated load with 16 shards, in percent of the count with four.
const PERCENT_WITH_16_SHARDS_MAX: u64 = 130;

pub fn count(binary: &Path) -> Done {
    shell::all_of([of_one_shard(binary), of_many_shards(binary)])
}

fn of_one_shard(binary: &Path) -> Done {
    let home = counted_home(binary, "instructions")?;
    let brokers = [home.start()?];
    shell::all_of(LOADS.iter().zip((1..).step_by(2)).map(|((load, budget), dump)| {
        let each = load.count(binary, &brokers, dump)?;
        judge(load.arguments, each, *budget)
    }))
}

fn of_many_shards(binary: &Path) -> Done {
    let few = of_cluster(binary, 4)?;
    shell::step(&format!(
        "three brokers with 4 shards: {few} instructions a record"
    ));
    let budget = few * PERCENT_WITH_16_SHARDS_MAX / 100;
    judge("three brokers with 16 shards", of_cluster(binary, 16)?, budget)
}

fn of_cluster(binary: &Path, shards: usize) -> Done<u64> {
    let voters = (1..=3).map(|id| Ok(format!("{id}@127.0.0.1:{}", free_port()?)));
    let store = format!(
        "ringlog.store=quorum://{}",
        voters.collect::<Done<Vec<_>>>()?.join(",")
    );
    let homes = (1..=3).map(|id| {
        let home = counted_home(binary, &format!("instructions-{id}"))?.with_shards(shards);
        // Under valgrind, a broker may not answer for seconds.
        let timeouts = [
            "broker.session.timeout.ms=30000",
            "controller.quorum.fetch.timeout.ms=15000",
            "ringlog.handover.timeout.ms=30000",
        ];
        Ok(home
            .with_settings(&[&store, &format!("node.id={id}")])
            .with_settings(&timeouts))
    });
    let homes = homes.collect::<Done<Vec<_>>>()?;
    REPLICATED.count(binary, &Cluster::start(homes)?.brokers, 1)
}

fn counted_home(binary: &Path, name: &str) -> Done<Home> {
    let home = Home::of_ringlog(binary, &std::env::temp_dir(), name)?;
    let out_file = format!("--callgrind-out-file={}", counts_file(&home).display());
    let valgrind = ["valgrind", "--quiet", "--tool=callgrind", &out_file];
    let home = home.with_wrapper(valgrind.map(str::to_owned).to_vec());
    Ok(home.with_settings(&["ringlog.io.backend=epoll"])) // valgrind cannot follow io_uring
}

fn counts_file(home: &Home) -> PathBuf {
    home.path().join("counts")
}

fn judge(what: &str, each: u64, budget: u64) -> Done {
    let line = format!("{what}: {each} instructions a record, of {budget}");
    shell::step(&line);
    (each <= budget).then_some(()).ok_or(line)
}

impl Load {
    /// The instructions of all brokers for each record. This makes the dumps `dump` and `dump + 1`.
    fn count(&self, binary: &Path, brokers: &[Broker], dump: u32) -> Done<u64> {
        let mut bench = shell::program(binary);
        bench.arg("bench").args(self.arguments.split(' '));
        bench.args(["--bootstrap", &brokers[0].bootstrap(), "--topic", self.topic]);
        bench.args(["--records", &self.records.to_string()]);
        shell::output(&mut bench)?; // creates the topic
        let (loaded, took) = counted(brokers, dump, || {
            let began = Instant::now();
            shell::output(&mut bench).map(|_| began.elapsed())
        })?;
        // Timers run with or without records, and more of them on a slow machine, where the load takes longer.
        let (idle, ()) = counted(brokers, dump + 1, || {
            std::thread::sleep(took);
            Ok(())
        })?;
        let of_records = loaded
            .checked_sub(idle)
            .ok_or("an idle broker does more than a busy one")?;
        Ok(of_records / self.records)
    }
}

/// The instructions of all brokers during `work`. callgrind numbers the dumps of a process, from 1.
fn counted<T>(brokers: &[Broker], dump: u32, work: impl FnOnce() -> Done<T>) -> Done<(u64, T)> {
    let control = |flag| {
        let pids = brokers.iter().map(|broker| broker.pid().to_string());
        shell::output(shell::program("callgrind_control").arg(flag).args(pids))
    };
    control("--zero")?;
    let result = work()?;
    control("--dump")?;
    let mut sum = 0;
    for broker in brokers {
        let counts = shell::read(&counts_file(broker.home()).with_extension(dump.to_string()))?;
        sum += total(&counts).ok_or("callgrind has written no total")?;
    }
    Ok((sum, result))
}

fn total(dump: &str) -> Option<u64> {
    dump.lines()
        .find_map(|line| line.strip_prefix("summary: ")?.parse().ok())
}
