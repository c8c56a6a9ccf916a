//! The mail that says how many phones are back after a takeover.

use log_format::event::{PhonesBack, PhonesCounted, Subject};
use log_format::time::Timestamp;

use super::{RenderedMail, Writer, visible};

/// The most servers in its table.
const MAX_ROWS: usize = 40;

impl Writer<'_> {
    /// The mail about all servers that were taken over from the same host as this one.
    pub(super) fn phones_back_mail(&self, last: &PhonesCounted, at: Timestamp) -> Option<RenderedMail> {
        let compute = &self.views.compute;
        let host = compute.job(last.job)?.at.host;
        let others = compute.takeovers_from(host, at).into_iter().filter(|job| job.id != last.job);
        let others = others.filter_map(|job| Some((job.subject.as_ref()?, job.phones.as_ref()?)));
        Some(self.phones_back(
            &self.host_name(host),
            others.chain([(&last.subject, &last.count)]).collect(),
            at,
        ))
    }

    pub(super) fn phones_back(
        &self,
        host: &str,
        mut servers: Vec<(&Subject, &PhonesBack)>,
        at: Timestamp,
    ) -> RenderedMail {
        servers.retain(|(_, count)| 0 < count.phones);
        servers.sort_by_key(|(server, count)| (count.missing() == 0, &server.name));
        let sum = |part: fn(&PhonesBack) -> u32| {
            servers.iter().map(|(_, count)| part(count)).fold(0, u32::saturating_add)
        };
        let all =
            PhonesBack { phones: sum(|it| it.phones), back: sum(|it| it.back), ..PhonesBack::default() };
        let title = if sum(PhonesBack::missing) == 0 {
            "Phones Back After Takeover"
        } else {
            "Phones Missing After Takeover"
        };
        let cells = |(server, count): &(&Subject, &PhonesBack)| {
            let [back, missing, unheard] =
                [count.back, count.missing(), count.unheard].map(|it| it.to_string());
            [visible(&server.name), visible(&server.partition), back, missing, unheard]
        };
        let head = ["Server", "Customer", "Back", "Missing", "Not heard yet"].map(str::to_owned);
        let mut mail = self
            .new_mail(title, at, format!("{} after the takeover from {host}.", all.headline()))
            .table([head].into_iter().chain(servers.iter().take(MAX_ROWS).map(cells)).collect());
        for (server, count) in servers.iter().take(MAX_ROWS).filter(|(_, count)| 0 < count.missing()) {
            mail = mail.note(format!("{}: {count}.", visible(&server.name)));
        }
        if 0 < sum(|it| it.unheard) {
            mail = mail
                .note("A phone on UDP that is not heard yet rings if its server has kept its registration.");
        }
        if let more @ 1.. = servers.len().saturating_sub(MAX_ROWS) {
            mail = mail.note(format!("`palisade tasks` shows {more} more servers."));
        }
        mail.link("Open the console", self.url("/vps"))
    }
}
