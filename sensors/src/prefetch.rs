//! Loads memory into the processor's cache while other work goes on.
//!
//! Keyed hashes scatter the entries of a table, so nearly every lookup would wait for memory. A
//! prefetch changes no result.

/// Bytes that the processor loads at once.
const CACHE_LINE_BYTES: usize = 64;

/// Starts to load the first bytes of a value. Does nothing on other processors than x86-64.
#[inline(always)]
pub(crate) fn value<T>(_value: &T) {
    #[cfg(target_arch = "x86_64")]
    safe_arch::prefetch_t0(_value);
}

/// Starts to load a packet, up to the size of a long message.
#[inline]
pub(crate) fn packet(bytes: &[u8]) {
    const MAX_CACHE_LINES: usize = 24;
    for line in bytes
        .as_chunks::<CACHE_LINE_BYTES>()
        .0
        .iter()
        .take(MAX_CACHE_LINES)
    {
        value(line);
    }
    if let Some(last) = bytes.last() {
        value(last);
    }
}
