//! The seeds of whole clusters that have failed once.

use std::num::ParseIntError;

const LIST: &str = include_str!("../seeds/regression.txt");

/// The seeds of `seeds/regression.txt`, the oldest first.
pub fn regressions() -> Result<Vec<u64>, ParseIntError> {
    let lines = LIST
        .lines()
        .map(|line| line.split('#').next().unwrap_or_default().trim());
    lines
        .filter(|line| !line.is_empty())
        .map(str::parse)
        .collect()
}
