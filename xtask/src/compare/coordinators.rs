//! Cost of a large group, and latency of small transactions.

use super::broker::Contender;
use super::case::KAFKA_SYNCED;
use super::figures::number;
use super::load::{Length, Load, Report};
use super::session::{Run, Session};
use crate::shell::Done;

const PRODUCERS: [u32; 2] = [1, 16];

/// A heartbeat or a commit is one record of the report.
pub fn groups(run: &Run<'_>, session: &mut Session) -> Done {
    let members = session.options.scale.group_members;
    let home = run.home(session)?;
    let broker = home.start()?;
    let load = |protocol: &str, seconds: f64| {
        Load::new(&format!(
            "groups --members {members} --protocol {protocol} --seconds {seconds} --timeout-ms 300000"
        ))
    };
    run.warm_by(session, |session, length| {
        let Length::Seconds(_, seconds) = length else {
            return Err("a warm-up has a length".to_owned());
        };
        let load = load("consumer", seconds.as_secs_f64() / 2.0);
        let report = load.run(session, &broker, "warm-up", Length::All)?;
        report.part("commits")?.cpu_us_per_record()
    })?;
    for protocol in ["classic", "consumer"] {
        let load = load(protocol, session.options.scale.measured.as_secs_f64());
        let report = load.run(session, &broker, protocol, Length::All)?;
        let name = format!("{} members, {protocol} protocol", number(members.into()));
        let heartbeats = report.part("heartbeats")?;
        let commits = report.part("commits")?;
        let mut add = |unit, value| run.add(session, &name, unit, value);
        add("s until all have their partitions", report.number("stable_s")?);
        add("broker CPU us/heartbeat", heartbeats.cpu_us_per_record()?);
        add("offset commits/s", commits.number("records_per_s")?);
        add(
            "offset commits per CPU second",
            1e6 / commits.cpu_us_per_record()?,
        );
    }
    Ok(())
}

/// Each connection is a producer with transactions of one record. ringlog syncs what it acknowledges; Kafka is measured with and without.
pub fn transactions(run: &Run<'_>, session: &mut Session) -> Done {
    let home = run.home(session)?;
    let broker = home.start()?;
    let load = |producers: u32| Load::new(&format!("transactions --connections {producers} --partitions 4"));
    run.warm_by(session, |session, length| {
        let report = load(4).run(session, &broker, "warm-up", length)?;
        report.cpu_us_per_record()
    })?;
    if run.contender == Contender::Kafka {
        for producers in PRODUCERS {
            let topic = format!("transactions-{producers}");
            let report = run.timed(session, &broker, &load(producers), &topic)?;
            add_transactions(run, session, producers, "from the page cache", &report)?;
        }
        broker.command(
            session,
            &["config", "set", "--topic", "__transaction_state", KAFKA_SYNCED],
        )?;
    }
    for producers in PRODUCERS {
        let load = load(producers).topic_config(KAFKA_SYNCED);
        let report = run.timed(session, &broker, &load, &format!("synced-{producers}"))?;
        add_transactions(run, session, producers, "synced", &report)?;
    }
    Ok(())
}

fn add_transactions(
    run: &Run<'_>,
    session: &mut Session,
    producers: u32,
    durability: &str,
    report: &Report,
) -> Done {
    let name = format!("transactions of one record, producers: {producers}, {durability}");
    let mut add = |unit, value| run.add(session, &name, unit, value);
    add("transactions/s", report.number("records_per_s")?);
    add("commit p50 ms", report.milliseconds("p50_us")?);
    add("commit p99 ms", report.milliseconds("p99_us")?);
    add("broker CPU us/transaction", report.cpu_us_per_record()?);
    Ok(())
}
