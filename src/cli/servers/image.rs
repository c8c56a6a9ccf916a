//! `palisade image`: the images from which servers are made.

use std::path::Path;

use api_types::compute::{Image, PatchImage, PostImage};
use clap::{Args, Subcommand};
use engine_protocol::format_bytes;

use crate::Failure;
use crate::client::parse_non_empty;
use crate::compute::{List, NameArguments, submit, submit_empty, text_or_empty};
use crate::print::escape_for_terminal;
use crate::requests::send;
use crate::table::{Table, all_pages};
use crate::tasks::Wait;

const TABLE: Table<Image, 5> = Table {
    headings: ["NAME", "SIZE", "OFFERED TO", "POOLS", "SOURCE"],
    row: |image| {
        let pools = image
            .places
            .iter()
            .map(|place| format!("{}/{}", place.host.name, place.pool));
        [
            escape_for_terminal(&image.name),
            format_bytes(image.size_bytes),
            if image.offered_to_all {
                "all".to_owned()
            } else {
                escape_for_terminal(&image.offered_to.join(","))
            },
            escape_for_terminal(&pools.collect::<Vec<_>>().join(",")),
            text_or_empty(image.source.as_ref()),
        ]
    },
    empty: "no images; `palisade image add NAME SOURCE` adds one",
};

#[derive(Subcommand)]
pub enum Command {
    /// Add an image. Other hosts fetch it when they need it
    Add {
        #[command(flatten)]
        image: NameArguments,
        /// A root file system (folder or tar), an OCI layout or archive, a Docker archive or an
        /// export, on the host that reads it, with :TAG if it holds several; or docker://…; or for
        /// VMs an installer whose name ends in .iso
        #[arg(required_unless_present = "from_server")]
        source: Option<String>,
        /// Make the image from this container's current files. The container keeps running
        #[arg(long, value_name = "SERVER", value_parser = parse_non_empty, conflicts_with_all = ["source", "on"])]
        from_server: Option<String>,
        /// The host that reads the image [default: the host that receives this command]
        #[arg(long = "host", visible_alias = "on", value_name = "HOST")]
        on: Option<String>,
        /// The pool into which the image is unpacked [default: the host's first]
        #[arg(long, value_name = "NAME")]
        pool: Option<String>,
        #[command(flatten)]
        offer: OfferArguments,
        #[command(flatten)]
        wait: Wait,
    },
    /// List the images
    List(List),
    /// Show an image: its source, its pools and who sees it
    Show(NameArguments),
    /// Choose the customers that see an image. Without an option, only the provider does
    Offer {
        #[command(flatten)]
        image: NameArguments,
        #[command(flatten)]
        offer: OfferArguments,
    },
    /// Remove an image from all pools. The servers that were made from it are not affected
    Remove(NameArguments),
}

#[derive(Args)]
pub struct OfferArguments {
    /// Let these customers make servers from the image
    #[arg(
        id = "partitions",
        long = "customers",
        value_name = "A,B",
        value_delimiter = ','
    )]
    customers: Vec<String>,
    /// Let every customer make servers from the image
    #[arg(
        id = "all_partitions",
        long = "all-customers",
        conflicts_with = "partitions"
    )]
    all_customers: bool,
}

pub fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::Add {
            image: NameArguments { name, host },
            source,
            from_server,
            on,
            pool,
            offer,
            wait,
        } => {
            let form = PostImage {
                name: name.clone(),
                source: source
                    .as_deref()
                    .map(absolute_source)
                    .transpose()?
                    .unwrap_or_default(),
                from_server: from_server.clone(),
                host: on.clone(),
                pool: pool.clone(),
                offered_to_all: offer.all_customers,
                offered_to: offer.customers.clone(),
            };
            if wait
                .wait_for_task(host, &send(host, &api_change!(ADD_IMAGE), &form)?)?
                .is_some()
            {
                let usage = match log_format::event::Image::is_iso(&form.source) {
                    true => format!("--iso {name} --disk 20G"),
                    false => format!("--image {name} --ssh-key FILE"),
                };
                println!("added the image {name}; `palisade server add NAME {usage}` uses it");
            }
        }
        Command::List(List { format, host }) => {
            TABLE.print(&all_pages(host, &api_path!(LIST_IMAGES), "")?, *format)
        }
        Command::Show(NameArguments { name, host }) => {
            TABLE.print_named(all_pages(host, &api_path!(LIST_IMAGES), "")?, "image", name)?;
        }
        Command::Offer {
            image: NameArguments { name, host },
            offer,
        } => {
            let form = PatchImage {
                offered_to_all: Some(offer.all_customers),
                offered_to: Some(offer.customers.clone()),
            };
            submit(host, &api_change!(OFFER_IMAGE, name), &form)?;
            match offer.customers.as_slice() {
                _ if offer.all_customers => println!("every customer sees the image {name}"),
                [] => println!("only the provider sees the image {name}"),
                customers => println!("the image {name} is offered to {}", customers.join(", ")),
            }
        }
        Command::Remove(NameArguments { name, host }) => {
            submit_empty(host, &api_change!(REMOVE_IMAGE, name))?;
            println!("removed the image {name}");
        }
    }
    Ok(())
}

/// Makes a path absolute, and returns a registry's address unchanged.
fn absolute_source(source: &str) -> Result<String, Failure> {
    if source.contains("://") {
        return Ok(source.to_owned());
    }
    Ok(std::path::absolute(source)
        .map_err(anyhow::Error::from)?
        .to_string_lossy()
        .into_owned())
}

/// Resolves the `--image` of a new server. A bare word names an added image, unless a local file
/// has that name.
pub(super) fn name_or_source(argument: &str) -> Result<String, Failure> {
    let is_name = !argument.contains(['/', '.', ':']) && !Path::new(argument).exists();
    if is_name {
        Ok(argument.to_owned())
    } else {
        absolute_source(argument)
    }
}
