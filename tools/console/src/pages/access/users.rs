//! The users who authenticate with SCRAM. A password goes from the form to the command's input, and nowhere else.

use maud::{Html, html};
use operations::user::{self, User};
use operations::{Answer, Input, number};
use types::{SaslMechanism, printable};

use super::tabs;
use crate::failure::Failure;
use crate::html::form::{self, Action};
use crate::html::list::List;
use crate::html::{self, Tone};
use crate::link::Link;
use crate::reply::Outcome;
use crate::visit::Visit;

pub async fn show(visit: &Visit) -> Outcome {
    let Answer {
        value: users, json, ..
    } = match visit.run(&user::List {}).await {
        Ok(answer) => answer,
        Err(failure) => return Ok(tabs::refused(visit, user::List {}, failure)?.into()),
    };
    let advice = html! {
        p { "These users authenticate with SCRAM, on listeners with SASL. Users of PLAIN, certificates and tokens are not listed: the brokers do not store them." }
        (html::command_line("ringlog user create alice"))
    };
    let body = List::new("users", &users)
        .text("User", |user| &user.name, |user| html::name(&user.name))
        .column(
            "Mechanisms",
            |user| html! { @for hash in user.hashes() { (html::badge(Tone::Plain, SaslMechanism::Scram(hash).name())) " " } },
        )
        .number("Iterations", |user| user.iterations().map(u64::from), number::grouped)
        .column("", |user| buttons(visit, &user.name))
        .sorted_by("User")
        .render(visit, html::empty("No users yet", advice));
    let fields = html! {
        (form::field("User", form::required("user", "", "alice"), ""))
        (password_fields())
    };
    let create = Action::new("Create user", Link::to("create-user")).primary();
    let page = tabs::page(visit, user::List {}, json, body);
    Ok(page.actions(create.dialog(visit, "Create a user", fields)).into())
}

fn password_fields() -> Html {
    let input = |name| html! { input type="password" name=(name) autocomplete="new-password" required; };
    html! {
        div.pair {
            (form::field("Password", input("password"), ""))
            (form::field("Once more", input("repeated"), ""))
        }
    }
}

fn buttons(visit: &Visit, user: &str) -> Html {
    let change = Action::new("Change password", Link::to("change-password").with("user", user));
    let delete = Action::new("Delete", Link::to("delete-user").with("user", user)).destructive();
    let shown = printable::name(user);
    let warning = html! { p { "The user cannot authenticate any more, and open connections are closed. ACLs and quotas stay." } };
    html! {
        a.button href=(Link::to("acls").with("principal", format!("User:{user}"))) { "ACLs" }
        (change.dialog(visit, &format!("Change the password of {shown}"), password_fields()))
        (delete.dialog(visit, &format!("Delete user {shown}?"), warning))
    }
}

fn with_password(visit: &Visit, user: &str) -> Result<user::Create, Failure> {
    let password = visit.form.required("password")?;
    if visit.form.get("repeated") != Some(password) {
        return Err(Failure::usage("the passwords differ"));
    }
    Ok(user::Create {
        user: user.to_owned(),
        password: Input(password.to_owned()),
        ..Default::default()
    })
}

pub async fn create(visit: &Visit) -> Outcome {
    let user = visit.form.required("user")?;
    let command = with_password(visit, user)?;
    // The command would replace the password, and lock the applications of that user out.
    if find(visit, user).await?.is_some() {
        return Err(Failure::usage(format!(
            "user {user} exists: use \"Change password\""
        )));
    }
    visit
        .change(
            command,
            Link::to("access"),
            format!("Created user {}.", printable::name(user)),
        )
        .await
}

/// Keeps the user's mechanisms and iterations.
pub async fn change_password(visit: &Visit) -> Outcome {
    let name = visit.query.required("user")?;
    let user = find(visit, name).await?;
    let user = user.ok_or_else(|| Failure::not_found(format!("user {name} does not exist")))?;
    let command = user::Create {
        mechanisms: user.hashes().collect(),
        iterations: user.iterations(),
        ..with_password(visit, name)?
    };
    visit
        .change(
            command,
            Link::to("access"),
            format!("Changed the password of {}.", printable::name(name)),
        )
        .await
}

pub async fn delete(visit: &Visit) -> Outcome {
    let user = visit.query.required("user")?;
    let command = user::Delete {
        users: vec![user.to_owned()],
    };
    visit
        .change(
            command,
            Link::to("access"),
            format!("Deleted user {}.", printable::name(user)),
        )
        .await
}

async fn find(visit: &Visit, name: &str) -> Result<Option<User>, Failure> {
    let users = visit.run(&user::List {}).await?.value;
    Ok(users.into_iter().find(|user| user.name == name))
}
