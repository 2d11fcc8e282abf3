//! Reads what [`barbless_package::grant::policy`] needs: the live objects that a write reaches, and stored exemptions.

use std::collections::BTreeMap;

use barbless_package::grant::policy::{Answer, Exemptions, Need, Query, Review};
use barbless_package::identity::{ApplicationId, ObjectRef};

use crate::error::Error;
use crate::limits::{PAGE, PAGES_MAX};
use crate::request::Selection;
use crate::{Cluster, Record, SuspendedRelease};

impl Cluster {
    /// The needs of a write, each with the first object that has it. A write without selectors, claim templates and Ingress
    /// backends causes no request.
    ///
    /// # Errors
    /// If a read fails for another reason than RBAC.
    pub async fn policy_needs<'a>(
        &self,
        application: &ApplicationId,
        review: &Review<'a>,
    ) -> Result<BTreeMap<Need, &'a ObjectRef>, Error> {
        let mut answers = BTreeMap::new();
        // Each round goes up one level of owner references, whose depth the review limits.
        loop {
            let queries = match review.needs(application, &answers) {
                Ok(needs) => return Ok(needs),
                Err(queries) => queries,
            };
            for query in queries {
                let mut answer = Box::pin(self.answer_query(&query)).await?;
                // A grant's ServiceAccount needs no access to the objects of others.
                if let (Answer::Unreadable, Some(host)) = (&answer, &self.host) {
                    answer = Box::pin(host.answer_query(&query)).await?;
                }
                answers.insert(query, answer);
            }
        }
    }

    async fn answer_query(&self, query: &Query) -> Result<Answer, Error> {
        let objects = async {
            match query {
                Query::Get(target) => match self.get(target).await {
                    // No object has an invalid name.
                    Err(Error::BadRequest { .. }) => Ok(Vec::new()),
                    found => found.map(Vec::from_iter),
                },
                Query::List { gvk, namespace, labels, metadata_only } => {
                    let (resource, metadata_only) = (self.resolve(gvk).await?, *metadata_only);
                    let selection = Selection {
                        labels,
                        metadata_only,
                        managed_fields: true,
                        only: None,
                        page: PAGE,
                        pages: PAGES_MAX,
                    };
                    let namespace = Some(namespace.as_str()).filter(|it| !it.is_empty());
                    let listed = self.list_some(&resource, namespace, &selection).await?;
                    let why = format!("the list does not end after {PAGES_MAX} pages");
                    if listed.whole {
                        Ok(listed.objects)
                    } else {
                        Err(Error::Malformed { object: gvk.to_string(), why })
                    }
                }
            }
        };
        match objects.await {
            Err(Error::KindNotServed { .. }) => Ok(Answer::Unreadable),
            Err(error) if error.code() == Some(403) => Ok(Answer::Unreadable),
            objects => objects.map(Answer::Objects),
        }
    }
}

/// The exemptions of a release; nothing if it has never installed this package.
#[must_use]
pub fn stored_exemptions(
    package: &str,
    history: &[Record],
    suspended: Option<&SuspendedRelease>,
) -> Option<Exemptions> {
    let authentic = || history.iter().filter(|it| it.is_authentic());
    let records =
        Vec::from_iter(authentic().map(|it| (it, it.identity().and_then(|identity| identity.authority.exemptions))));
    let of_suspended = suspended.and_then(|it| it.identity.authority.exemptions.as_ref());
    let mut stored = Vec::from_iter(records.iter().filter_map(|it| it.1.as_ref()).chain(of_suspended).cloned());
    if let Some(Record { package: (name, version), .. }) = authentic().next_back().filter(|_| stored.is_empty()) {
        let manifests = Record::manifests_of(&Vec::from_iter(authentic().cloned()));
        stored.push(Exemptions::of_legacy((name, version), manifests.iter().map(|it| (&it.target, &it.object))));
    }
    if !stored.iter().any(|it| it.package() == package) {
        return None;
    }
    let mut exemptions = Exemptions::new(package);
    stored.iter().for_each(|it| exemptions.merge(it));

    // Every revision counts, because a rollback can return to it.
    for (record, stored) in &records {
        if record.package.0 == package && !stored.as_ref().is_some_and(Exemptions::is_current) {
            let hooks = record.hooks.iter().map(|it| (&it.hook.target, &it.hook.object));
            let manifests = Vec::from_iter(record.objects.iter().map(|it| (&it.target, &it.object)).chain(hooks));
            exemptions.inherit(stored.as_ref(), Some(&record.package.1), &manifests);
        }
    }
    if let Some(suspended) = suspended
        && of_suspended.is_some_and(|it| it.package() == package && !it.is_current())
    {
        let manifests = Vec::from_iter(suspended.manifests.iter().filter_map(|it| Some((ObjectRef::of(it).ok()?, it))));
        exemptions.inherit(
            of_suspended,
            None,
            &Vec::from_iter(manifests.iter().map(|(target, object)| (target, *object))),
        );
    }
    Some(exemptions)
}
