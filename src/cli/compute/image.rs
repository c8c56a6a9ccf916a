//! `palisade image`: the images from which servers are made.

use std::path::Path;

use api::compute::Image;
use clap::{Args, Subcommand};
use engine_protocol::bytes_in_words;
use serde_json::{Value, json};

use super::rows::TableLayout;
use super::tasks::Wait;
use super::{List, NameArguments, resource_path, send, text_or_empty};
use crate::print::plain;
use crate::untyped::all_pages;
use crate::{Failure, ask};

const TABLE: TableLayout<Image, 5> = TableLayout {
    headings: ["NAME", "SIZE", "OFFERED TO", "POOLS", "SOURCE"],
    row: |image| {
        let pools = image.places.iter().map(|place| format!("{}/{}", place.host.name, place.pool));
        [
            plain(&image.name),
            bytes_in_words(image.size_bytes),
            if image.offered_to_all { "all".to_owned() } else { plain(&image.offered_to.join(",")) },
            plain(&pools.collect::<Vec<_>>().join(",")),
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
        /// A root file system as a folder or a tar archive, an OCI layout or archive, or a Docker
        /// archive, on the host that reads it, with :TAG if it holds several; or docker://…; or for
        /// virtual machines an installer whose name ends in .iso
        source: String,
        /// The host that reads the image [default: the host that receives this command]
        #[arg(long = "host", visible_alias = "on", value_name = "HOST")]
        on: Option<String>,
        /// The pool into which the image is unpacked [default: the host's first]
        #[arg(long, value_name = "NAME")]
        pool: Option<String>,
        #[command(flatten)]
        offer: Audience,
        #[command(flatten)]
        wait: Wait,
    },
    /// List the images
    List(List),
    /// Choose the partitions that see an image. Without an option, only the partition system does
    Offer {
        #[command(flatten)]
        image: NameArguments,
        #[command(flatten)]
        offer: Audience,
    },
    /// Remove an image from all pools. The servers that were made from it are not affected
    Remove(NameArguments),
}

#[derive(Args)]
pub struct Audience {
    /// Let these partitions make servers from the image
    #[arg(long, value_name = "A,B", value_delimiter = ',')]
    partitions: Vec<String>,
    /// Let every partition make servers from the image
    #[arg(long, conflicts_with = "partitions")]
    all_partitions: bool,
}

impl Audience {
    fn request_body(&self) -> Value {
        json!({ "offered_to_all": self.all_partitions, "offered_to": self.partitions })
    }
}

pub fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::Add { image: NameArguments { name, host }, source, on, pool, offer, wait } => {
            let mut form = offer.request_body();
            (form["name"], form["source"]) = (json!(name), json!(full_source(source)?));
            (form["host"], form["pool"]) = (json!(on), json!(pool));
            if wait.wait_for_task(host, &send(host, "POST", "/images", form)?)?.is_some() {
                let usage = match log_format::event::Image::is_iso(&full_source(source)?) {
                    true => format!("--iso {name} --disk 20G"),
                    false => format!("--image {name} --ssh-key FILE"),
                };
                println!("added the image {name}; `palisade vps create NAME {usage}` uses it");
            }
        }
        Command::List(List { format, host }) => TABLE.print(&all_pages(host, "/images", "")?, *format)?,
        Command::Offer { image: NameArguments { name, host }, offer } => {
            send(host, "PATCH", &resource_path("images", name), offer.request_body())?;
            match offer.partitions.as_slice() {
                _ if offer.all_partitions => println!("every partition sees the image {name}"),
                [] => println!("only the partition system sees the image {name}"),
                partitions => println!("the image {name} is offered to {}", partitions.join(", ")),
            }
        }
        Command::Remove(NameArguments { name, host }) => {
            ask(host, "DELETE", &resource_path("images", name), None)?;
            println!("removed the image {name}");
        }
    }
    Ok(())
}

/// A registry's address as it is, and a path as a full one.
fn full_source(typed: &str) -> Result<String, Failure> {
    if typed.contains("://") {
        return Ok(typed.to_owned());
    }
    Ok(std::path::absolute(typed).map_err(anyhow::Error::from)?.to_string_lossy().into_owned())
}

/// The `--image` of a new server. A bare word names an added image, unless a file here has that
/// name.
pub(super) fn name_or_source(typed: &str) -> Result<String, Failure> {
    let is_name = !typed.contains(['/', '.', ':']) && !Path::new(typed).exists();
    if is_name { Ok(typed.to_owned()) } else { full_source(typed) }
}
