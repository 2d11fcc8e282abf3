//! Reads the pages of a list within a bound on memory.

use std::fmt::Display;

use barbless_package::json::{DocumentBudget, JsonError, memory_of};
use barbless_yaml::JsonText;
use futures::AsyncReadExt as _;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::error::Error;
use crate::limits::NAMESPACE_LIST_BYTES;
use crate::request::{Selection, answered};

const ACTION: &str = "list";

/// The memory that the objects of a list, or one object, may take.
#[derive(Debug, Clone, Copy)]
pub struct ListBound<'a> {
    /// Also bounds the text of each page.
    pub bytes: u64,
    /// What an error calls the limit.
    pub name: &'a str,
}

impl ListBound<'_> {
    pub(crate) const NONE: Self = Self { bytes: u64::MAX, name: "the address space" };

    /// For the host's own lists. A tenant decides what is in a namespace, while a list of the whole cluster grows with the cluster.
    pub(crate) fn default_for(namespace: Option<&str>) -> Self {
        namespace.map_or(Self::NONE, |_| Self { bytes: NAMESPACE_LIST_BYTES as u64, name: "the limit of a list" })
    }

    pub(crate) fn budget(self) -> DocumentBudget {
        DocumentBudget::new(usize::try_from(self.bytes).unwrap_or(usize::MAX))
    }

    pub(crate) fn error(self, action: &'static str, what: impl Display, error: JsonError) -> Error {
        match error {
            JsonError::Invalid(error) => Error::of(action, what, kube::Error::SerdeError(error)),
            JsonError::Exceeded(_) => {
                let name = self.name;
                let mebibytes = self.bytes >> 20;
                let why = format!(
                    "the response needs more memory than {name}, {mebibytes}Mi; select fewer or smaller objects"
                );
                Error::BadRequest { action, object: what.to_string(), why }
            }
        }
    }
}

#[derive(Deserialize)]
struct Page<'a> {
    #[serde(default)]
    kind: String,
    #[serde(default)]
    metadata: Value,
    #[serde(borrow, default)]
    items: Option<Vec<JsonText<&'a str>>>,
}

/// Reads the pages of one list.
pub(crate) struct PageReader<'a> {
    bound: ListBound<'a>,
    selection: &'a Selection<'a>,
    budget: DocumentBudget,
}

impl<'a> PageReader<'a> {
    pub(crate) fn new(bound: ListBound<'a>, selection: &'a Selection<'a>) -> Self {
        Self { bound, selection, budget: bound.budget() }
    }

    /// One page, with only what the selection keeps.
    pub(crate) async fn read(
        &mut self,
        client: &kube::Client,
        request: http::Request<Vec<u8>>,
        what: &str,
    ) -> Result<Value, Error> {
        let bytes_max = self.bound.bytes;
        let text = answered(ACTION, what, async {
            let mut text = Vec::new();
            let mut body = Box::pin(client.request_stream(request).await?).take(bytes_max.saturating_add(1));
            body.read_to_end(&mut text).await.map_err(kube::Error::ReadEvents)?;
            Ok(text)
        });
        self.parse(&text.await?).map_err(|error| self.bound.error(ACTION, what, error))
    }

    fn parse(&mut self, text: &[u8]) -> Result<Value, JsonError> {
        if text.len() as u64 > self.bound.bytes {
            self.budget.spend(usize::MAX)?;
        }
        let Page { kind, metadata, items } = serde_json::from_slice(text).map_err(JsonError::Invalid)?;
        let mut page = json!({"kind": kind, "metadata": metadata});
        if let Some(items) = items {
            page["items"] =
                items.into_iter().filter_map(|it| self.object(it.get()).transpose()).collect::<Result<_, _>>()?;
        }
        Ok(page)
    }

    fn object(&mut self, text: &str) -> Result<Option<Value>, JsonError> {
        let mut object = self.budget.clone().parse_stored_object(text)?;
        if !self.selection.keeps(&object) {
            return Ok(None);
        }
        if !self.selection.managed_fields
            && let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut)
        {
            metadata.remove("managedFields");
        }
        self.budget.spend(memory_of(&object))?;
        Ok(Some(object))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_object_with_a_reserved_key_does_not_fail_its_page() {
        let all = Selection::all("", false);
        let text = br#"{"items": [{"spec": {"$serde_json::private::RawValue": "{"}, "z": 1}, {"z": 2}]}"#;
        let page = PageReader::new(ListBound::NONE, &all).parse(text).unwrap();
        assert!(barbless_package::json::budget::has_unreadable_part(&page["items"][0]));
        assert_eq!(page["items"][1], json!({"z": 2}));
    }

    #[test]
    fn all_pages_share_the_bound_and_field_managers_do_not_count() {
        let page =
            |metadata: Value| json!({"kind": "List", "metadata": {"continue": "x"}, "items": [{"metadata": metadata}]});
        let all = Selection::all("", false);
        let text = page(json!({"name": "a", "managedFields": [{"manager": "m"}]})).to_string();
        let mut reader = PageReader::new(ListBound { bytes: 3500, name: "the limit" }, &all);
        for _ in 0..2 {
            assert_eq!(reader.parse(text.as_bytes()).unwrap(), page(json!({"name": "a"})));
        }
        assert!(matches!(reader.parse(text.as_bytes()), Err(JsonError::Exceeded(_))));

        let mut reader = PageReader::new(ListBound { bytes: 20, name: "the limit" }, &all);
        assert!(matches!(reader.parse(&text.as_bytes()[..21]), Err(JsonError::Exceeded(_))));
    }
}
