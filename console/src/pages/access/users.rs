//! The users who authenticate with SCRAM. A password goes from the form to the command's input, and nowhere else.

use cli::Invocation;
use cli::output::number;
use maud::{Markup, html};
use serde_json::Value;

use super::tabs;
use crate::failure::Failure;
use crate::html::form::{self, Action};
use crate::html::list::List;
use crate::html::{self, Tone, items};
use crate::link::Link;
use crate::reply::Outcome;
use crate::visit::Visit;

/// The rows of `user list` for one user: one for each mechanism.
struct User<'a>(&'a [Value]);

impl<'a> User<'a> {
    fn all(list: &'a Value) -> Vec<User<'a>> {
        let users = items(list).chunk_by(|one, next| one["user"] == next["user"]);
        users.map(User).collect()
    }

    fn find(list: &'a Value, name: &str) -> Option<User<'a>> {
        User::all(list).into_iter().find(|user| user.name() == name)
    }

    fn name(&self) -> &'a str {
        html::text(&self.0[0]["user"])
    }

    fn mechanisms(&self) -> impl Iterator<Item = &'a str> {
        self.0.iter().map(|row| html::text(&row["mechanism"]))
    }

    fn iterations(&self) -> Option<u64> {
        self.0.iter().filter_map(|row| row["iterations"].as_u64()).max()
    }
}

fn list() -> Invocation {
    Invocation::new("user list")
}

pub async fn show(visit: &Visit) -> Outcome {
    let json = match visit.run(&list()).await {
        Ok(json) => json,
        Err(failure) => return Ok(tabs::refused(visit, list(), failure)?.into()),
    };
    let users = User::all(&json);
    let advice = html! {
        p { "These users authenticate with SCRAM, on listeners with SASL. Users of PLAIN, certificates and tokens are not listed: the brokers do not store them." }
        (html::command_line("ringlog user create alice"))
    };
    let body = List::new("users", &users)
        .text("User", User::name, |user| html::name(user.name()))
        .column(
            "Mechanisms",
            |user| html! { @for name in user.mechanisms() { (html::badge(Tone::Plain, name)) " " } },
        )
        .number("Iterations", User::iterations, number::grouped)
        .column("", |user| buttons(visit, user.name()))
        .sorted_by("User")
        .render(visit, html::empty("No users yet", advice));
    let fields = html! {
        (form::field("User", form::required("user", "", "alice"), ""))
        (password_fields())
    };
    let create = Action::new("Create user", Link::to("create-user")).primary();
    let page = tabs::page(visit, list(), json, body);
    Ok(page.actions(create.dialog(visit, "Create a user", fields)).into())
}

fn password_fields() -> Markup {
    let input = |name| html! { input type="password" name=(name) autocomplete="new-password" required; };
    html! {
        div.pair {
            (form::field("Password", input("password"), ""))
            (form::field("Once more", input("repeated"), ""))
        }
    }
}

fn buttons(visit: &Visit, user: &str) -> Markup {
    let change = Action::new("Change password", Link::to("change-password").with("user", user));
    let delete = Action::new("Delete", Link::to("delete-user").with("user", user)).destructive();
    let warning = html! { p { "The user cannot authenticate any more, and open connections are closed. ACLs and quotas stay." } };
    html! {
        a.button href=(Link::to("acls").with("principal", format!("User:{user}"))) { "ACLs" }
        (change.dialog(visit, &format!("Change the password of {user}"), password_fields()))
        (delete.dialog(visit, &format!("Delete user {user}?"), warning))
    }
}

fn with_password(visit: &Visit, user: &str) -> Result<Invocation, Failure> {
    let password = visit.form.required("password")?;
    if visit.form.get("repeated") != Some(password) {
        return Err(Failure::usage("the passwords differ"));
    }
    Ok(Invocation::new("user create").operand(user).input(password))
}

pub async fn create(visit: &Visit) -> Outcome {
    let user = visit.form.required("user")?;
    let command = with_password(visit, user)?;
    // The command would replace the password, and lock the applications of that user out.
    if User::find(&visit.run(&list()).await?, user).is_some() {
        return Err(Failure::usage(format!(
            "user {user} exists: use \"Change password\""
        )));
    }
    let json = visit.run(&command).await?;
    Ok(tabs::done(
        "access",
        format!("Created user {user}."),
        &command,
        json,
    ))
}

/// Keeps the user's mechanisms and iterations.
pub async fn change_password(visit: &Visit) -> Outcome {
    let name = visit.query.required("user")?;
    let users = visit.run(&list()).await?;
    let user = User::find(&users, name);
    let user = user.ok_or_else(|| Failure::not_found(format!("user {name} does not exist")))?;
    let command = with_password(visit, name)?
        .options("mechanism", user.mechanisms())
        .options("iterations", user.iterations());
    let json = visit.run(&command).await?;
    Ok(tabs::done(
        "access",
        format!("Changed the password of {name}."),
        &command,
        json,
    ))
}

pub async fn delete(visit: &Visit) -> Outcome {
    let user = visit.query.required("user")?;
    let command = Invocation::new("user delete").operand(user);
    let json = visit.run(&command).await?;
    Ok(tabs::done(
        "access",
        format!("Deleted user {user}."),
        &command,
        json,
    ))
}
