//! `palisade token`: API tokens, with which programs act for a user.

#![expect(
    clippy::indexing_slicing,
    reason = "indexing a JSON value gives null where nothing is, and never panics"
)]

mod scan;

use clap::{Args, Subcommand};
use log_format::event::ApiTokenId;
use serde_json::{Value, json};

use super::address::seconds;
use super::client::{escaped, named};
use super::print::{self, plain, text, time};
use super::untyped::{Table, all_pages, items, joined};
use super::{Failure, Format, Host, ask};

const OWN: &str = "/me/tokens";
const EVERY: &str = "/tokens";

const TABLE: Table<7> = Table {
    headings: ["ID", "NAME", "USER", "RIGHTS", "CREATED", "EXPIRES", "LAST USED"],
    row,
    empty: "no active tokens; create one with `palisade token create NAME`",
};

#[derive(Subcommand)]
pub enum Command {
    /// Create an API token and print it, once
    ///
    /// The token has the rights of its user, unless options narrow them. A token cannot create
    /// tokens: run this on a host, or use the console.
    Create(Create),
    /// List the active tokens: with a token those of its user, on a host those of all users
    List {
        /// List the tokens of this user
        #[arg(long, value_name = "EMAIL", value_parser = named)]
        user: Option<String>,
        /// List the tokens of all users in your partitions
        #[arg(long, conflicts_with = "user")]
        all: bool,
        /// Output format
        #[arg(long, default_value = "text")]
        format: Format,
        #[command(flatten)]
        host: Host,
    },
    /// Revoke a token, or all tokens of one user
    Revoke {
        /// Id of the token, as `palisade token list` shows it
        #[arg(required_unless_present = "all")]
        id: Option<String>,
        /// Revoke all tokens of one user
        #[arg(long, conflicts_with = "id")]
        all: bool,
        /// With --all: their owner [default: you; on a host, the only active administrator]
        #[arg(long, value_name = "EMAIL", conflicts_with = "id", value_parser = named)]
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
    #[arg(long, value_name = "EMAIL", value_parser = named)]
    user: Option<String>,
    /// The token may change nothing
    #[arg(long)]
    read_only: bool,
    /// The token works only in this partition. Repeat for more
    #[arg(long = "partition", value_name = "NAME", value_delimiter = ',')]
    partitions: Vec<String>,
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
        Command::Create(arguments) => create(arguments)?,
        Command::List { user, all, format, host } => {
            let path = if *all || (user.is_none() && caller(host)?.is_none()) {
                EVERY.to_owned()
            } else {
                Owner::find(host, user.as_deref())?.tokens
            };
            TABLE.print(&all_pages(host, &path, "")?, *format);
        }
        Command::Revoke { id: Some(id), host, .. } => {
            let id = id_of(id)?;
            let is_admin =
                items(&ask(host, "GET", "/me", None)?["privileges"]).contains(&json!("token.admin"));
            let answer = ask(host, "DELETE", &format!("{}/{id}", if is_admin { EVERY } else { OWN }), None)?;
            println!("revoked token {id} (log index {})", answer["log_index"]);
        }
        Command::Revoke { id: None, all: _, user, host } => {
            let Owner { email, tokens } = Owner::find(host, user.as_deref())?;
            let answer = ask(host, "DELETE", &tokens, None)?;
            println!("revoked all tokens of {} (log index {})", plain(&email), answer["log_index"]);
        }
        Command::Scan(arguments) => scan::run(arguments)?,
    }
    Ok(())
}

fn create(arguments: &Create) -> Result<(), Failure> {
    let Create { name, user, read_only, partitions, networks, seconds, host } = arguments;
    let mut body =
        json!({ "name": name, "read_only": read_only, "partitions": partitions, "networks": networks });
    if let Some(seconds) = seconds {
        body["seconds"] = json!(seconds);
    }
    let token = ask(host, "POST", &Owner::find(host, user.as_deref())?.tokens, Some(&body))?;
    let [id, _, user, rights, _, expires, _] = row(&token).map(|cell| plain(&cell));
    eprintln!("created token {id} of {user} (rights: {rights}; expires: {expires}); it is shown only now");
    print::secret(format_args!("{}", text(&token["token"])));
    Ok(())
}

/// Reads an id, alone or in a whole token. An error never quotes more than the public part.
pub(crate) fn id_of(text: &str) -> Result<ApiTokenId, Failure> {
    let id = text.trim_start_matches("plsd_").split('_').next().unwrap_or_default();
    ApiTokenId::parse(id).ok_or_else(|| {
        Failure::Usage(format!(
            "'{:.12}' is not the id of a token; use the 8 letters and digits that `palisade token list` shows",
            plain(id)
        ))
    })
}

/// The user whose tokens a command means.
struct Owner {
    email: String,
    /// The path of the tokens in the API.
    tokens: String,
}

impl Owner {
    fn find(host: &Host, named: Option<&str>) -> Result<Self, Failure> {
        let caller = caller(host)?;
        let email = match named.or(caller.as_deref()) {
            Some(email) => email.to_lowercase(),
            None => only_administrator(host)?,
        };
        let is_own = caller.as_ref() == Some(&email);
        let tokens = if is_own { OWN.to_owned() } else { format!("/users/{}/tokens", escaped(&email)) };
        Ok(Self { email, tokens })
    }
}

/// The caller's e-mail address; `None` for a host's local administrator, who is no user.
fn caller(host: &Host) -> Result<Option<String>, Failure> {
    Ok(ask(host, "GET", "/me", None)?["user"]["email"].as_str().map(str::to_owned))
}

fn only_administrator(host: &Host) -> Result<String, Failure> {
    let mut users = all_pages(host, "/users", "&role=administrator")?;
    users.retain(|user| user["status"] == "active");
    let advice = match users.as_slice() {
        [only] => return Ok(text(&only["email"]).to_owned()),
        [] => {
            "there is no administrator yet; give --user EMAIL, or first run `palisade user add EMAIL --role \
               administrator`"
                .to_owned()
        }
        [first, ..] => format!(
            "there are {} administrators; name the owner, as in --user {}",
            users.len(),
            plain(text(&first["email"]))
        ),
    };
    Err(Failure::Usage(format!("tokens belong to a user, and {advice}")))
}

fn row(token: &Value) -> [String; 7] {
    let mut rights = if token["read_only"] == true { "read-only" } else { "the user's" }.to_owned();
    for (word, limits) in [("in", &token["partitions"]), ("from", &token["networks"])] {
        if !items(limits).is_empty() {
            rights.push_str(&format!(" {word} {}", joined(limits, "")));
        }
    }
    let mut used = time(&token["last_used"]["at"]);
    if let Some(address) = token["last_used"]["address"].as_str() {
        used.push_str(&format!(" from {address}"));
    }
    let [id, name, user] = ["id", "name", "user"].map(|key| text(&token[key]).to_owned());
    [id, name, user, rights, time(&token["created_at"]), time(&token["expires_at"]), used]
}
