//! Panic-open: a switch with which an administrator on the host itself stops all drops, whatever
//! the cluster's settings are, and also without the cluster.
//!
//! The switch is a file in the data directory. Its first four lines are the setting in force:
//! `watch` or `block`, the user, a note, and the time. Earlier settings follow, the newest first,
//! so that the log gets each of them, even one that ended before the host read the file. Without
//! the file, the switch was never used.

use std::time::Duration;

use log_format::event::{EnforcementMode, Text};
use log_format::time::Timestamp;

/// The file's name in the data directory.
pub const FILE: &str = "switch";
/// How often the host reads the file.
pub const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The maximum number of earlier settings that are kept. That is more than are made while a host
/// cannot reach its cluster.
pub const MAX_HISTORY: usize = 63;

/// A setting of the switch, with its history.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Switch {
    /// In watch mode, this host drops nothing.
    pub mode: EnforcementMode,
    /// The user of this machine who set the switch.
    pub by: Text,
    /// The user's reason.
    pub note: Text,
    /// When the switch was set, which is later than every earlier setting; `None` if an older
    /// version wrote the file.
    pub at: Option<Timestamp>,
    /// Earlier settings, the newest first. They have no history of their own.
    pub earlier: Vec<Switch>,
}

impl Switch {
    /// Creates a setting without history.
    pub fn new(mode: EnforcementMode, by: Text, note: Text, now: Timestamp) -> Self {
        Self {
            mode,
            by,
            note,
            at: Some(now),
            earlier: Vec::new(),
        }
    }

    /// Returns this setting with `before` as its history. Ending a panic-open that is not in force
    /// changes nothing.
    #[must_use]
    pub fn with_history(self, before: Option<Self>) -> Self {
        let Some(mut before) = before else {
            return self;
        };
        if (before.mode, self.mode) == (EnforcementMode::Block, EnforcementMode::Block) {
            return before;
        }
        // The time must rise even if the clock went back, since the log takes the settings in
        // order.
        let next = before.at.map(|at| at.after(Duration::from_micros(1)));
        let mut earlier = std::mem::take(&mut before.earlier);
        earlier.insert(0, before);
        earlier.truncate(MAX_HISTORY);
        Self {
            at: self.at.max(next),
            earlier,
            ..self
        }
    }

    /// Since when the switch has been in watch mode; `None` if it is not, or the time is unknown.
    pub fn open_since(&self) -> Option<Timestamp> {
        let settings = std::iter::once(self).chain(&self.earlier);
        settings
            .take_while(|setting| setting.mode == EnforcementMode::Watch)
            .last()?
            .at
    }

    /// The oldest setting that is newer than what the log has.
    pub fn next_after(&self, logged: Timestamp) -> Option<&Self> {
        let is_new = |setting: &&Self| setting.at.is_some_and(|at| logged < at);
        std::iter::once(self)
            .chain(&self.earlier)
            .take_while(is_new)
            .last()
    }

    /// Parses the file. Any mode other than `watch` leaves the firewall on.
    pub fn parse(text: &str) -> Self {
        let mut lines = text.lines();
        let newest = Self::parse_setting(&mut lines);
        let mut earlier = Vec::new();
        while lines.clone().next().is_some() && earlier.len() < MAX_HISTORY {
            earlier.push(Self::parse_setting(&mut lines));
        }
        Self { earlier, ..newest }
    }

    fn parse_setting<'a>(lines: &mut impl Iterator<Item = &'a str>) -> Self {
        let mode = if lines.next() == Some("watch") {
            EnforcementMode::Watch
        } else {
            EnforcementMode::Block
        };
        let mut text = || Text::new(lines.next().unwrap_or_default().as_bytes());
        let by = text();
        let note = text();
        Self {
            mode,
            by,
            note,
            at: lines.next().and_then(Timestamp::parse),
            earlier: Vec::new(),
        }
    }

    /// Formats the setting and its history as the text of the file.
    pub fn to_text(&self) -> String {
        let settings = std::iter::once(self).chain(&self.earlier);
        let settings = settings.map(
            |Self {
                 mode,
                 by,
                 note,
                 at,
                 earlier: _,
             }| {
                let at = at.map(|at| at.to_string()).unwrap_or_default();
                format!(
                    "{}\n{}\n{}\n{at}\n",
                    mode.name(),
                    by.visible(),
                    note.visible()
                )
            },
        );
        settings.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn order(mode: EnforcementMode, note: &str, second: u64) -> Switch {
        let text = |text: &str| Text::new(text.as_bytes());
        Switch::new(
            mode,
            text("root"),
            text(note),
            Timestamp::from_seconds(second),
        )
    }

    #[test]
    fn what_is_written_is_read() {
        let opened = order(EnforcementMode::Watch, "all phones are silent", 10);
        let ended = order(EnforcementMode::Block, "", 20).with_history(Some(opened.clone()));
        for switch in [opened, ended] {
            assert_eq!(Switch::parse(&switch.to_text()), switch);
        }
        let hostile = Switch {
            by: Text::new(b"a\nb"),
            ..order(EnforcementMode::Block, "", 1)
        };
        assert_eq!(
            Switch::parse(&hostile.to_text()).note,
            Text::default(),
            "a name has one line"
        );
        assert_eq!(Switch::parse("").mode, EnforcementMode::Block);
        let old_format = Switch::parse("watch\nroot\nold\n");
        assert_eq!(
            (old_format.mode, old_format.at, old_format.earlier.len()),
            (EnforcementMode::Watch, None, 0)
        );
    }

    #[test]
    fn each_order_reaches_the_log_in_turn() {
        let watch = EnforcementMode::Watch;
        let block = EnforcementMode::Block;
        let mut switch = None;
        for (second, mode) in [
            (10, watch),
            (12, block),
            (13, watch),
            (13, watch),
            (5, block),
            (99, block),
        ] {
            switch = Some(order(mode, &second.to_string(), second).with_history(switch));
        }
        let switch = switch.unwrap();
        let mut logged = Timestamp::ZERO;
        let mut received = Vec::new();
        while let Some(next) = switch.next_after(logged) {
            received.push((next.mode, next.note.visible()));
            logged = next.at.unwrap();
        }
        // Ending twice counts once, and a clock that went back loses no setting.
        let expected = [
            (watch, "10"),
            (block, "12"),
            (watch, "13"),
            (watch, "13"),
            (block, "5"),
        ];
        assert_eq!(
            received,
            expected.map(|(mode, note)| (mode, note.to_owned()))
        );
    }

    #[test]
    fn a_host_is_open_since_the_first_order_of_the_last_period() {
        let watch = EnforcementMode::Watch;
        let block = EnforcementMode::Block;
        let mut switch = None;
        for (second, mode) in [(10, watch), (12, block), (13, watch), (20, watch)] {
            switch = Some(order(mode, "", second).with_history(switch));
        }
        let switch = switch.unwrap();
        assert_eq!(switch.open_since(), Some(Timestamp::from_seconds(13)));
        assert_eq!(
            order(block, "", 30).with_history(Some(switch)).open_since(),
            None
        );
    }

    #[test]
    fn earlier_orders_are_bounded() {
        let mut switch = None;
        for second in 0..500 {
            let mode = if second % 2 == 0 {
                EnforcementMode::Watch
            } else {
                EnforcementMode::Block
            };
            switch = Some(order(mode, "", second).with_history(switch));
        }
        let switch = switch.unwrap();
        assert_eq!(switch.earlier.len(), MAX_HISTORY);
        assert_eq!(Switch::parse(&switch.to_text()), switch);
    }
}
