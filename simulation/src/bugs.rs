//! Defects that can be built into the product to prove that the checks find them. `bugs.txt` lists
//! them.

/// One defect in each line: its name, its seed and its description.
const LIST: &str = include_str!("../bugs.txt");

/// A planted defect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Bug {
    /// The name, as in `--cfg bug="name"`.
    pub name: &'static str,
    /// The seed that last found the defect.
    pub seed: Option<u64>,
    pub description: &'static str,
}

impl Bug {
    /// Every defect of the list, whether this build has it or not.
    pub fn all() -> impl Iterator<Item = Self> {
        LIST.lines()
            .filter(|line| !line.starts_with('#'))
            .filter_map(|line| {
                let (name, rest) = line.split_once(' ')?;
                let (seed, what) = rest.trim_start().split_once(' ')?;
                Some(Self {
                    name,
                    seed: seed.parse().ok(),
                    description: what.trim(),
                })
            })
    }

    /// Whether a scenario must find the defect, instead of a seed.
    pub fn is_found_by_scenario(self) -> bool {
        self.description.starts_with("jobs:")
    }

    /// The rule of the sequence judge that must find the defect; 0: none.
    pub fn rule(self) -> u8 {
        let number = self
            .description
            .strip_prefix("sequences: rule ")
            .and_then(|rest| rest.get(..1));
        number.and_then(|number| number.parse().ok()).unwrap_or(0)
    }

    pub fn named(name: &str) -> Option<Self> {
        Self::all().find(|bug| bug.name == name)
    }
}

/// Whether this build has the defects.
pub const ARE_PLANTED: bool = cfg!(bug);

/// Switches one defect on and all others off, on this thread. Has no effect in a build without
/// defects.
pub fn enable_only(bug: Option<Bug>) {
    #[cfg(bug)]
    log_format::planted::switch(bug.map(|bug| bug.name));
    #[cfg(not(bug))]
    let _ = bug;
}
