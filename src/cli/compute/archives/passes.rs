//! `palisade server import` of a machine: the first pass while it serves, and the later ones.

use std::io::Write;
use std::net::IpAddr;

use anyhow::anyhow;
use api_types::compute::{MovedIn, Vps, VpsNetwork, VpsTaskStarted};
use engine_protocol::{Listing, Pass, bytes_in_words};
use ipnet::IpNet;
use serde::de::DeserializeOwned;

use super::super::copy::{interrupted, send_stream};
use super::super::{resource_path, shown, submit_empty, switch, tasks};
use super::old_machine::{Facts, OldMachine};
use super::{Former, Import};
use crate::ask::get;
use crate::print::{counted, plain};
use crate::progress::{Counted, clear_status_line};
use crate::table::all_pages;
use crate::{Failure, Host, block_on, checked};

/// A server gets the memory of its old machine, rounded up to the first and at most the second. A
/// container may show all memory of its host.
const MEMORY_STEP_AND_MOST: (u64, u64) = (256 << 20, 4 << 30);
/// About what a tar archive adds to each entry.
const ENTRY_BYTES: u64 = 1_800;

pub(super) fn first_over_ssh(arguments: &Import, old: &OldMachine) -> Result<VpsTaskStarted, Failure> {
    let facts = old.facts()?;
    let (step, most) = MEMORY_STEP_AND_MOST;
    let address = former_address(arguments, &facts)?;
    let former = Former {
        address: address.map(|own| own.to_string()),
        mac: facts.mac.filter(|_| address.is_some()).map(|own| own.to_string()),
        memory_bytes: facts.memory_bytes.map(|bytes| bytes.min(most).next_multiple_of(step)),
    };
    for folder in &facts.remote_folders {
        println!("not copied, since it is mounted from another machine: {}", plain(folder));
    }
    let pass = old.list(&facts)?.pass_to(&Listing::default());
    send(&arguments.host, ("POST", &arguments.url(&former)), old, (pass, false))
}

/// The old machine's address, unless the user has chosen another one, or a network without it.
fn former_address(arguments: &Import, facts: &Facts) -> Result<Option<IpAddr>, Failure> {
    let is_open = |own: &IpAddr| arguments.address.as_ref().is_none_or(|typed| typed.parse() == Ok(*own));
    let Some(address) = facts.address.filter(|own| !arguments.isolated && is_open(own)) else {
        return Ok(None);
    };
    let Some(chosen) = &arguments.network else { return Ok(Some(address)) };
    let networks: Vec<VpsNetwork> = all_pages(&arguments.host, "/networks", "")?;
    let lacks_it = |network: &VpsNetwork| {
        network.name.eq_ignore_ascii_case(chosen)
            && network.range.to_string().parse().is_ok_and(|range: IpNet| !range.contains(&address))
    };
    Ok((!networks.iter().any(lacks_it)).then_some(address))
}

/// Sends a pass, and with `has_changes` the paths that it removes.
fn send<T: DeserializeOwned>(
    host: &Host,
    request: (&str, &str),
    old: &OldMachine,
    (pass, has_changes): (Pass, bool),
) -> Result<T, Failure> {
    let (machine, Pass { sent, removed, files, bytes }) = (old.clone(), pass);
    let copy = move |out: &mut dyn Write| {
        if has_changes {
            removed
                .iter()
                .chain([&Vec::new()])
                .try_for_each(|path| out.write_all(&[path, &b"\0"[..]].concat()))?;
        }
        let total = bytes.saturating_add(ENTRY_BYTES * sent.len() as u64);
        machine.pack(&sent, &mut Counted::new(out, "importing", Some(total)))
    };
    let answer = block_on(send_stream(host, request, &old.name(), copy));
    clear_status_line();
    let what = if has_changes {
        counted(files, "changed file", "changed files")
    } else {
        counted(files, "file", "files")
    };
    answer.inspect(|_| println!("brought {what} from {}: {}", old.name(), bytes_in_words(bytes)))
}

/// Prints what the first pass has done, and waits for the test boot.
pub(super) fn finish_first(arguments: &Import, name: &str, moved: &MovedIn) -> Result<(), Failure> {
    print_changes(moved);
    let vps: Vps = get(&arguments.host, &resource_path("vps", name))?;
    println!("{}, with {} of memory", shown::format_location(&vps), bytes_in_words(vps.memory_bytes));
    if let Some(task) = &moved.test_boot {
        switch::print_test_boot_result(&tasks::wait_until_task_ends(&arguments.host, task)?);
    }
    let (name, source) = (plain(&vps.name), arguments.from_ssh.as_ref().map(OldMachine::name));
    println!("it stays stopped, so that it takes no call of the old machine. To finish the move:");
    match source {
        Some(old) => println!("  palisade server import --from-ssh {old} --as {name} --update --switch-off"),
        None => println!(
            "  switch that off, and run `palisade server start {name}`, or with a newer archive \
             `palisade server import FILE --as {name} --update`"
        ),
    }
    Ok(())
}

pub(super) fn print_changes(moved: &MovedIn) {
    if !moved.changes.is_empty() {
        println!("changed for a container; the originals are in its /var/lib/palisade/set-aside:");
    }
    moved.changes.iter().for_each(|change| println!("  {}", plain(change)));
    moved.notes.iter().for_each(|note| println!("attention: {}", plain(note)));
}

pub(super) fn url_of_passes(name: &str) -> String {
    format!("{}/import", resource_path("vps", name))
}

/// Makes the server's files equal to those that the old machine has now.
fn bring_changes(host: &Host, name: &str, old: &OldMachine, facts: &Facts) -> Result<MovedIn, Failure> {
    let (files, url, mut bytes) = (old.list(facts)?, url_of_passes(name), Vec::new());
    block_on(async {
        let answer = host.client()?.fetch_file(&url, &mut bytes).await;
        checked(answer.map_err(|error| interrupted(error, "the list of the server's files was interrupted"))?)
    })?;
    let copy = Listing::parse(&bytes)
        .map_err(|start| anyhow!("the server's list of files has '{}'", plain(&start)))?;
    send(host, ("PUT", &format!("{url}?changes=true")), old, (files.pass_to(&copy), true))
}

pub(super) fn update_over_ssh(arguments: &Import, name: &str, old: &OldMachine) -> Result<(), Failure> {
    let host = &arguments.host;
    let (vps, facts): (Vps, _) = (get(host, &resource_path("vps", name))?, old.facts()?);
    let address = vps.address.as_ref().and_then(|own| own.to_string().parse().ok());
    let card = address.and_then(|own| facts.card_with(own));
    if arguments.switch_off && facts.services.is_empty() && facts.serves_sip {
        let advice = "stop its services yourself, and leave --switch-off out";
        return Err(anyhow!("systemd names no running service on {}; {advice}", old.name()).into());
    }
    // With --switch-off, this pass leaves little for the one during which the phones are silent.
    print_changes(&bring_changes(host, name, old, &facts)?);
    if arguments.switch_off {
        last_pass(host, name, old, &facts)?;
        old.switch_off(card)?;
        println!("{} was told to switch off, and answers no more; keep it off", old.name());
    } else if !arguments.no_start && (facts.serves_sip || card.is_some()) {
        let (old, name) = (old.name(), plain(name));
        match facts.serves_sip {
            true => println!("{name} stays stopped, since {old} still serves; repeat this with --switch-off"),
            false => println!(
                "{name} stays stopped, since {old} still has its address; switch that off, and run `palisade server start {name}`"
            ),
        }
        return Ok(());
    }
    start(arguments, name)
}

/// Stops the old machine's services for a pass, and starts them again if that fails.
fn last_pass(host: &Host, name: &str, old: &OldMachine, facts: &Facts) -> Result<(), Failure> {
    let order = |verb| if facts.services.is_empty() { Ok(()) } else { old.order(verb, &facts.services) };
    let names = plain(&facts.services.join(" "));
    let passed = order("stop").and_then(|()| {
        if old.facts()?.serves_sip {
            return Err(anyhow!("{} still listens for SIP; stop that program yourself", old.name()).into());
        }
        println!("stopped on {}: {names}", old.name());
        bring_changes(host, name, old, facts).map(drop)
    });
    passed.inspect_err(|_| match order("start") {
        Ok(()) => eprintln!("the services of {} are started again", old.name()),
        Err(_) => {
            eprintln!("the services of {} may be stopped; run there: systemctl start {names}", old.name())
        }
    })
}

pub(super) fn start(Import { host, no_start, .. }: &Import, name: &str) -> Result<(), Failure> {
    if !no_start {
        submit_empty(host, "POST", &format!("{}/start", resource_path("vps", name)))?;
    }
    println!("{}", shown::format_location(&shown::wait_until_settled(host, name)?));
    Ok(())
}
