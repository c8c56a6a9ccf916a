//! Measures how long reading a country database takes: `cargo run --release -p sensors --example
//! countries -- FILE.mmdb`.

#![expect(
    clippy::disallowed_methods,
    clippy::print_stdout,
    reason = "a measurement of a given file"
)]

use std::time::Instant;

use log_format::event::Country;
use sensors::Countries;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let path = std::env::args().nth(1).ok_or("name a database (.mmdb)")?;
    let started_at = Instant::now();
    let countries = Countries::read(&std::fs::read(path)?)?;
    println!(
        "read: {:?}, built at {}",
        started_at.elapsed(),
        countries.built_at()
    );
    for code in ["US", "DE", "PL"] {
        let started_at = Instant::now();
        let found = countries.networks(|country| Some(country) == Country::read(code));
        println!(
            "{code}: {} + {} ranges, {:?}",
            found.v4.len(),
            found.v6.len(),
            started_at.elapsed()
        );
    }
    Ok(())
}
