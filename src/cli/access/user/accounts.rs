//! The commands of `palisade user` that add, list, change and remove users.

use anyhow::Context;
use api_types::access::{
    self, PasswordLink, PostUser, PutUser, SecondFactor, UserStatus, UserWritten, Written,
};
use api_types::cluster::PostLoginMail;
use clap::{Args, Subcommand};
use serde::de::IgnoredAny;

use crate::client::{ChangeRequest, parse_non_empty};
use crate::print::{self, escape_for_terminal, format_time_or_never};
use crate::table::{Table, all_pages, joined};
use crate::{Failure, Format, Host, output, requests, secret};

const TABLE: Table<access::User, 8> = Table {
    headings: [
        "E-MAIL",
        "NAME",
        "STATUS",
        "ROLE",
        "CUSTOMERS",
        "SIGN-IN",
        "TOKENS",
        "LAST SIGN-IN",
    ],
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
    /// Show a user's role, customers and sign-in
    Show(User),
    /// Change a user's role, customers, names or e-mail address
    Set(Edit),
    /// Lock a user out: end all sessions and revoke all tokens
    ///
    /// `palisade user activate` brings no session or token back. Users, links and tokens that this
    /// user has made for others stay valid.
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
    #[arg(value_parser = parse_non_empty)]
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
    /// Customers for which the role applies. Hosts, blocks, lists and settings are in system
    /// [default: all, if the role allows that]
    #[arg(id = "partitions", long = "customer", value_name = "NAME", num_args = 1.., value_delimiter = ',')]
    customers: Vec<String>,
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
    /// Customers that replace the present ones
    #[arg(id = "partitions", long = "customer", value_name = "NAME", num_args = 1.., value_delimiter = ',')]
    customers: Vec<String>,
    /// Let the role apply for all customers
    #[arg(
        id = "all_partitions",
        long = "all-customers",
        conflicts_with = "partitions"
    )]
    all_customers: bool,
    /// New e-mail address
    #[arg(long = "email", value_name = "EMAIL")]
    new_email: Option<String>,
    #[command(flatten)]
    contact: Contact,
    #[command(flatten)]
    user: User,
}

#[derive(Clone, Args)]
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
    match command {
        Command::Add(arguments) => add(arguments)?,
        Command::List { format, host } => {
            TABLE.print(&all_pages(host, &api_path!(LIST_USERS), "")?, *format)
        }
        Command::Show(user) => show(user)?,
        Command::Set(arguments) => edit(arguments)?,
        Command::Suspend(user) => user.set_status(
            UserStatus::Suspended,
            "is suspended, and has no sessions and no tokens",
        )?,
        Command::Activate(user) => user.set_status(UserStatus::Active, "is active")?,
        Command::Remove(user) => user.delete(
            &api_change!(REMOVE_USER, user.email),
            "is removed, with all sessions and tokens",
        )?,
        Command::Link { mail, user } => {
            let UserWritten { link, .. } =
                requests::send_empty(&user.host, &api_change!(ISSUE_PASSWORD_LINK, user.email))?;
            let link = link.context("the host's answer has no link")?;
            user.print_link(&link, mail.then(|| user.send_login_mail(Some(&link))))?;
        }
        Command::ResetSecondFactor(user) => user.delete(
            &api_change!(RESET_SECOND_FACTOR, user.email),
            "has no second factor any more",
        )?,
    }
    Ok(())
}

fn show(user: &User) -> Result<(), Failure> {
    TABLE.print_one(&requests::get(
        &user.host,
        &api_path!(SHOW_USER, user.email),
    )?);
    Ok(())
}

fn add(arguments: &Add) -> Result<(), Failure> {
    let Add {
        role,
        customers,
        contact,
        suspended,
        password_stdin,
        send_link: _,
        no_mail,
        user,
    } = arguments;
    let body = PostUser {
        email: Some(user.email.clone()),
        role: Some(role.clone()),
        customers: Some(customers.clone()),
        status: suspended.then_some(UserStatus::Suspended),
        password: password_stdin.then(secret::read_password).transpose()?,
        ..contact.to_request().into()
    };
    let answer: UserWritten = requests::send(&user.host, &api_change!(ADD_USER), &body)?;
    let mailed = (!no_mail).then(|| user.send_login_mail(answer.link.as_ref()));
    let Some(link) = &answer.link else {
        println!("added {}", summary(&answer));
        if let Some(Ok(())) = mailed {
            eprintln!(
                "The log-in details are being mailed to {}, without the password.",
                user.email
            );
        }
        return Ok(());
    };
    eprintln!("added {}", summary(&answer));
    user.print_link(link, mailed)
}

fn edit(
    Edit {
        role,
        customers,
        all_customers,
        new_email,
        contact,
        user,
    }: &Edit,
) -> Result<(), Failure> {
    let customers = (*all_customers || !customers.is_empty()).then(|| customers.clone());
    let body = PutUser {
        email: new_email.clone(),
        role: role.clone(),
        customers,
        ..contact.to_request()
    };
    if body == PutUser::default() {
        return Err(Failure::Usage(
            "say what to change, as in --role viewer; --help lists the options".to_owned(),
        ));
    }
    println!("changed {}", summary(&user.change(&body)?));
    Ok(())
}

impl User {
    fn change(&self, body: &PutUser) -> Result<UserWritten, Failure> {
        requests::send(&self.host, &api_change!(CHANGE_USER, self.email), body)
    }

    fn set_status(&self, status: UserStatus, state: &str) -> Result<(), Failure> {
        self.change(&PutUser {
            status: Some(status),
            ..PutUser::default()
        })?;
        self.print_state(state);
        Ok(())
    }

    fn delete(&self, request: &ChangeRequest, state: &str) -> Result<(), Failure> {
        requests::send_empty::<Written>(&self.host, request)?;
        self.print_state(state);
        Ok(())
    }

    fn print_state(&self, state: &str) {
        println!("{} {state}", self.email);
    }

    fn send_login_mail(&self, link: Option<&PasswordLink>) -> Result<(), Failure> {
        let body = PostLoginMail {
            link: link.map(|link| link.path.clone()),
        };
        requests::send::<IgnoredAny>(
            &self.host,
            &api_change!(MAIL_LOGIN_DETAILS, self.email),
            &body,
        )
        .map(drop)
    }

    /// Prints the password link, alone on standard output for the sake of scripts. The user exists
    /// even if the mail fails.
    fn print_link(
        &self,
        link: &PasswordLink,
        mailed: Option<Result<(), Failure>>,
    ) -> Result<(), Failure> {
        let email = &self.email;
        let until = format_time_or_never(Some(&link.expires_at));
        output::set_result_member("mailed", &matches!(mailed, Some(Ok(()))));
        let mail_status = match mailed {
            Some(Ok(())) => format!("This link is being mailed to {email}"),
            Some(Err(Failure::Refused(why))) => {
                format!("Send this link to {email}; no mail was sent ({why})")
            }
            Some(Err(why)) => {
                format!("Send this link to {email}; no mail may have been sent ({why})")
            }
            None => format!("Send this link to {email}; no mail was sent"),
        };
        eprintln!("{mail_status}. It sets the password, once, until {until}:");
        let url = format!("{}{}", self.host.client()?.console_url(), link.path);
        output::set_result_member("url", &url);
        print::secret(format_args!("{url}"));
        Ok(())
    }
}

impl Contact {
    fn to_request(&self) -> PutUser {
        let Self {
            first_name,
            last_name,
            phone,
            fax,
        } = self.clone();
        PutUser {
            first_name,
            last_name,
            phone,
            fax,
            ..PutUser::default()
        }
    }
}

fn summary(UserWritten { user, .. }: &UserWritten) -> String {
    let customers = joined(&user.customers, "all customers");
    format!(
        "{}: {} for {customers}",
        escape_for_terminal(&user.email),
        escape_for_terminal(&user.role)
    )
}

fn row(user: &access::User) -> [String; 8] {
    let sign_in = match user.second_factor {
        _ if !user.has_password => "invited",
        SecondFactor::On => "two factors",
        SecondFactor::Locked => "second factor locked",
        SecondFactor::Off | SecondFactor::Other(_) => "password",
    };
    [
        user.email.clone(),
        user.name.clone(),
        user.status.to_string(),
        user.role.clone(),
        joined(&user.customers, "(all)"),
        sign_in.to_owned(),
        user.tokens.to_string(),
        format_time_or_never(user.signed_in_at.as_ref()),
    ]
}
