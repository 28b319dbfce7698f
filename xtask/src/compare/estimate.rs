//! Estimates durations, so that a run can keep its time limit. The seconds are those of two slow virtual cores.

use super::broker::Contender;
use super::options::Options;
use super::row::Row;
use super::stage::Stage;
use std::time::Duration;

/// Formatting Kafka's storage, and starting it.
const KAFKA_START_S: f64 = 25.0;
/// Creating a turn's topic, and deleting it.
const TOPIC_S: f64 = 1.5;
/// Beyond its planned time, a turn of a workload forms groups, and waits for its last records.
const WORKLOAD_S: f64 = 1.5;
/// The rate of the workload `backlog`.
const BACKLOG_BYTES_PER_S: f64 = 50e6;
/// Filling a topic with large batches.
const FILL_BYTES_PER_S: f64 = 125e6;

/// The whole run, without a time limit.
pub fn duration(options: &Options) -> Duration {
    let has_turns = options.rows.iter().any(|row| row.stage().is_some());
    let warm_up = match has_turns && options.contenders.contains(&Contender::Kafka) {
        true => Duration::from_secs_f64(KAFKA_START_S) + options.scale.warm_max,
        false => Duration::ZERO,
    };
    let all_rounds = |(_, row)| rounds(options, row, options.rounds);
    warm_up + options.schedule().into_iter().map(all_rounds).sum()
}

/// The preparation of a row, and this many rounds.
pub fn rounds(options: &Options, row: Row, count: usize) -> Duration {
    let scale = &options.scale;
    let each_broker = match row {
        Row::Retention => 4.0 * scale.kept_bytes as f64 / FILL_BYTES_PER_S,
        Row::Spread1000x2 => f64::from(scale.partitions) / 70.0,
        _ => 2.0 * scale.turn.as_secs_f64(),
    };
    round(options, row) * count as u32
        + Duration::from_secs_f64(each_broker * options.contenders.len() as f64)
}

/// One round of a row on one disk, with all its brokers.
pub fn round(options: &Options, row: Row) -> Duration {
    let scale = &options.scale;
    let workload_s = match row {
        Row::Backlog => 2.0 * WORKLOAD_S + scale.backlog_bytes as f64 / BACKLOG_BYTES_PER_S,
        _ if row.stage() == Some(Stage::OfWorkload) => WORKLOAD_S,
        _ => 0.0,
    };
    let turn = (scale.warm_of(row) + scale.turn).as_secs_f64() + workload_s;
    let seconds = |who: Contender| {
        let start = if who == Contender::Kafka {
            KAFKA_START_S
        } else {
            0.0
        };
        match row {
            Row::Recover => 2.2 * start + scale.restart_bytes as f64 / FILL_BYTES_PER_S,
            Row::Rolling => {
                options.suite.broker_count() as f64 * (start + scale.downtime.as_secs_f64() + TOPIC_S)
            }
            Row::Disk => 9.0 + 7.0 * scale.disk_each.as_secs_f64(),
            _ => options.suite.durabilities().len() as f64 * (TOPIC_S + turn),
        }
    };
    Duration::from_secs_f64(options.contenders_of(row).into_iter().map(seconds).sum())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A summary that takes longer is not run on every release.
    #[test]
    fn the_summary_is_planned_for_less_than_its_time_limit() {
        let planned = duration(&Options::parse(&[]).expect("the defaults"));
        assert!((20..45).contains(&(planned.as_secs() / 60)), "{planned:?}");
    }
}
