//! Divides a pool's free space among its servers. It does no IO.
//!
//! A server's *headroom* is what its quota still lets it write. All headrooms together are less
//! than the free space, so no order of writes can fill the pool. Each server has a *margin*, a
//! headroom that it loses only by writing: a neighbour that writes without end gets all but the
//! margins of the others and the pool's reserve.

use std::cmp::Reverse;

use log_format::ids::ServerId;

use super::Capacity;

/// All margins together are the pool's size divided by this number.
const MARGINS_DIVISOR: u64 = 10;
const MIN_MARGIN_BYTES: u64 = 32 << 20;
/// The smallest change of a share for which a quota is set again.
const MIN_CHANGE_BYTES: u64 = 1 << 20;

/// The use and the limit of a volume, as the file system counts them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Quota {
    pub server: ServerId,
    /// The bytes that count against the limit.
    pub used_bytes: u64,
    /// The part of `used_bytes` that may not be on the disk yet, and so may still count as free in
    /// the pool.
    pub unwritten_bytes: u64,
    /// The limit that the kernel enforces.
    pub limit_bytes: Option<u64>,
    /// Whether the limit must be set again even if it stays the same, since the volume has several
    /// parts, and one of them has no limit or too little of the headroom.
    pub is_uneven: bool,
}

impl Quota {
    /// The bytes that the server may still write; `None` without a limit.
    pub fn headroom(&self) -> Option<u64> {
        self.limit_bytes
            .map(|limit| limit.saturating_sub(self.used_bytes))
    }
}

/// A volume's quota, and the limit that the server's definition gives it.
#[derive(Debug, Clone, Copy)]
pub struct Claim {
    pub quota: Quota,
    /// The size of the server's disk, if it has a fixed one.
    pub disk_bytes: Option<u64>,
}

impl Claim {
    /// The largest headroom that the server may have.
    fn max_headroom(&self) -> u64 {
        self.disk_bytes
            .map_or(u64::MAX, |disk| disk.saturating_sub(self.quota.used_bytes))
    }
}

/// The quotas that must change, each with its new limit. No limit is below the volume's use.
pub fn quota_changes(pool: Capacity, claims: &[Claim]) -> Vec<(ServerId, u64)> {
    let margin =
        (pool.total_bytes / MARGINS_DIVISOR / claims.len().max(1) as u64).max(MIN_MARGIN_BYTES);
    let change = |(claim, headroom): (&Claim, u64)| {
        // `headrooms` holds an eighth back, which covers this tolerance.
        let tolerance = (headroom.saturating_sub(margin) / 8).max(MIN_CHANGE_BYTES);
        let is_close = |current: u64| match headroom == claim.max_headroom() {
            true => current == headroom,
            false => current <= claim.max_headroom() && current.abs_diff(headroom) <= tolerance,
        };
        let is_unchanged = claim.quota.headroom().is_some_and(is_close) && !claim.quota.is_uneven;
        (!is_unchanged).then_some((
            claim.quota.server,
            claim.quota.used_bytes.saturating_add(headroom),
        ))
    };
    claims
        .iter()
        .zip(headrooms(pool, claims, margin))
        .filter_map(change)
        .collect()
}

/// The free bytes that spare copies must leave to a pool's servers: their margins, and all that
/// their disks can still take. Disks that are larger together than the pool promise nothing.
pub fn promised_bytes(pool: Capacity, claims: &[Claim]) -> u64 {
    let fixed_size_claims = || claims.iter().filter(|claim| claim.disk_bytes.is_some());
    let sizes = fixed_size_claims()
        .filter_map(|claim| claim.disk_bytes)
        .fold(pool.reserve_bytes(), u64::saturating_add);
    let margin = pool.total_bytes / MARGINS_DIVISOR / claims.len().max(1) as u64;
    let promise = |claim: &Claim| match claim.disk_bytes {
        Some(_) if sizes <= pool.total_bytes => claim.max_headroom(),
        Some(_) | None => margin.min(claim.max_headroom()),
    };
    claims.iter().map(promise).sum()
}

fn headrooms(pool: Capacity, claims: &[Claim], margin: u64) -> Vec<u64> {
    let unwritten: u64 = claims.iter().map(|claim| claim.quota.unwritten_bytes).sum();
    let free = pool.free_bytes.saturating_sub(unwritten);
    let reserve = pool.reserve_bytes();
    let full_margin = |claim: &Claim| margin.min(claim.max_headroom());
    let remaining_margin = |claim: &Claim| {
        claim
            .quota
            .headroom()
            .unwrap_or(margin)
            .min(full_margin(claim))
    };
    let mut shares: Vec<_> = claims.iter().map(|claim| (claim, 0)).collect();
    let unassigned = |shares: &[(&Claim, u64)]| {
        free.saturating_sub(reserve)
            .saturating_sub(shares.iter().map(|(_, share)| share).sum())
    };

    // What is left of the margins stays, even if that takes half of the reserve. Unwritten bytes do
    // not count here: they came from headrooms, and the pool may have counted them already.
    divide(
        &mut shares,
        pool.free_bytes - pool.free_bytes.min(reserve) / 2,
        remaining_margin,
    );
    // Refill the margins. A server that has used up its own margin comes last.
    let mut amount = unassigned(&shares);
    let mut refill_order = Vec::from_iter(&mut shares);
    refill_order
        .sort_by_key(|(claim, _)| (Reverse(remaining_margin(claim)), claim.quota.used_bytes));
    for (claim, share) in refill_order {
        let extra = (full_margin(claim) - *share).min(amount);
        *share += extra;
        amount -= extra;
    }
    // Servers with a disk of a fixed size were promised that size, so they get most of the rest.
    let rest = unassigned(&shares) / 8 * 7;
    let unused = divide(&mut shares, rest / 4 * 3, |claim| {
        claim.disk_bytes.map_or(0, |_| claim.max_headroom())
    });
    divide(&mut shares, rest / 4 + unused, Claim::max_headroom);
    shares.into_iter().map(|(_, share)| share).collect()
}

/// Divides `amount` equally among the shares, each up to `limit_of` its claim. Returns the
/// remainder.
fn divide(shares: &mut [(&Claim, u64)], mut amount: u64, limit_of: impl Fn(&Claim) -> u64) -> u64 {
    let mut sorted = Vec::from_iter(shares);
    sorted.sort_by_key(|(claim, share)| Reverse(limit_of(claim).saturating_sub(*share)));
    // The share that can take least comes first, so that the others get what it leaves.
    for (shares_left, (claim, share)) in sorted.into_iter().enumerate().rev() {
        let extra = limit_of(claim)
            .saturating_sub(*share)
            .min(amount / (shares_left as u64 + 1));
        *share += extra;
        amount -= extra;
    }
    amount
}
