//! `palisade token`: API tokens, with which programs act for a user.

mod scan;

use api_types::access::{ApiToken, ApiTokenCreated, Me, PostApiToken, User, UserStatus, Written};
use clap::{Args, Subcommand};
use log_format::event::{ApiTokenId, Privilege};

use crate::client::ChangeRequest;
use crate::client::parse_non_empty;
use crate::print;
use crate::print::{escape_for_terminal, format_time_or_never};
use crate::protection::address::seconds;
use crate::table::{Table, all_pages, joined};
use crate::{Failure, Format, Host, requests};

const TABLE: Table<ApiToken, 7> = Table {
    headings: [
        "ID",
        "NAME",
        "USER",
        "RIGHTS",
        "CREATED",
        "EXPIRES",
        "LAST USED",
    ],
    row,
    empty: "no active tokens; create one with `palisade token add NAME`",
};

#[derive(Subcommand)]
pub enum Command {
    /// Create an API token and print it, once
    ///
    /// The token has the rights of its user, unless options narrow them. A token cannot create
    /// tokens: run this on a host, or use the console.
    Add(Create),
    /// List the active API tokens. On a host this lists those of all users; a caller with a token
    /// sees its own user's
    List {
        /// List the tokens of this user
        #[arg(long, value_name = "EMAIL", value_parser = parse_non_empty)]
        user: Option<String>,
        /// List the tokens of all users of your customers
        #[arg(long, conflicts_with = "user")]
        all: bool,
        /// Output format
        #[arg(long, default_value = "text")]
        format: Format,
        #[command(flatten)]
        host: Host,
    },
    /// Revoke a token, or all tokens of one user
    Remove {
        /// Id of the token, as `palisade token list` shows it
        #[arg(required_unless_present = "all")]
        id: Option<String>,
        /// Revoke all tokens of one user
        #[arg(long, conflicts_with = "id")]
        all: bool,
        /// With --all: their owner [default: you; on a host, the only active administrator]
        #[arg(long, value_name = "EMAIL", conflicts_with = "id", value_parser = parse_non_empty)]
        user: Option<String>,
        #[command(flatten)]
        host: Host,
    },
    /// Find API tokens in files, without access to the cluster
    ///
    /// Prints file, line and id, never the secret. The exit code is 1 if there is a token, and 2 if
    /// there is none but a file could not be read.
    Scan(scan::Arguments),
}

#[derive(Args)]
pub struct Create {
    /// What the token is for, such as monitoring
    name: String,
    /// Its owner [default: the only active administrator]
    #[arg(long, value_name = "EMAIL", value_parser = parse_non_empty)]
    user: Option<String>,
    /// The token may change nothing
    #[arg(long)]
    read_only: bool,
    /// The token works only for this customer. Repeat for more
    #[arg(
        id = "partitions",
        long = "customer",
        value_name = "NAME",
        value_delimiter = ','
    )]
    customers: Vec<String>,
    /// The token works only from this address or network, such as 10.0.0.0/24. Repeat for more
    #[arg(long = "from", value_name = "NETWORK", value_delimiter = ',')]
    networks: Vec<String>,
    /// How long it works: 1h, 7d [default: until it is revoked]
    #[arg(long = "for", value_name = "TIME", value_parser = seconds)]
    seconds: Option<u64>,
    #[command(flatten)]
    host: Host,
}

pub fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::Add(arguments) => create(arguments)?,
        Command::List {
            user,
            all,
            format,
            host,
        } => {
            let path = if *all || (user.is_none() && caller_email(host)?.is_none()) {
                api_path!(LIST_TOKENS)
            } else {
                Owner::find(host, user.as_deref())?.tokens_path()
            };
            TABLE.print(&all_pages(host, &path, "")?, *format);
        }
        Command::Remove {
            id: Some(id), host, ..
        } => {
            let id = parse_token_id(id)?;
            let request =
                if requests::get::<Me>(host, &api_path!(SHOW_ME))?.has(Privilege::TokenAdmin) {
                    api_change!(REVOKE_ANY_TOKEN, id)
                } else {
                    api_change!(REVOKE_OWN_TOKEN, id)
                };
            requests::send_empty::<Written>(host, &request)?;
            println!("revoked token {id}");
        }
        Command::Remove {
            id: None,
            all: _,
            user,
            host,
        } => {
            let owner = Owner::find(host, user.as_deref())?;
            requests::send_empty::<Written>(host, &owner.revocation())?;
            println!(
                "revoked all tokens of {}",
                escape_for_terminal(&owner.email)
            );
        }
        Command::Scan(arguments) => scan::run(arguments)?,
    }
    Ok(())
}

fn create(arguments: &Create) -> Result<(), Failure> {
    let Create {
        name,
        user,
        read_only,
        customers,
        networks,
        seconds,
        host,
    } = arguments;
    let body = PostApiToken {
        name: name.clone(),
        read_only: *read_only,
        customers: customers.clone(),
        networks: networks.clone(),
        seconds: *seconds,
    };
    let ApiTokenCreated {
        token,
        shown: details,
        ..
    } = requests::send(host, &Owner::find(host, user.as_deref())?.creation(), &body)?;
    let [id, _, user, rights, _, expires, _] = row(&details).map(|cell| escape_for_terminal(&cell));
    eprintln!(
        "created token {id} of {user} (rights: {rights}; expires: {expires}); it is shown only now"
    );
    print::secret(format_args!("{token}"));
    Ok(())
}

/// Reads an id, alone or in a whole token. An error never quotes more than the public part.
pub(crate) fn parse_token_id(text: &str) -> Result<ApiTokenId, Failure> {
    let id = text
        .trim_start_matches("plsd_")
        .split('_')
        .next()
        .unwrap_or_default();
    ApiTokenId::parse(id).ok_or_else(|| {
        Failure::Usage(format!(
            "'{:.12}' is not the id of a token; use the 8 letters and digits that `palisade token list` shows",
            escape_for_terminal(id)
        ))
    })
}

/// The user whose tokens a command means.
struct Owner {
    email: String,
    /// Whether this is the caller, whose tokens have routes of their own.
    is_caller: bool,
}

impl Owner {
    fn find(host: &Host, requested_email: Option<&str>) -> Result<Self, Failure> {
        let caller = caller_email(host)?;
        let email = match requested_email.or(caller.as_deref()) {
            Some(email) => email.to_lowercase(),
            None => only_administrator(host)?,
        };
        let is_caller = caller.as_ref() == Some(&email);
        Ok(Self { email, is_caller })
    }

    fn tokens_path(&self) -> String {
        if self.is_caller {
            api_path!(LIST_OWN_TOKENS)
        } else {
            api_path!(LIST_USER_TOKENS, self.email)
        }
    }

    fn creation(&self) -> ChangeRequest {
        if self.is_caller {
            api_change!(CREATE_OWN_TOKEN)
        } else {
            api_change!(CREATE_USER_TOKEN, self.email)
        }
    }

    fn revocation(&self) -> ChangeRequest {
        if self.is_caller {
            api_change!(REVOKE_OWN_TOKENS)
        } else {
            api_change!(REVOKE_USER_TOKENS, self.email)
        }
    }
}

/// The caller's e-mail address; `None` for a host's local administrator, who has no user account.
fn caller_email(host: &Host) -> Result<Option<String>, Failure> {
    Ok(requests::get::<Me>(host, &api_path!(SHOW_ME))?
        .user
        .map(|user| user.email))
}

fn only_administrator(host: &Host) -> Result<String, Failure> {
    let mut users: Vec<User> = all_pages(host, &api_path!(LIST_USERS), "&role=administrator")?;
    users.retain(|user| user.status == UserStatus::Active);
    let advice = match users.as_slice() {
        [only] => return Ok(only.email.clone()),
        [] => {
            "there is no administrator yet; give --user EMAIL, or first run `palisade user add EMAIL --role \
               administrator`"
                .to_owned()
        }
        [first, ..] => format!(
            "there are {} administrators; name the owner, as in --user {}",
            users.len(),
            escape_for_terminal(&first.email)
        ),
    };
    Err(Failure::Usage(format!(
        "tokens belong to a user, and {advice}"
    )))
}

fn row(token: &ApiToken) -> [String; 7] {
    let mut rights = if token.read_only {
        "read-only"
    } else {
        "the user's"
    }
    .to_owned();
    for (preposition, limits) in [("in", &token.customers), ("from", &token.networks)] {
        if !limits.is_empty() {
            rights.push_str(&format!(" {preposition} {}", joined(limits, "")));
        }
    }
    let mut used = format_time_or_never(token.last_used.as_ref().map(|used| &used.at));
    used.extend(
        token
            .last_used
            .as_ref()
            .map(|used| format!(" from {}", used.address)),
    );
    let created = format_time_or_never(Some(&token.created_at));
    let expires = format_time_or_never(token.expires_at.as_ref());
    [
        token.id.clone(),
        token.name.clone(),
        token.user.clone(),
        rights,
        created,
        expires,
        used,
    ]
}
