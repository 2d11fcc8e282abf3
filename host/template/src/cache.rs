//! What has been parsed from the files of charts, for all renders of the process.
//!
//! A key holds everything that its value depends on, so a render gives the same result with an empty cache. Failures are not
//! kept, and neither is anything that is made of a release's values.

use std::{
    hash::{Hash, RandomState},
    sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError},
};

use quick_cache::unsync::{Cache, DefaultLifecycle};

/// Keeps the values that are used most, up to about `MIB` mebibytes.
pub(crate) struct ParseCache<K, V, const MIB: u64>(LazyLock<Mutex<Entries<K, V>>>);

type Entries<K, V> = Cache<K, Entry<V>, Bytes, RandomState>;
/// A value and the bytes that it takes with its key.
type Entry<V> = (Arc<V>, usize);

#[derive(Clone)]
struct Bytes;

impl<K, V> quick_cache::Weighter<K, Entry<V>> for Bytes {
    fn weight(&self, _: &K, (_, bytes): &Entry<V>) -> u64 {
        (*bytes + size_of::<(K, Entry<V>, V)>() * 2) as u64
    }
}

impl<K: Eq + Hash, V, const MIB: u64> ParseCache<K, V, MIB> {
    pub(crate) const fn new() -> Self {
        Self(LazyLock::new(|| {
            Mutex::new(Cache::with(MIB << 20, Bytes, RandomState::new(), DefaultLifecycle::default()))
        }))
    }

    /// `make` returns the value, and the bytes that it takes with its key. No lock is held while it runs.
    pub(crate) fn get_or_make<E>(&self, key: K, make: impl FnOnce(&K) -> Result<(V, usize), E>) -> Result<Arc<V>, E> {
        if let Some((value, _)) = self.entries().get(&key) {
            return Ok(Arc::clone(value));
        }
        let (value, bytes) = make(&key)?;
        let value = Arc::new(value);
        self.entries().insert(key, (Arc::clone(&value), bytes));
        Ok(value)
    }

    fn entries(&self) -> MutexGuard<'_, Entries<K, V>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_made_once_unless_it_failed_or_had_to_make_room() {
        let (cache, made) = (ParseCache::<usize, usize, 1>::new(), std::cell::Cell::new(0));
        let get = |key, bytes| {
            let make = |key: &usize| Ok::<_, ()>((key * 2, bytes)).inspect(|_| made.set(made.get() + 1));
            *cache.get_or_make(key, make).unwrap()
        };
        assert_eq!(cache.get_or_make(1, |_| Err("broken")), Err("broken"));
        assert_eq!([get(1, 100), get(1, 100), get(2, 100), made.get()], [2, 2, 4, 2]);
        assert_eq!([get(3, 2 << 20), get(3, 2 << 20), made.get()], [6, 6, 4]);
        (10..100).for_each(|key| assert_eq!(get(key, 100 << 10), key * 2));
        assert!(cache.entries().weight() <= 1 << 20);
    }
}
