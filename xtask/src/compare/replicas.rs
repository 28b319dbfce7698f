//! The cost of three replicas. All three brokers share one core. Kafka has no column: three JVMs there never get warm.

use super::broker::{Broker, Home};
use super::figures::{CPU, P99, RATE};
use super::load::{Length, Load};
use super::process;
use super::row::Row;
use super::session::{Run, Session};
use super::spread::Spread;
use super::{latency, turn};
use crate::ports::free_port;
use crate::shell::Done;
use std::time::Duration;

const BROKER_IDS: [u32; 3] = [1, 2, 3];

pub fn measure(run: &Run<'_>, session: &mut Session) -> Done {
    let voter = |id: &u32| Ok(format!("{id}@127.0.0.1:{}", free_port()?));
    let voters = BROKER_IDS.iter().map(voter).collect::<Done<Vec<_>>>()?;
    let store = format!("ringlog.store=quorum://{}", voters.join(","));
    let home = |id: &u32| {
        let home = Home::named(session, run.contender, run.place, &format!("broker-{id}"))?;
        Ok(home.with_settings(&[&store, &format!("node.id={id}"), "default.replication.factor=3"]))
    };
    let homes = BROKER_IDS.iter().map(home).collect::<Done<Vec<_>>>()?;
    // None of them is ready before a majority runs.
    let starting = homes.iter().map(Home::spawn).collect::<Done<Vec<_>>>()?;
    let brokers = starting.into_iter().map(Broker::wait_until_ready);
    let brokers = brokers.collect::<Done<Vec<_>>>()?;

    let spread = Spread::of(Row::Replicas).ok_or("no load for three replicas")?;
    let light = format!("{}, three replicas on one core", turn::title(Row::Light));
    measure_load(run, session, &brokers, &latency::light(), "light", &light)?;
    measure_load(
        run,
        session,
        &brokers,
        &spread.load(),
        "spread",
        &turn::title(Row::Replicas),
    )
}

fn measure_load(
    run: &Run<'_>,
    session: &mut Session,
    brokers: &[Broker<'_>],
    load: &Load,
    topic: &str,
    name: &str,
) -> Done {
    let cpu_seconds = || {
        brokers
            .iter()
            .map(|broker| process::cpu_seconds(broker.pid()))
            .sum::<Done<f64>>()
    };
    let run_for = |time| load.run(session, &brokers[0], topic, Length::Seconds(Duration::ZERO, time));
    run_for(session.options.scale.turn_warm)?;
    let before = cpu_seconds()?;
    let report = run_for(session.options.scale.turn)?;
    let seconds = cpu_seconds()? - before;
    run.add(session, name, RATE, report.number("mb_per_s")?);
    run.add(session, name, CPU, seconds / (report.number("bytes")? / 1e9));
    run.add(session, name, P99, report.milliseconds("p99_us")?);
    Ok(())
}
