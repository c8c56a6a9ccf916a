//! What a cluster needs once: a network for servers, an administrator, mail and backups. Each is
//! added only to a cluster that lacks it.

use std::collections::BTreeMap;

use anyhow::anyhow;
use api_types::access::{OneTimePassword, PostUser, User, UserWritten};
use api_types::cluster::{
    Encryption, Notifications, PostMailTest, PutMailServer, PutNotifications, Trial,
};
use api_types::compute::{
    Dataset, DatasetWritten, PostDataset, PostServerNetwork, PutDefaults, Readiness, ServerNetwork,
};
use projections::common::Calendar;
use serde::de::IgnoredAny;

use super::arguments::{SetupOptions, unless_none};
use super::bridge::Bridge;
use super::prompter::{
    INPUT_ENDED, MAX_TRIES, Prompter, ask, invalid_option, too_many_wrong_answers,
};
use super::{Outcome, answers, machine};
use crate::compute::get_items;
use crate::copies::datasets::env_file;
use crate::print::{escape_for_terminal, or_dash};
use crate::requests::{get, send, send_empty};
use crate::table::all_pages;
use crate::tasks::wait_until_task_ends;
use crate::{Failure, Host, secret};

const NETWORK: &str = "VOICE";
const DATASET: &str = "offsite";
/// The mail port that uses TLS from the first byte (RFC 8314).
const SUBMISSIONS_PORT: u16 = 465;

pub(super) struct Steps<'a> {
    pub given: &'a SetupOptions,
    pub prompter: Prompter,
    pub host: &'a Host,
    pub outcome: &'a mut Outcome,
}

/// Refuses wrong options before the machine is changed.
pub(super) fn check_options(
    options: &SetupOptions,
    bridge: Option<&Bridge>,
) -> Result<(), Failure> {
    if let Some(range) = unless_none(&options.server_addresses) {
        let required_bridge = bridge.ok_or("they need a bridge; add --bridge-on auto".to_owned());
        required_bridge
            .and_then(|bridge| answers::parse_server_addresses(range, &bridge.subnets))
            .map_err(|reason| invalid_option("--server-addresses", &reason))?;
    }
    for (name, value) in [
        ("--admin", &options.admin),
        ("--mail-from", &options.mail_from),
    ] {
        unless_none(value)
            .map(answers::parse_email)
            .transpose()
            .map_err(|reason| invalid_option(name, &reason))?;
    }
    unless_none(&options.home_country)
        .map(super::home::parse_country)
        .transpose()
        .map_err(|reason| invalid_option("--home-country", &reason))?;
    let server = unless_none(&options.mail_server)
        .map(answers::parse_mail_server)
        .transpose();
    server
        .map(drop)
        .map_err(|reason| invalid_option("--mail-server", &reason))
}

impl Steps<'_> {
    pub(super) fn run(mut self, bridge: Option<&Bridge>) -> Result<(), Failure> {
        let given = self.given;
        if let Some(bridge) = bridge {
            self.run_step(&given.server_addresses, |steps| {
                steps.set_up_network(bridge)
            })?;
        }
        self.run_step(&given.admin, Self::set_up_administrator)?;
        self.run_step(&given.mail_server, Self::set_up_mail)?;
        self.run_step(&given.backup, Self::set_up_backups)
    }

    /// Runs a step. If it fails with answers that the user has typed, the user is asked again.
    fn run_step(
        &mut self,
        option: &Option<String>,
        step: impl Fn(&mut Self) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        if !self.prompter.asks(option) {
            return if unless_none(option).is_some() {
                step(self)
            } else {
                Ok(())
            };
        }
        for _ in 0..MAX_TRIES {
            match step(self) {
                Ok(()) => return Ok(()),
                Err(Failure::Usage(why)) if why == INPUT_ENDED => return Err(Failure::Usage(why)),
                Err(failure) => failure.print(),
            }
        }
        Err(too_many_wrong_answers())
    }

    fn set_up_network(&mut self, bridge: &Bridge) -> Result<(), Failure> {
        let option = ("--server-addresses", &self.given.server_addresses);
        if let Some(network) =
            all_pages::<ServerNetwork>(self.host, &api_path!(LIST_NETWORKS), "")?.first()
        {
            return print_setting_kept(
                option.1,
                &format!("the network {}", network.name),
                "network",
            );
        }
        if bridge.subnets.is_empty() {
            println!(
                "{} shares no subnet with a gateway; `palisade network add` gives servers one.",
                bridge.name()
            );
            return Ok(());
        }
        let question = format!(
            "Free addresses for servers in {} (FIRST-LAST)",
            answers::format_ranges(&bridge.subnets)
        );
        let read =
            answers::optional(|answer| answers::parse_server_addresses(answer, &bridge.subnets));
        let Some((subnet, assignable_range)) =
            self.prompter.answer(option, &question, "none", read)?
        else {
            return Ok(());
        };
        let form = PostServerNetwork {
            name: NETWORK.to_owned(),
            range: subnet.range.to_string(),
            bridge: Some(bridge.name().to_owned()),
            gateway: Some(subnet.gateway.to_string()),
            give: Some(assignable_range),
            ..PostServerNetwork::default()
        };
        send::<IgnoredAny>(self.host, &api_change!(ADD_NETWORK), &form)?;
        self.outcome.record_change(format!(
            "added the network {NETWORK}, with the gateway {}",
            subnet.gateway
        ));
        Ok(())
    }

    fn set_up_administrator(&mut self) -> Result<(), Failure> {
        if let Some(user) = first_administrator(self.host)? {
            return print_setting_kept(
                &self.given.admin,
                &format!("the administrator {}", user.email),
                "user",
            );
        }
        let question = "Your e-mail address, to sign in and to get alerts";
        let read = answers::optional(answers::parse_email);
        let Some(email) =
            self.prompter
                .answer(("--admin", &self.given.admin), question, "none", read)?
        else {
            return Ok(());
        };
        let role = Some("administrator".to_owned());
        let form = PostUser {
            email: Some(email.clone()),
            role,
            customers: Some(Vec::new()),
            ..PostUser::default()
        };
        let written: UserWritten = send(self.host, &api_change!(ADD_USER), &form)?;
        self.outcome
            .record_change(format!("added the administrator {email}"));
        if let Some(link) = written.link {
            let url = format!("{}{}", self.host.client()?.console_url(), link.path);
            self.outcome.show_secret(
                "password_link",
                "Open this link within 24 hours, and choose your password:",
                &url,
            );
        }
        Ok(())
    }

    fn set_up_mail(&mut self) -> Result<(), Failure> {
        let Self {
            given,
            prompter,
            host,
            ..
        } = *self;
        let alerts = get::<Readiness>(host, &api_path!(GET_READINESS))?.alerts;
        if alerts.has_mail_server && alerts.mail_accepted_at.is_some() {
            return print_setting_kept(&given.mail_server, "its mail server", "mail");
        }
        let question = "Mail server for alerts (NAME or NAME:PORT)";
        let read = answers::optional(answers::parse_mail_server);
        let Some((name, port)) = prompter.answer(
            ("--mail-server", &given.mail_server),
            question,
            "none",
            read,
        )?
        else {
            return Ok(());
        };
        let read = answers::optional(answers::parse_non_empty);
        let user = prompter.answer(
            ("--mail-user", &given.mail_user),
            "Account at the mail server",
            "none",
            read,
        )?;
        let password = match (&user, given.mail_password_file.as_deref()) {
            (None, _) => None,
            (Some(_), None) if prompter == Prompter::Silent => {
                return Err(invalid_option(
                    "--mail-user",
                    "it needs --mail-password-file FILE",
                ));
            }
            (Some(_), file) => Some(secret::read("mail password", file)?),
        };
        let to = first_administrator(host)?.map(|user| user.email);
        let default_sender = user
            .iter()
            .chain(&to)
            .find(|address| address.contains('@'))
            .map_or("", String::as_str);
        let from = prompter.answer(
            ("--mail-from", &given.mail_from),
            "Sender of the mails",
            default_sender,
            answers::parse_email,
        )?;
        let encryption = if port == SUBMISSIONS_PORT {
            Encryption::Tls
        } else {
            Encryption::StartTls
        };
        let user = user.unwrap_or_default();
        let form = PutMailServer {
            host: name,
            port,
            encryption,
            user,
            password,
            from,
            ehlo_name: None,
            oauth: None,
        };
        send::<IgnoredAny>(host, &api_change!(SET_MAIL_SERVER), &form)?;
        self.outcome
            .record_change(format!("set the mail server {}", form.host));
        let trial: Trial = send(
            host,
            &api_change!(TEST_MAIL),
            &PostMailTest { to, example: None },
        )?;
        if !trial.accepted {
            return Err(anyhow!(
                "the test mail failed: {}",
                escape_for_terminal(&or_dash(trial.error))
            )
            .into());
        }
        println!(
            "it accepted a test mail to {}",
            escape_for_terminal(&trial.to)
        );
        Ok(())
    }

    fn set_up_backups(&mut self) -> Result<(), Failure> {
        let Self {
            given,
            prompter,
            host,
            ..
        } = *self;
        let defaults = get::<Readiness>(host, &api_path!(GET_READINESS))?.defaults;
        if let Some(dataset) = defaults.backup {
            return print_setting_kept(
                &given.backup,
                &format!("its backups in {dataset}"),
                "readiness defaults",
            );
        }
        // Naming a dataset now would count as a choice against the safe defaults.
        if !defaults.chosen {
            return print_setting_kept(
                &given.backup,
                "its jobs and has no defaults",
                "readiness defaults",
            );
        }
        if given.backup.is_none()
            && !(machine::has_program("restic") && super::pool::first_pool(host)?.is_some())
        {
            return Ok(());
        }
        let question = "Repository for backups (s3:URL/BUCKET or rest:URL)";
        let read = answers::optional(answers::parse_non_empty);
        let Some(location) =
            prompter.answer(("--backup", &given.backup), question, "none", read)?
        else {
            return Ok(());
        };
        let uses_location = |dataset: &Dataset| {
            dataset
                .repository
                .as_ref()
                .is_some_and(|repository| repository.location == location)
        };
        let name = match get_items::<Dataset>(host, &api_path!(LIST_DATASETS))?
            .into_iter()
            .find(uses_location)
        {
            Some(dataset) => dataset.name,
            None => self.add_dataset(&location).map(|()| DATASET.to_owned())?,
        };
        let form = PutDefaults {
            backup: Some(name.clone()),
            ..PutDefaults::default()
        };
        send::<IgnoredAny>(host, &api_change!(SET_DEFAULTS), &form)?;
        self.outcome.record_change(format!(
            "each server is backed up daily, in the dataset {name}"
        ));
        Ok(())
    }

    fn add_dataset(&mut self, location: &str) -> Result<(), Failure> {
        let mut variables = match &self.given.backup_env_file {
            Some(file) => env_file::read(file)?,
            None if self.prompter == Prompter::Terminal => ask_for_keys(location)?,
            None => BTreeMap::new(),
        };
        let form = PostDataset {
            name: DATASET.to_owned(),
            restic: Some(location.to_owned()),
            password: env_file::take_password(&mut variables),
            variables: Some(variables),
            ..PostDataset::default()
        };
        let written: DatasetWritten = send(self.host, &api_change!(ADD_DATASET), &form)?;
        // The task goes on if setup is interrupted, so the password is printed first.
        if let Some(password) = &written.password {
            let heading =
                "The password of the backups is shown only now. Keep it outside the cluster:";
            self.outcome
                .show_secret("backup_password", heading, password);
        }
        written
            .task
            .iter()
            .try_for_each(|task| wait_until_task_ends(self.host, task).map(drop))
            .inspect_err(|_| {
                eprintln!(
                    "A repository that exists needs its RESTIC_PASSWORD, in --backup-env-file."
                );
            })
    }
}

/// Gives a new cluster the time zone of its first host, so that its backups run at night.
pub(super) fn adopt_host_time_zone(host: &Host, outcome: &mut Outcome) -> Result<(), Failure> {
    let Some(zone) = engines::host_time_zone()
        .as_deref()
        .and_then(Calendar::named)
    else {
        return Ok(());
    };
    let name = zone.name();
    let utc = Calendar::UTC.name();
    if name.ends_with(utc)
        || get::<Notifications>(host, &api_path!(SHOW_NOTIFICATIONS))?.time_zone != utc
    {
        return Ok(());
    }
    let form = PutNotifications {
        time_zone: Some(name.to_owned()),
        ..PutNotifications::default()
    };
    send::<IgnoredAny>(host, &api_change!(CHANGE_NOTIFICATIONS), &form)?;
    outcome.record_change(format!(
        "set the cluster's time zone to {name}, that of this host"
    ));
    Ok(())
}

/// Prints a one-time password, unless an administrator can sign in or has just got a link.
pub(super) fn print_first_sign_in(host: &Host, outcome: &mut Outcome) -> Result<(), Failure> {
    let has_link = outcome.members.contains_key("password_link");
    if !has_link && !first_administrator(host)?.is_some_and(|user| user.has_password) {
        let OneTimePassword { password } = send_empty(host, &api_change!(ISSUE_PASSWORD))?;
        outcome.show_secret(
            "one_time_password",
            "Sign in within 15 minutes with this one-time password:",
            &password,
        );
    }
    Ok(())
}

fn first_administrator(host: &Host) -> Result<Option<User>, Failure> {
    Ok(all_pages::<User>(host, &api_path!(LIST_USERS), "")?
        .into_iter()
        .find(|user| user.role == "administrator"))
}

fn ask_for_keys(location: &str) -> Result<BTreeMap<String, String>, Failure> {
    let [(account, question), (key, name)] = match location.split(':').next() {
        Some("s3") => [
            ("AWS_ACCESS_KEY_ID", "Access key of the bucket"),
            ("AWS_SECRET_ACCESS_KEY", "secret key"),
        ],
        Some("rest") => [
            ("RESTIC_REST_USERNAME", "Account at the backup server"),
            ("RESTIC_REST_PASSWORD", "backup server's password"),
        ],
        _ => return Ok(BTreeMap::new()),
    };
    Ok(
        match ask(
            question,
            "none",
            answers::optional(answers::parse_non_empty),
        )? {
            Some(user) => [
                (account.to_owned(), user),
                (key.to_owned(), secret::read(name, None)?),
            ]
            .into(),
            None => BTreeMap::new(),
        },
    )
}

/// Tells the user that an option has no effect, since the cluster keeps its existing setting.
pub(super) fn print_setting_kept(
    option: &Option<String>,
    what: &str,
    command: &str,
) -> Result<(), Failure> {
    if option.is_some() {
        println!(
            "the cluster keeps {}; `palisade {command}` changes that",
            escape_for_terminal(what)
        );
    }
    Ok(())
}
