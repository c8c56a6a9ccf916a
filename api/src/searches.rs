//! Caches the results of searches through long lists, so that one search serves all pages, and all
//! readers with the same query.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, PoisonError};

use api_types::protection::BlockedCountry;
use ipnet::IpNet;
use projections::protection::BlockKey;
use tokio::sync::OnceCell;

use crate::error::ApiError;

/// The number of cached results of each kind. A result takes some 40 bytes for each row.
const MAX_KEPT: usize = 4;

/// The latest results.
#[derive(Default)]
pub(crate) struct SearchCaches {
    pub(crate) blocks: SearchCache<BlockKey>,
    pub(crate) lists: SearchCache<IpNet>,
    pub(crate) countries: SearchCache<BlockedCountry>,
}

/// Results by their query, the newest last.
pub(crate) struct SearchCache<T>(Mutex<VecDeque<(String, Answer<T>)>>);

type Answer<T> = Arc<OnceCell<Arc<Vec<T>>>>;

impl<T> Default for SearchCache<T> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<T> SearchCache<T> {
    /// The result of a query. Runs `search` unless the result is cached or already being computed.
    pub(crate) async fn get_or_search(
        &self,
        cache_key: String,
        search: impl Future<Output = Result<Vec<T>, ApiError>>,
    ) -> Result<Arc<Vec<T>>, ApiError> {
        let answer = self.cell_for(cache_key);
        answer
            .get_or_try_init(|| async { search.await.map(Arc::new) })
            .await
            .cloned()
    }

    fn cell_for(&self, cache_key: String) -> Answer<T> {
        let mut cached = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, answer)) = cached.iter().find(|(key, _)| *key == cache_key) {
            return Arc::clone(answer);
        }
        if cached.len() >= MAX_KEPT {
            cached.pop_front();
        }
        let answer = Answer::default();
        cached.push_back((cache_key, Arc::clone(&answer)));
        answer
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::Code;

    #[tokio::test]
    async fn a_question_is_searched_once_until_others_displace_it() {
        let cache = SearchCache::default();
        let ask = async |question: usize, found: usize| {
            let search = std::future::ready(Ok(vec![found]));
            cache
                .get_or_search(question.to_string(), search)
                .await
                .unwrap()[0]
        };
        assert_eq!((ask(0, 1).await, ask(0, 2).await), (1, 1));
        for question in 1..=MAX_KEPT {
            assert_eq!(ask(question, question).await, question);
        }
        assert_eq!(ask(0, 3).await, 3);
        let failed = std::future::ready(Err(ApiError::new(Code::Internal, "no thread")));
        assert!(cache.get_or_search("x".to_owned(), failed).await.is_err());
        assert_eq!(
            *cache
                .get_or_search("x".to_owned(), std::future::ready(Ok(vec![4])))
                .await
                .unwrap(),
            [4]
        );
    }
}
