//! Collects the `Warning` headers of the API server: deprecations, Pod Security, and admission policies.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use http::{HeaderMap, header};

use crate::Cluster;

/// How many different warnings are remembered.
const WARNINGS_MAX: usize = 256;

/// Also an extension of each request whose warnings it gets.
#[derive(Clone, Default)]
pub(crate) struct ApiWarnings(Arc<Mutex<Texts>>);

#[derive(Default)]
struct Texts {
    new: BTreeSet<String>,
    reported: BTreeSet<String>,
}

impl ApiWarnings {
    fn texts(&self) -> MutexGuard<'_, Texts> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn record(&self, headers: &HeaderMap) {
        for text in
            headers.get_all(header::WARNING).iter().flat_map(|it| parse(&String::from_utf8_lossy(it.as_bytes())))
        {
            let mut texts = self.texts();
            if !texts.reported.contains(&text) && texts.new.len() < WARNINGS_MAX {
                texts.new.insert(text);
            }
        }
    }
}

/// The texts of `299 - "text"`. A proxy may join several with commas, and add its own with other codes.
fn parse(mut header: &str) -> Vec<String> {
    let mut texts = Vec::new();
    while let Some((head, rest)) = header.split_once('"') {
        let mut characters = rest.chars();
        let mut text = String::new();
        while let Some(character) = characters.next().filter(|it| *it != '"') {
            text.extend(if character == '\\' { characters.next() } else { Some(character) });
        }
        if head.trim_start_matches([',', ' ']).starts_with("299 ") {
            texts.push(text);
        }
        header = characters.as_str();
    }
    texts
}

impl Cluster {
    /// The same connection for one reconciler, whose warnings are kept apart from those of the others. With `uid`, it is also
    /// [`Self::for_application`].
    #[must_use]
    pub fn for_reconciler(&self, uid: Option<&str>) -> Self {
        Self { warnings: ApiWarnings::default(), ..uid.map_or_else(|| self.clone(), |uid| self.for_application(uid)) }
    }

    /// The warnings that no earlier call has returned. They can quote secrets.
    #[must_use]
    pub fn take_warnings(&self) -> Vec<String> {
        let mut texts = self.warnings.texts();
        let new = std::mem::take(&mut texts.new);
        if texts.reported.len() > WARNINGS_MAX {
            texts.reported.clear();
        }
        let messages = new.iter().map(|it| format!("API server: {it}")).collect();
        texts.reported.extend(new);
        messages
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_the_texts_of_kubernetes_count() {
        let header = r#"299 - "a \"b\", c", 110 proxy "stale", 299 - "d" "Sat, 25 Aug 2012 23:34:45 GMT""#;
        assert_eq!(super::parse(header), [r#"a "b", c"#, "d"]);
    }
}
