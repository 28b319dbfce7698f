//! The admin port: `/metrics`, `/metrics/clients`, `/health`, `/ready`, `/in-sync` and `/groups/GROUP` over HTTP/1.1 or
//! HTTPS, one request per connection, and the way to the console. Open from the start of the process to its end.

mod cluster;
mod followers;
mod group_page;
mod guard;
mod in_sync;
mod lag;
mod life;
mod process;
mod question;
mod racks;
mod scrape;
mod share_groups;
#[cfg(feature = "console")]
mod to_console;

use std::net::SocketAddr;
use std::rc::Rc;

use admin_api::ClientMetrics;
use config::{ADMIN_LISTENER, BrokerConfig, Protection};
use futures_util::future::LocalBoxFuture;
use guard::Verdict;
use http_server::{Connection, Request, Response};
use life::Readiness;
pub use life::{Life, Running, Stage};
use net::listener::Listener;
use node::admission::{Rejected, RejectionLog};
use node::machine::http_limits::HttpLimits;
use node::metrics::Format;
use question::{Answer, Question};
use reactor::BackendChoice;
use scrape::Detail;
use security::listeners::AuthenticationTable;
use services::Service;
use shard::{Shard, ShardId};

/// Serves the port as long as the process runs. `backend` is for the console's thread.
#[cfg_attr(not(feature = "console"), allow(unused_variables))]
pub async fn run(listener: Listener, config: BrokerConfig, backend: BackendChoice, life: Rc<Life>) {
    let port = Rc::new(Port {
        config,
        life,
        refused: RejectionLog::default(),
        #[cfg(feature = "console")]
        console: crate::console::Console::new(backend),
    });
    let service = move |request, connection: &Connection| port.clone().respond(request, connection);
    http_server::serve(listener, HttpLimits::ADMIN, Rc::new(service)).await;
}

struct Port {
    config: BrokerConfig,
    life: Rc<Life>,
    refused: RejectionLog,
    #[cfg(feature = "console")]
    console: crate::console::Console,
}

impl Port {
    fn respond(
        self: Rc<Port>,
        request: Request,
        connection: &Connection,
    ) -> LocalBoxFuture<'static, Response> {
        #[cfg(feature = "console")]
        if self.is_for_console(&request) {
            return self.pass_to_console(request, connection);
        }
        if let Some(refusal) = question::refuse_unfit(&request) {
            return Box::pin(std::future::ready(refusal.into()));
        }
        let question = self.question(&request, connection);
        Box::pin(async move { self.answer(question).await.into() })
    }

    fn question(&self, request: &Request, connection: &Connection) -> Question {
        let running = self.life.running();
        let advertised = running.map_or_else(Vec::new, |running| running.node.listeners.advertised_hosts());
        let own = advertised.iter().chain(self.config.admin_hosts());
        Question::of(request, connection, own.map(String::as_str))
    }

    /// The listeners may change while the broker runs.
    fn protection(&self) -> Protection {
        match self.life.running() {
            Some(running) => AuthenticationTable::of(&running.node).entrances().protection,
            None => self.config.protection(),
        }
    }

    async fn answer(&self, question: Question) -> Answer {
        let (security, protection) = (&self.config.admin_security, self.protection());
        let withheld = match guard::judge(security, protection, &question) {
            Verdict::Admitted => None,
            Verdict::Stranger => guard::why_no_names(security, protection, &question),
            verdict => return self.refuse(verdict, question.peer).await,
        };
        let found = match withheld {
            None => answer(&question, &self.life).await,
            Some(reason) => answer_without_names(&question, &self.life, reason).await,
        };
        found.unwrap_or_else(|| Answer::text(404, "not found\n"))
    }

    async fn refuse(&self, verdict: Verdict, peer: SocketAddr) -> Answer {
        if verdict == Verdict::WrongPassword {
            self.report(peer);
        }
        guard::refuse(verdict).await
    }

    fn report(&self, peer: SocketAddr) {
        const CAUSE: &str = "wrong user or password";
        self.refused.log(&Rejected {
            peer,
            listener: ADMIN_LISTENER,
            client_id: "",
            cause: &CAUSE,
        });
        if let Some(running) = self.life.running() {
            drop(running.main.send(ShardId(0), async move |shard: Rc<Shard>| {
                let audit = &shard.authorization.audit;
                audit.authentication_failed(peer, "", ADMIN_LISTENER, CAUSE);
            }));
        }
    }
}

async fn answer(question: &Question, life: &Life) -> Option<Answer> {
    match question.path.as_str() {
        "/metrics" => Some(metrics(question, life, Detail::Names).await),
        "/metrics/clients" => {
            let page = life
                .running()
                .map(|running| ClientMetrics::of(&running.node).page(reactor::now()));
            Some(Answer {
                status: 200,
                content_type: Format::Prometheus.content_type(),
                body: page.unwrap_or_default(),
            })
        }
        "/health" => Some(match (life.start(), life.running()) {
            (None, Some(running)) => health(&running, &question.query).await,
            // The process works, so a restart would not help.
            (stage, _) => Answer::text(200, format!("ok\n{}\n", stage.unwrap_or_default())),
        }),
        "/ready" => Some(probed(life.readiness())),
        "/in-sync" => Some(match in_sync::check(life).await {
            Ok(readiness) => probed(readiness),
            Err(error) => Answer::text(503, format!("{error}\n")),
        }),
        path => {
            let group_id = http_server::decode_percent(path.strip_prefix("/groups/")?)?;
            Some(match life.running() {
                Some(running) => match group_page::answer(&running, &group_id).await {
                    Ok(page) => page,
                    Err(error) => Answer::text(503, format!("{error}\n")),
                },
                None => Answer::text(503, format!("{}\n", life.start().unwrap_or_default())),
            })
        }
    }
}

/// Only probes and totals are served, so a new page is closed to strangers. `reason` is the text of a refusal.
async fn answer_without_names(question: &Question, life: &Life, reason: String) -> Option<Answer> {
    if question.path == "/metrics" {
        return Some(metrics(question, life, Detail::Totals).await);
    }
    if !question.is_probe() {
        return Some(Answer::text(403, reason));
    }
    // The first line has the result. Further ones quote errors, which may name topics.
    let mut probe = answer(question, life).await?;
    if let Some(end) = probe.body.find('\n') {
        probe.body.truncate(end + 1);
    }
    Some(probe)
}

async fn metrics(question: &Question, life: &Life, detail: Detail) -> Answer {
    let format = Format::accepted(&question.accept);
    match scrape::scrape(life, format, detail).await {
        Ok(text) => Answer {
            status: 200,
            content_type: format.content_type(),
            body: text,
        },
        Err(error) => Answer::text(503, format!("{error}\n")),
    }
}

fn probed(readiness: Readiness) -> Answer {
    let status = if readiness.is_ready { 200 } else { 503 };
    Answer::text(status, readiness.text)
}

/// Healthy if every shard answers and no partition is offline. A liveness probe excludes the partitions: no restart repairs a disk.
async fn health(Running { main, services, .. }: &Running, query: &str) -> Answer {
    let excludes_partitions = query.split('&').any(|pair| pair == "exclude=partitions");
    match scrape::offline_partitions(main).await {
        Ok(offline) if offline == 0 || excludes_partitions => {
            let warnings: String = services.iter().map(Service::warnings).collect();
            Answer::text(200, format!("ok\n{warnings}"))
        }
        Ok(offline) => Answer::text(503, format!("{offline} partitions are offline\n")),
        Err(error) => Answer::text(503, format!("{error}\n")),
    }
}
