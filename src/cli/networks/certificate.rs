//! `palisade certificate`: certificates by ACME, for the console and for servers.

#![expect(
    clippy::disallowed_methods,
    reason = "the command line is a shell: it waits for an order"
)]

use std::path::PathBuf;
use std::time::Duration;

use anyhow::anyhow;
use api_types::compute::{
    Acme, Certificate, CertificateNames, CertificateState, PostCertificate, PutAcme,
    PutCertificateNames,
};
use clap::{ArgGroup, Args, Subcommand};

use crate::client::parse_non_empty;
use crate::compute::{
    List, format_time, print_name_value_rows, submit, submit_empty, text_or_empty,
    underscores_to_spaces,
};
use crate::print::{escape_for_terminal, or_dash};
use crate::progress::{clear_status_line, show_status_line};
use crate::requests::{Received, get};
use crate::table::{Table, all_pages};
use crate::{Failure, Host, output, secret};

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// How often an order is polled: ten minutes in all.
const MAX_POLLS: usize = 1_200;

const TABLE: Table<Certificate, 6> = Table {
    headings: ["NAMES", "FOR", "STATE", "EXPIRES", "NEXT ORDER", "PROBLEM"],
    row: |certificate| {
        let [expires, next] = [&certificate.expires_at, &certificate.next_order_at]
            .map(|at| or_dash(at.as_ref().map(format_time)));
        let names = escape_for_terminal(&certificate.names.join(","));
        let owner = escape_for_terminal(certificate.server.as_deref().unwrap_or("console"));
        [
            names,
            owner,
            underscores_to_spaces(&certificate.state),
            expires,
            next,
            text_or_empty(certificate.problem.as_ref()),
        ]
    },
    empty: "no certificates; `palisade certificate add DNS-NAME --for SERVER` adds one",
};

#[derive(Subcommand)]
pub enum Command {
    /// Set the ACME CA, and agree to its terms; without options, show it
    Acme(Authority),
    /// Get a certificate for a name, and keep it renewed
    #[command(group = ArgGroup::new("owner").required(true).args(["console", "vps"]))]
    Add {
        #[command(flatten)]
        order: Order,
        /// For the console of every host
        #[arg(long)]
        console: bool,
        /// For this virtual server
        #[arg(id = "vps", long = "for", value_name = "SERVER", value_parser = parse_non_empty)]
        server: Option<String>,
    },
    /// List the certificates, and whether each is in use
    ///
    /// The state `in_use` means that the server presents the certificate on port 5061. `installed`
    /// means that the server has the files, but nothing answers on that port. `waiting` means that
    /// the server does not run.
    List(List),
    /// Renew a certificate now, with a new key
    Renew(Order),
    /// Stop renewing a name
    Remove(Name),
    /// Show or replace the names for which a customer may get certificates
    Names {
        /// The customer
        #[arg(value_parser = parse_non_empty)]
        customer: String,
        /// The full list, such as pbx.example.com,*.bank.example.com; '' for none. Omitted names
        /// are no longer renewed
        #[arg(long, value_name = "NAMES", value_delimiter = ',')]
        set: Option<Vec<String>>,
        #[command(flatten)]
        host: Host,
    },
}

#[derive(Args)]
pub struct Authority {
    /// The CA's ACME directory, such as https://acme-v02.api.letsencrypt.org/directory
    #[arg(long, value_name = "URL", requires = "email")]
    directory: Option<String>,
    /// Your contact address for the CA
    #[arg(long, value_name = "ADDRESS", requires = "directory")]
    email: Option<String>,
    /// The root certificate for the directory of a private CA
    #[arg(long, value_name = "FILE", requires = "directory")]
    directory_ca: Option<PathBuf>,
    /// Validate by DNS-01 with this program, which root has put into
    /// /var/lib/palisade-engines/hooks on each host [default: HTTP-01, on port 80]
    #[arg(long, value_name = "PROGRAM", requires = "directory")]
    dns_hook: Option<String>,
    /// The key id, for a CA that requires external account binding (EAB)
    #[arg(long, value_name = "ID", requires_all = ["directory", "eab_key_stdin"])]
    eab_key_id: Option<String>,
    /// Read the EAB HMAC key from standard input
    #[arg(long, requires = "eab_key_id")]
    eab_key_stdin: bool,
    #[command(flatten)]
    host: Host,
}

#[derive(Args)]
pub struct Name {
    /// A DNS name, such as pbx.example.com
    #[arg(value_name = "DNS-NAME", value_parser = parse_non_empty)]
    name: String,
    #[command(flatten)]
    host: Host,
}

#[derive(Args)]
pub struct Order {
    #[command(flatten)]
    of: Name,
    /// Do not wait for the certificate
    #[arg(long)]
    no_wait: bool,
}

pub fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::Acme(authority) => show_or_set_authority(authority)?,
        Command::Add { order, server, .. } => {
            submit(
                &order.of.host,
                &api_change!(ADD_CERTIFICATE),
                &PostCertificate {
                    name: order.of.name.clone(),
                    server: server.clone(),
                },
            )?;
            wait_for_order(order)?;
        }
        Command::List(List { format, host }) => TABLE.print(
            &all_pages(host, &api_path!(LIST_CERTIFICATES), "")?,
            *format,
        ),
        Command::Renew(order) => {
            submit_empty(
                &order.of.host,
                &api_change!(RENEW_CERTIFICATE, order.of.name),
            )?;
            wait_for_order(order)?;
        }
        Command::Remove(Name { name, host }) => {
            submit_empty(host, &api_change!(REMOVE_CERTIFICATE, name))?;
            println!(
                "{name} is renewed no more; a server keeps its certificate, and no alert tells when that expires"
            );
        }
        Command::Names {
            customer,
            set,
            host,
        } => {
            if let Some(new_names) = set {
                let names = new_names
                    .iter()
                    .filter(|name| !name.is_empty())
                    .cloned()
                    .collect();
                submit(
                    host,
                    &api_change!(SET_CERTIFICATE_NAMES, customer),
                    &PutCertificateNames { names },
                )?;
            }
            let allowed: Received<CertificateNames> =
                get(host, &api_path!(GET_CERTIFICATE_NAMES, customer))?;
            output::merge_into_result(&allowed);
            let names = if allowed.names.is_empty() {
                "no name".to_owned()
            } else {
                escape_for_terminal(&allowed.names.join(", "))
            };
            println!("{customer} may get certificates for {names}");
        }
    }
    Ok(())
}

fn show_or_set_authority(
    Authority {
        directory,
        email,
        directory_ca,
        dns_hook,
        eab_key_id,
        eab_key_stdin,
        host,
    }: &Authority,
) -> Result<(), Failure> {
    if let Some((directory, email)) = directory.clone().zip(email.clone()) {
        let read = |path: &PathBuf| {
            config::text_file::read_pem(path)
                .map_err(|error| Failure::Usage(format!("read {}: {error}", path.display())))
        };
        let directory_ca = directory_ca.as_ref().map(read).transpose()?;
        let eab_hmac_key = eab_key_stdin
            .then(|| secret::read("HMAC key", None))
            .transpose()?;
        submit(
            host,
            &api_change!(SET_ACME),
            &PutAcme {
                directory,
                email,
                directory_ca,
                dns_hook: dns_hook.clone(),
                eab_key_id: eab_key_id.clone(),
                eab_hmac_key,
            },
        )?;
    }
    let settings: Received<Acme> = get(host, &api_path!(GET_ACME))?;
    output::merge_into_result(&settings);
    let Some(directory) = &settings.directory else {
        println!("the cluster has no authority; name one with --directory and --email");
        return Ok(());
    };
    let hook = settings.dns_hook.as_ref().map(|hook| {
        format!(
            "the hook {} for DNS, and where that fails ",
            escape_for_terminal(hook)
        )
    });
    print_name_value_rows(&[
        ("directory", escape_for_terminal(directory)),
        ("email", text_or_empty(settings.email.as_ref())),
        ("challenge", hook.unwrap_or_default() + "HTTP on port 80"),
    ]);
    Ok(())
}

/// Waits until an ACME order has finished, and prints its outcome.
fn wait_for_order(
    Order {
        of: Name { name, host },
        no_wait,
    }: &Order,
) -> Result<(), Failure> {
    use CertificateState as State;
    let poll = || get::<Received<Certificate>>(host, &api_path!(GET_CERTIFICATE, name));
    let mut certificate = poll()?;
    for _ in 0..MAX_POLLS {
        if *no_wait || !matches!(certificate.state, State::Ordering | State::Installing) {
            break;
        }
        show_status_line(&format!("{name}: {}", certificate.state));
        std::thread::sleep(POLL_INTERVAL);
        certificate = poll()?;
    }
    clear_status_line();
    output::merge_into_result(&certificate);
    let [until, next] = [&certificate.expires_at, &certificate.next_order_at]
        .map(|at| or_dash(at.as_ref().map(format_time)));
    let server = text_or_empty(certificate.server.as_ref());
    let description = format!("a certificate for {name}, valid until {until}");
    let sentence = match &certificate.state {
        State::Issued => format!("the console has {description}"),
        State::InUse => format!("{server} shows {description}"),
        State::Installed => {
            format!(
                "{server} has {description}, in /etc/palisade/tls; no service was seen to use it"
            )
        }
        State::Waiting => format!("{server} gets its certificate once it runs"),
        State::Failed | State::Expired => {
            return Err(anyhow!(
                "{}; the next order is at {next}",
                text_or_empty(certificate.problem.as_ref())
            )
            .into());
        }
        State::Ordering | State::Installing | State::Other(_) => {
            let sentence = "the order goes on; see `palisade certificate list`";
            no_wait
                .then(|| sentence.to_owned())
                .ok_or_else(|| anyhow!(sentence))?
        }
    };
    println!("{sentence}");
    Ok(())
}
