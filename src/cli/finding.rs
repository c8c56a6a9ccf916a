//! The lines that `palisade doctor` and `palisade check` print.

use serde::Serialize;

use super::{Failure, Format, output};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Health {
    Good,
    /// An optional feature is off, since no address is configured for it.
    Off,
    Limited,
    Bad,
}

pub struct Finding {
    pub subject: &'static str,
    pub health: Health,
    pub detail: String,
}

/// A finding as JSON.
#[derive(Serialize)]
struct Line<'a> {
    check: &'a str,
    health: &'a str,
    detail: &'a str,
}

/// Prints the findings, and fails if one is bad.
pub fn print_findings(findings: &[Finding], format: Format) -> Result<(), Failure> {
    for finding in findings {
        print(finding, format);
    }
    match findings
        .iter()
        .filter(|finding| finding.health == Health::Bad)
        .count()
    {
        0 => Ok(()),
        bad => Err(Failure::Failed(anyhow::anyhow!(
            "{bad} of {} checks failed",
            findings.len()
        ))),
    }
}

fn print(finding: &Finding, format: Format) {
    let health = match finding.health {
        Health::Good => "good",
        Health::Off => "off",
        Health::Limited => "limited",
        Health::Bad => "bad",
    };
    match format {
        Format::Text => println!("{health:<8} {:<10} {}", finding.subject, finding.detail),
        Format::Json => output::print_item(&Line {
            check: finding.subject,
            health,
            detail: &finding.detail,
        }),
    }
}
