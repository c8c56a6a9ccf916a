//! The commands of `palisade user` that add, list, change and remove users.

use clap::{Args, Subcommand};
use serde_json::{Value, json};

use crate::client::{escaped, named};
use crate::print::{self, number, plain, text, time};
use crate::untyped::{Table, all_pages, joined};
use crate::{Failure, Format, Host, ask, output, secret};

const TABLE: Table<8> = Table {
    headings: ["E-MAIL", "NAME", "STATUS", "ROLE", "PARTITIONS", "SIGN-IN", "TOKENS", "LAST SIGN-IN"],
    row,
    empty: "no users; add one with `palisade user add EMAIL --role ROLE`",
};

#[derive(Subcommand)]
pub enum Command {
    /// Add a user, with a password or with a link to set one
    Add(Add),
    /// List the users
    List {
        /// Output format
        #[arg(long, default_value = "text")]
        format: Format,
        #[command(flatten)]
        host: Host,
    },
    /// Change a user's role, partitions, names or e-mail address
    Edit(Edit),
    /// Lock a user out: end all sessions and revoke all tokens
    Suspend(User),
    /// Let a suspended user sign in again
    Activate(User),
    /// Remove a user with all sessions, tokens and secrets. The audit log keeps the name
    Remove(User),
    /// Print a link with which a user sets a new password, once
    Link {
        /// Also mail the link to the user
        #[arg(long)]
        mail: bool,
        #[command(flatten)]
        user: User,
    },
    /// Remove the second factor of a user who has lost it
    ResetSecondFactor(User),
}

#[derive(Args)]
pub struct User {
    /// E-mail address with which the user signs in
    #[arg(value_parser = named)]
    email: String,
    #[command(flatten)]
    host: Host,
}

#[derive(Args)]
pub struct Add {
    /// administrator, operator, auditor, viewer, partition-admin, partition-operator, or a custom
    /// role; see `palisade role list`
    #[arg(long)]
    role: String,
    /// Partitions in which the role applies. Hosts, blocks, lists and settings are in system
    /// [default: all, if the role allows that]
    #[arg(long = "partition", value_name = "NAME", num_args = 1.., value_delimiter = ',')]
    partitions: Vec<String>,
    #[command(flatten)]
    contact: Contact,
    /// Add the user as suspended
    #[arg(long)]
    suspended: bool,
    /// Read the password from standard input: 12 to 256 characters
    #[arg(long)]
    password_stdin: bool,
    /// Print a link with which the user sets a password, and mail it if the cluster has a mail
    /// server. This is the default
    #[arg(long, conflicts_with = "password_stdin")]
    send_link: bool,
    /// Do not mail the log-in details to the user
    #[arg(long, conflicts_with = "send_link")]
    no_mail: bool,
    #[command(flatten)]
    user: User,
}

#[derive(Args)]
pub struct Edit {
    /// New role
    #[arg(long)]
    role: Option<String>,
    /// Partitions that replace the present ones
    #[arg(long = "partition", value_name = "NAME", num_args = 1.., value_delimiter = ',')]
    partitions: Vec<String>,
    /// Let the role apply in all partitions
    #[arg(long, conflicts_with = "partitions")]
    all_partitions: bool,
    /// New e-mail address
    #[arg(long = "email", value_name = "EMAIL")]
    new_email: Option<String>,
    #[command(flatten)]
    contact: Contact,
    #[command(flatten)]
    user: User,
}

#[derive(Args)]
struct Contact {
    /// First name
    #[arg(long, value_name = "NAME")]
    first_name: Option<String>,
    /// Last name
    #[arg(long, value_name = "NAME")]
    last_name: Option<String>,
    /// Phone number
    #[arg(long, value_name = "NUMBER")]
    phone: Option<String>,
    /// Fax number
    #[arg(long, value_name = "NUMBER")]
    fax: Option<String>,
}

pub(super) fn run(command: &Command) -> Result<(), Failure> {
    let status = |user: &User, status: &str| user.ask("PUT", "", Some(&json!({ "status": status })));
    match command {
        Command::Add(arguments) => add(arguments)?,
        Command::List { format, host } => TABLE.print(&all_pages(host, "/users", "")?, *format),
        Command::Edit(arguments) => edit(arguments)?,
        Command::Suspend(user) => {
            user.report("is suspended, and has no sessions and no tokens", &status(user, "suspended")?)
        }
        Command::Activate(user) => user.report("is active", &status(user, "active")?),
        Command::Remove(user) => {
            user.report("is removed, with all sessions and tokens", &user.ask("DELETE", "", None)?)
        }
        Command::Link { mail, user } => {
            let link = &user.ask("POST", "/password-link", None)?["link"];
            user.print_link(link, mail.then(|| user.mail_login(link)))?;
        }
        Command::ResetSecondFactor(user) => {
            user.report("has no second factor any more", &user.ask("DELETE", "/totp", None)?)
        }
    }
    Ok(())
}

fn add(arguments: &Add) -> Result<(), Failure> {
    let Add { role, partitions, contact, suspended, password_stdin, send_link: _, no_mail, user } = arguments;
    let body = contact.with(json!({
        "email": user.email, "role": role, "partitions": partitions, "status": suspended.then_some("suspended"),
        "password": password_stdin.then(secret::password).transpose()?,
    }));
    let answer = ask(&user.host, "POST", "/users", Some(&body))?;
    let mailed = (!no_mail).then(|| user.mail_login(&answer["link"]));
    if answer["link"].is_null() {
        println!("added {}", summary(&answer));
        if let Some(Ok(())) = mailed {
            eprintln!("The log-in details are being mailed to {}, without the password.", user.email);
        }
        return Ok(());
    }
    eprintln!("added {}", summary(&answer));
    user.print_link(&answer["link"], mailed)
}

fn edit(Edit { role, partitions, all_partitions, new_email, contact, user }: &Edit) -> Result<(), Failure> {
    let partitions = (*all_partitions || !partitions.is_empty()).then_some(partitions);
    let body = contact.with(json!({ "email": new_email, "role": role, "partitions": partitions }));
    if body == json!({}) {
        return Err(Failure::Usage(
            "say what to change, as in --role viewer; --help lists the options".to_owned(),
        ));
    }
    println!("changed {}", summary(&user.ask("PUT", "", Some(&body))?));
    Ok(())
}

impl User {
    fn ask(&self, method: &str, below: &str, body: Option<&Value>) -> Result<Value, Failure> {
        ask(&self.host, method, &format!("/users/{}{below}", escaped(&self.email)), body)
    }

    fn report(&self, state: &str, answer: &Value) {
        println!("{} {state} (log index {})", self.email, answer["log_index"]);
    }

    fn mail_login(&self, link: &Value) -> Result<(), Failure> {
        self.ask("POST", "/login-mail", Some(&json!({ "link": link["path"] }))).map(drop)
    }

    /// Standard output has only the link, for scripts. The user exists even if no mail goes out.
    fn print_link(&self, link: &Value, mailed: Option<Result<(), Failure>>) -> Result<(), Failure> {
        let (email, until) = (&self.email, time(&link["expires_at"]));
        output::set("mailed", &matches!(mailed, Some(Ok(()))));
        let news = match mailed {
            Some(Ok(())) => format!("This link is being mailed to {email}"),
            Some(Err(Failure::Refused(why))) => {
                format!("Send this link to {email}; no mail was sent ({why})")
            }
            Some(Err(why)) => format!("Send this link to {email}; no mail may have been sent ({why})"),
            None => format!("Send this link to {email}; no mail was sent"),
        };
        eprintln!("{news}. It sets the password, once, until {until}:");
        let url = format!("{}{}", self.host.client()?.console_url(), text(&link["path"]));
        output::set("url", &url);
        print::secret(format_args!("{url}"));
        Ok(())
    }
}

impl Contact {
    /// Adds these fields to a request's body, and leaves out all that were not given.
    fn with(&self, mut body: Value) -> Value {
        let Self { first_name, last_name, phone, fax } = self;
        let own = [("first_name", first_name), ("last_name", last_name), ("phone", phone), ("fax", fax)];
        if let Some(fields) = body.as_object_mut() {
            fields.extend(own.map(|(key, value)| (key.to_owned(), json!(value))));
            fields.retain(|_, value| !value.is_null());
        }
        body
    }
}

fn summary(answer: &Value) -> String {
    let [email, role] = ["email", "role"].map(|key| plain(text(&answer["user"][key])));
    let partitions = joined(&answer["user"]["partitions"], "all partitions");
    format!("{email}: {role} in {partitions} (log index {})", answer["log_index"])
}

fn row(user: &Value) -> [String; 8] {
    let [email, name, status, role] =
        ["email", "name", "status", "role"].map(|key| text(&user[key]).to_owned());
    let sign_in = match text(&user["second_factor"]) {
        _ if user["has_password"] == false => "invited",
        "on" => "two factors",
        "locked" => "second factor locked",
        _ => "password",
    };
    let (partitions, tokens) = (joined(&user["partitions"], "(all)"), number(&user["tokens"]));
    [email, name, status, role, partitions, sign_in.to_owned(), tokens, time(&user["signed_in_at"])]
}
