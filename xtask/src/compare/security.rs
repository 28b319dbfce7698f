//! The cost of security: encrypted connections, their handshakes, and authorization.

use super::broker::{Broker, LOAD_CORE, pinned};
use super::load::{Length, Load, Report, Running, start};
use super::reading::{TOPIC, fill};
use super::session::{Run, Session};
use super::{latency, produce};
use crate::shell::{self, Done};
use std::time::Duration;

/// The stream runs alone for this time before the handshakes begin.
const LEAD: Duration = Duration::from_secs(2);
/// Each measurement with and without authorization runs this many times on one broker.
const TURNS: u32 = 3;
/// The entries are for the product of these: prefixes of topics, and users.
const PREFIXES: u32 = 1_000;
const USERS: u32 = 10;

pub fn tls(run: &Run<'_>, session: &mut Session) -> Done {
    let home = run.home(session)?.with_tls()?;
    let broker = home.start()?;
    fill(session, &broker)?;
    let reader = Load::new("consume --connections 4 --again").encrypted();
    run.warm_on(session, &broker, &reader, TOPIC)?;
    let report = run.timed(session, &broker, &reader, TOPIC)?;
    let name = "consume through TLS 1.3, hot";
    let mut add = |unit, value| run.add(session, name, unit, value);
    add("MB/s", report.number("mb_per_s")?);
    add("CPU s/GB", report.cpu_seconds_per_gb()?);
    add("load's core busy %", report.load_busy() * 100.0);
    run.mark(run.case.row, session, name, "MB/s", &report);
    handshakes(run, session, &broker)
}

fn handshakes(run: &Run<'_>, session: &mut Session, broker: &Broker<'_>) -> Done {
    run.warm_by(session, |session, length| {
        let Length::Seconds(_, seconds) = length else {
            return Err("a warm-up has a length".to_owned());
        };
        connect(session, broker, seconds, false)?
            .finish()?
            .number("connections_per_s")
    })?;
    let report = connect(session, broker, session.options.scale.measured, false)?.finish()?;
    let name = "connections with a full handshake, 8 at a time";
    let cpu = report.broker_seconds()? * 1e6 / report.number("connections")?;
    let mut add = |unit, value| run.add(session, name, unit, value);
    add("connections/s", report.number("connections_per_s")?);
    add("p99 ms", report.milliseconds("p99_us")?);
    add("broker CPU us/connection", cpu);
    add("load's core busy %", report.load_busy() * 100.0);

    let stream = latency::stream();
    run.warm(session, broker, &stream)?;
    let length = Length::Seconds(LEAD, session.options.scale.measured);
    let alone = stream.run(session, broker, "stream-alone", length)?;
    let running = stream.begin(session, broker, "stream-beside", length)?;
    std::thread::sleep(LEAD);
    let connecting = connect(session, broker, session.options.scale.measured, true)?;
    let beside = running.finish()?;
    let connected = connecting.finish()?;
    let name = "10,000 records/s end to end, without TLS";
    for (when, report) in [("alone", alone), ("during the handshakes", beside)] {
        let p99 = report.milliseconds("p99_us")?;
        run.add(session, &format!("{name}, {when}"), "p99 ms", p99);
    }
    let rate = connected.number("connections_per_s")?;
    run.add(session, "the handshakes meanwhile", "connections/s", rate);
    Ok(())
}

/// In the background, handshakes leave the load's core to the stream, so that the broker alone can delay it.
fn connect(
    session: &Session,
    broker: &Broker<'_>,
    seconds: Duration,
    is_in_background: bool,
) -> Done<Running> {
    let mut command = pinned(LOAD_CORE);
    if is_in_background {
        command.args(["chrt", "--idle", "0"]);
    }
    command.arg(&session.binary);
    command.args(["bench", "connections", "--json", "--at-once", "8"]);
    command.args(["--seconds", &seconds.as_secs_f64().to_string()]);
    command.args(["--watch-pid", &broker.pid().to_string()]);
    broker.encrypted()?.add_to(&mut command);
    start(command)
}

/// Both states alternate on one broker. Each request has one record, so that the checks have the largest share.
pub fn permissions(run: &Run<'_>, session: &mut Session) -> Done {
    let settings = [
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users=User:nobody",
        "allow.everyone.if.no.acl.found=true",
    ];
    let home = run.home(session)?.with_settings(&settings);
    let broker = home.start()?;
    let load = produce::one_record();
    run.warm(session, &broker, &load)?;
    let seconds = Length::Seconds(Duration::from_secs(1), session.options.scale.measured / TURNS);
    let (mut without, mut with) = (0.0, 0.0);
    for turn in 0..TURNS {
        let measured = load.run(session, &broker, &format!("open-{turn}"), seconds)?;
        without += tell(run, session, "without entries", &measured)?;
        change(session, &broker, "add")?;
        let measured = load.run(session, &broker, &format!("permitted-{turn}"), seconds)?;
        with += tell(
            run,
            session,
            &format!("with {} entries", PREFIXES * USERS),
            &measured,
        )?;
        change(session, &broker, "remove")?;
    }
    let name = "with access control entries against without";
    run.add(session, name, "times", with / without);
    Ok(())
}

fn tell(run: &Run<'_>, session: &mut Session, state: &str, report: &Report) -> Done<f64> {
    let name = format!("produce, 1 record of 1 KiB a request, {state}");
    let rate = report.number("records_per_s")?;
    run.add(session, &name, "records/s", rate);
    let cpu = report.cpu_us_per_record()?;
    run.add(session, &name, "broker CPU us/record", cpu);
    Ok(rate)
}

/// Adds or removes entries for topics of many tenants, and the one that lets the load produce. The last entry to go is the first to come.
fn change(session: &Session, broker: &Broker<'_>, action: &str) -> Done {
    let acl = |principal: &str, topics: &[String]| {
        let mut command = shell::program(&session.binary);
        command.args([
            "acl",
            action,
            "--allow-principal",
            principal,
            "--operation",
            "all",
        ]);
        command.args([
            "--resource-pattern-type",
            "prefixed",
            "--bootstrap",
            &broker.bootstrap(),
        ]);
        command.args(topics.iter().flat_map(|topic| ["--topic", topic]));
        shell::output(&mut command).map(|_| ())
    };
    let tenants: Vec<String> = (0..PREFIXES)
        .map(|tenant| format!("tenant-{tenant:04}-"))
        .collect();
    for user in 0..USERS {
        acl(&format!("User:user-{user}"), &tenants)?;
    }
    acl("User:ANONYMOUS", &["permitted-".to_owned()])
}
