//! A request displays as a command line. A shell and the parser must turn that line into the same request.

use clap::{CommandFactory, FromArgMatches, Parser};

use crate::{acl, cluster, config, group, mirror, quota, schema, topic, transaction, user};

#[derive(Parser)]
enum Command {
    Acl(crate::Acl),
    Audit(crate::Audit),
    #[command(subcommand)]
    Cluster(crate::ClusterAction),
    Config(crate::Config),
    Group(crate::Group),
    Mirror(crate::Mirror),
    Quota(crate::Quota),
    Reassign(crate::Reassign),
    Schema(crate::Schema),
    Topic(crate::Topic),
    Transaction(crate::Transaction),
    User(crate::User),
}

/// The flags of the innermost command, after a shell has read the line.
pub fn parse<F: FromArgMatches>(line: &str) -> F {
    let script = format!("printf '%s\\0' {line}");
    let printed = std::process::Command::new("bash").args(["-c", &script]).output();
    let words = String::from_utf8(printed.unwrap().stdout).unwrap();
    let matches = Command::command().try_get_matches_from(words.split_terminator('\0'));
    let mut matches = matches.unwrap_or_else(|error| panic!("{line}: {error}"));
    while let Some((_, inner)) = matches.remove_subcommand() {
        matches = inner;
    }
    F::from_arg_matches(&matches).unwrap()
}

macro_rules! round_trips {
    ($($flags:ty: $($line:literal),+;)*) => {$($(
        let line = concat!("ringlog ", $line);
        assert_eq!(parse::<$flags>(line).request().to_string(), line);
    )+)*};
}

/// Breaks in production: an operator pastes the command of a page, and it fails or does something else.
#[test]
fn every_field_of_a_request_survives_its_command_line() {
    round_trips! {
        acl::change::Add:
            "acl add --allow-principal User:a --allow-host ::1 --producer --idempotent --topic t --transactional-id x",
            "acl add --allow-principal 'User:*' --consumer --topic t --group g --resource-pattern-type prefixed";
        acl::change::Remove:
            "acl remove --deny-principal User:a --deny-host ::1 --operation describe-configs --cluster",
            "acl remove --delegation-token d --user-principal User:b --all";
        acl::check::Check: "acl check --principal User:a --operation read --topic t --host 10.0.0.1";
        acl::list::List: "acl list", "acl list --group g --resource-pattern-type any --principal User:a";
        crate::Audit: "audit --last 1000";
        cluster::activity::Activity: "cluster activity --broker 1 --history";
        cluster::balance::Balance: "cluster balance", "cluster balance --no-preview";
        cluster::clients::Clients: "cluster clients", "cluster clients --broker 1 --by software --search 'a b' --sort out --limit 5 --internal";
        cluster::decommission::Decommission:
            "cluster decommission 4 5", "cluster decommission 4 --directory /b --dry-run", "cluster decommission --from 3";
        cluster::elect_leaders::ElectLeaders: "cluster elect-leaders", "cluster elect-leaders t:0,1 --unclean";
        cluster::log_dirs::LogDirs: "cluster log-dirs", "cluster log-dirs --broker 1 --partitions";
        config::alter::Set: "config set a=b=c --topic t --dry-run", "config set a= --broker default";
        config::alter::Unset: "config unset a --group g --dry-run", "config unset root --broker-logger 1";
        config::describe::Describe: "config describe --broker 1 --all";
        group::delete::Delete: "group delete ''", "group delete --all --type streams --delete-all-internal-topics";
        group::describe::Describe:
            "group describe 'a b'", "group describe g --state --offsets --members --rebalances --topology --verbose";
        group::lag::Lag: "group lag --topic t", "group lag g --by topic --sort time --open-logs";
        group::list::List: "group list", "group list --state Stable --type share";
        group::remove_members::RemoveMembers:
            "group remove-members g --member m --instance i --reason r", "group remove-members g --all";
        group::reset_offsets::ResetOffsets:
            "group reset-offsets g --topic t:0 --to-earliest --share --dry-run",
            "group reset-offsets g --to-latest --delete-all-internal-topics",
            "group reset-offsets g --to-offset 5 --delete-internal-topic t",
            "group reset-offsets g --to-datetime=-1h", "group reset-offsets g --by-duration PT1H",
            "group reset-offsets g --shift-by=-5", "group reset-offsets g --to-current",
            "group reset-offsets g --to-offsets t:0=5,1=6 --to-offsets u:0=7";
        mirror::check::Check:
            "mirror check --source kafka",
            "mirror check --source SSL://a:1,b --source-config f --topic 'o.*' --exclude x --throttle 50MB --failback --no-acls";
        mirror::create::Create:
            "mirror create old --source kafka:9092",
            "mirror create old --source a --no-acls --group g --replication-factor 2 --tiered --no-quotas --follow-truncation";
        mirror::link::Alter:
            "mirror alter old --source a --source-config '' --throttle none --topic t --exclude '' --no-acls", "mirror alter old --acls";
        mirror::link::Delete: "mirror delete old";
        mirror::link::Pause: "mirror pause old";
        mirror::promote::Failover: "mirror failover old", "mirror failover old --topic t --topic u";
        mirror::promote::Promote: "mirror promote old --no-wait", "mirror promote old --topic t --no-wait";
        mirror::resume::Resume: "mirror resume old", "mirror resume old --truncate --topic t";
        mirror::status::Status: "mirror status", "mirror status old --topic t --partitions";
        quota::alter::Set: "quota set producer_byte_rate=10MB --default-user --client-id ''";
        quota::alter::Remove: "quota remove q --user u --default-client-id", "quota remove q --default-ip";
        quota::list::List: "quota list", "quota list --ip ::1";
        crate::Reassign: "reassign --sample 0", "reassign --drain 1 --topic t --replication-factor 3 --tolerance 20 --sample 5";
        schema::check::Check: "schema check s /dev/stdin --format protobuf --reference a=b:1 --normalize --against 2";
        schema::compatibility::Compatibility:
            "schema compatibility", "schema compatibility s --set FULL", "schema compatibility s --unset";
        schema::delete::Delete: "schema delete s", "schema delete s 2 --permanent --if-exists";
        schema::diff::Diff: "schema diff s 1 latest";
        schema::list::List: "schema list", "schema list s --deleted";
        schema::register::Register: "schema register s /dev/stdin --format json";
        schema::show::Show: "schema show s", "schema show s 2 --deleted", "schema show --id 7", "schema show s --id 7";
        topic::add_partitions::AddPartitions: "topic add-partitions t 3 --replica-assignment 1:2";
        topic::create::Create:
            "topic create t --partitions 2 --replication-factor 3 --config retention.ms=36h",
            "topic create --replica-assignment 1:2 --config=--help=1 --if-not-exists -- --json";
        topic::delete::Delete: "topic delete t u --if-exists";
        topic::delete_records::DeleteRecords:
            "topic delete-records t:1 --before=-1", "topic delete-records t --before-time=-7d";
        topic::deleted::ListDeleted: "topic list-deleted", "topic list-deleted t";
        topic::deleted::Purge: "topic purge t", "topic purge t --topic-id a --topic-id=-b";
        topic::describe::Describe: "topic describe t";
        topic::list::List: "topic list", "topic list --internal --sizes --sort size";
        transaction::abort::Abort: "transaction abort x", "transaction abort --topic t --partition 0 --start-offset 9";
        transaction::find_hanging::FindHanging: "transaction find-hanging", "transaction find-hanging t:0 --older-than 1m";
        transaction::list::List: "transaction list --state Ongoing,PrepareAbort --older-than 5m";
        user::alter::Create: "user create u", "user create u --mechanism SCRAM-SHA-512 --iterations 5000";
        user::alter::Delete: "user delete u";
        user::list::List: "user list";
    }
}
