//! The requirements of feed providers: pauses between fetches, API keys and paging.

use std::net::IpAddr;
use std::time::Duration;

use chrono::DateTime;
use log_format::time::Timestamp;

use crate::common::url::WebUrl;

/// The placeholder in a URL for the provider's API key.
pub const KEY: &str = "{key}";

const HOUR: Duration = Duration::from_secs(3_600);
/// Providers that allow fewer fetches than one an hour. AbuseIPDB's free plan has five a day, which
/// leaves one for a refresh.
const SLOW_PROVIDERS: [(&str, Duration); 1] = [("abuseipdb.com", Duration::from_secs(6 * 3_600))];
/// The longest `Retry-After` that is followed, so that a mistaken one cannot disable a feed.
const LONGEST_WAIT: Duration = Duration::from_secs(7 * 86_400);
/// The text that precedes the requested time in the reason of a failure. That reason is in the log,
/// so a new leader waits as well.
const ASKS_TO_WAIT: &str = "; it asks to wait until ";

/// The shortest pause between two fetches: an hour, since Spamhaus and others ban faster clients.
/// `None` for a server at a private address, which is the operator's own.
pub fn min_pause(url: &str) -> Option<Duration> {
    let host = server_name(url).unwrap_or_default();
    let is_own = match host.parse() {
        Ok(IpAddr::V4(address)) => address.is_private() || address.is_loopback(),
        Ok(IpAddr::V6(address)) => address.is_unique_local() || address.is_loopback(),
        Err(_) => host == "localhost",
    };
    let is_in_domain = |domain: &str| {
        host.strip_suffix(domain)
            .is_some_and(|front| front.is_empty() || front.ends_with('.'))
    };
    (!is_own).then(|| {
        SLOW_PROVIDERS
            .iter()
            .find(|(domain, _)| is_in_domain(domain))
            .map_or(HOUR, |(_, pause)| *pause)
    })
}

/// The name of a URL's server, in lower case.
pub fn server_name(url: &str) -> Option<String> {
    WebUrl::parse(url.as_bytes()).ok().map(|url| url.host)
}

/// Parses a `Retry-After` header, which has either seconds or a date.
pub fn retry_after(header: &str, now: Timestamp) -> Option<Timestamp> {
    let date = || {
        u64::try_from(
            DateTime::parse_from_rfc2822(header.trim())
                .ok()?
                .timestamp(),
        )
        .ok()
    };
    let after = header
        .trim()
        .parse()
        .ok()
        .map(|seconds| now.after(Duration::from_secs(seconds)));
    after
        .or_else(|| date().map(Timestamp::from_seconds))
        .map(|until| until.min(now.after(LONGEST_WAIT)))
}

/// Appends the provider's requested pause to the reason of a failure.
pub fn with_wait(reason: &str, until: Timestamp) -> String {
    format!("{reason}{ASKS_TO_WAIT}{until}")
}

/// Extracts the time that [`with_wait`] appended to a reason.
pub fn requested_wait_in(reason: &str) -> Option<Timestamp> {
    Timestamp::parse(reason.rsplit_once(ASKS_TO_WAIT)?.1)
}

/// The URL of APIBan's page after this ID; `None` unless the URL is `…/banned` or `…/banned/ID`.
pub fn next_page(url: &str, id: &str) -> Option<String> {
    let (path, query) = url.split_at(url.find('?').unwrap_or(url.len()));
    let (front, last) = path.rsplit_once("/banned")?;
    let is_paged = last.is_empty()
        || last
            .strip_prefix('/')?
            .bytes()
            .all(|byte| byte.is_ascii_digit());
    Some(format!("{front}/banned/{id}{query}")).filter(|next| is_paged && next != url)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_private_server_is_asked_more_than_hourly() {
        for (url, hours) in [
            ("https://www.spamhaus.org/drop/drop_v4.json", Some(1)),
            (
                "https://api.abuseipdb.com/api/v2/blacklist?key={key}",
                Some(6),
            ),
            ("https://notabuseipdb.com/{key}/list", Some(1)),
            ("https://198.51.100.7/list", Some(1)),
            ("http://10.0.5.1:8080/list", None),
            ("http://[fd00::1]/list", None),
        ] {
            assert_eq!(min_pause(url), hours.map(|hours| HOUR * hours), "{url}");
        }
    }

    #[test]
    fn a_wait_is_read_in_both_forms_and_survives_the_log() {
        let now = Timestamp::parse("2027-03-04T05:00:00Z").unwrap();
        for (header, until) in [
            ("7200", Some("2027-03-04T07:00:00Z")),
            (
                "Thu, 04 Mar 2027 09:30:00 GMT",
                Some("2027-03-04T09:30:00Z"),
            ),
            ("99999999999", Some("2027-03-11T05:00:00Z")),
            ("soon", None),
        ] {
            assert_eq!(
                retry_after(header, now),
                until.and_then(Timestamp::parse),
                "{header}"
            );
        }
        assert_eq!(
            (
                requested_wait_in(&with_wait("429", now)),
                requested_wait_in("404")
            ),
            (Some(now), None)
        );
    }

    #[test]
    fn pages_follow_only_below_banned() {
        for (url, next) in [
            (
                "https://a.example/api/{key}/banned",
                Some("https://a.example/api/{key}/banned/7"),
            ),
            (
                "https://a.example/k/banned/100?set=sip",
                Some("https://a.example/k/banned/7?set=sip"),
            ),
            ("https://a.example/k/banned/7", None),
            ("https://a.example/banned.json", None),
            ("https://a.example/copy.json", None),
        ] {
            assert_eq!(next_page(url, "7").as_deref(), next, "{url}");
        }
    }
}
