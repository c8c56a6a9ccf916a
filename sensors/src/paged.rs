//! An array that allocates a page when it is first written to.
//!
//! Large filters are replaced every few minutes while packets wait. Allocating one at once may
//! clear reused memory, which takes a millisecond for each megabyte.

/// `length` elements in pages of `N`. Elements have the default value until they are written.
pub(crate) struct Paged<T, const N: usize> {
    pages: Vec<Option<Box<[T; N]>>>,
    length: usize,
}

impl<T: Copy + Default, const N: usize> Paged<T, N> {
    pub(crate) fn new(length: usize) -> Self {
        Self {
            pages: (0..length.div_ceil(N)).map(|_| None).collect(),
            length,
        }
    }

    pub(crate) const fn len(&self) -> usize {
        self.length
    }

    #[inline]
    pub(crate) fn get(&self, index: usize) -> T {
        let page = self.pages.get(index / N).and_then(Option::as_ref);
        page.and_then(|page| page.get(index % N))
            .copied()
            .unwrap_or_default()
    }

    /// Starts to load an element that is needed soon.
    #[inline]
    pub(crate) fn prefetch(&self, index: usize) {
        let page = self.pages.get(index / N).and_then(Option::as_ref);
        if let Some(element) = page.and_then(|page| page.get(index % N)) {
            crate::prefetch::value(element);
        }
    }

    /// An element for writing; `None` if the index is out of range.
    #[inline]
    pub(crate) fn get_mut(&mut self, index: usize) -> Option<&mut T> {
        let page = self.pages.get_mut(index / N)?;
        page.get_or_insert_with(|| Box::new([T::default(); N]))
            .get_mut(index % N)
    }

    #[cfg(test)]
    pub(crate) fn allocated_pages(&self) -> usize {
        self.pages.iter().flatten().count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memory_is_allocated_only_for_written_pages() {
        let mut paged: Paged<u64, 512> = Paged::new(1_000_000);
        assert_eq!((paged.get(999_999), paged.allocated_pages()), (0, 0));
        for at in [0, 511, 999_999] {
            *paged.get_mut(at).unwrap() = 7;
        }
        assert_eq!(
            [0, 1, 511, 512, 999_999].map(|at| paged.get(at)),
            [7, 0, 7, 0, 7]
        );
        assert_eq!(paged.allocated_pages(), 2);
    }
}
