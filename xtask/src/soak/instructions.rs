//! Counts the instructions that the broker executes for a record, outside the kernel. Times on a shared machine vary too much to show
//! that a feature has added some percent.

use std::path::Path;

use crate::compare::Home;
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
        budget: 16_500,
    },
    Load {
        topic: "batches",
        arguments: "produce --in-flight 1 --batch-records 63 --partitions 6",
        records: 20_000,
        budget: 2_700,
    },
    Load {
        topic: "consumed",
        arguments: "latency --in-flight 1 --batch-records 1 --rate 50",
        records: 300,
        budget: 46_000,
    },
];

pub fn count(binary: &Path) -> Done {
    let home = Home::of_ringlog(binary, &std::env::temp_dir(), "instructions")?;
    let counts = home.path().join("counts");
    let out_file = format!("--callgrind-out-file={}", counts.display());
    let valgrind = ["valgrind", "--quiet", "--tool=callgrind", &out_file];
    let home = home
        .with_wrapper(valgrind.map(str::to_owned).to_vec())
        .with_settings(&["ringlog.io.backend=epoll"]); // valgrind cannot follow io_uring
    let broker = home.start()?;
    let control = |flag| {
        shell::output(
            shell::program("callgrind_control")
                .arg(flag)
                .arg(broker.pid().to_string()),
        )
    };
    shell::all_of(LOADS.iter().zip(1..).map(|(load, dump)| {
        let mut bench = shell::program(binary);
        bench.arg("bench").args(load.arguments.split(' '));
        bench.args(["--bootstrap", &broker.bootstrap(), "--topic", load.topic]);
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

fn total(dump: &str) -> Option<u64> {
    dump.lines()
        .find_map(|line| line.strip_prefix("summary: ")?.parse().ok())
}
