//! Assesses the live objects of a release in this process, in place of an operator.

use std::sync::Arc;

use barbless_cluster::{Cluster, Error};
use barbless_engine::health::{Assessed, Assessor, Component};
use barbless_health::{Health, Member, Verdict};
use barbless_release::release::ReleaseObject;
use futures::StreamExt as _;

/// Objects of one release that are read concurrently.
const CONCURRENT_OBJECTS: usize = 8;

/// One verdict for each object, in order. An object that cannot be read is `Unknown`.
pub async fn assess_live(
    cluster: &Cluster,
    objects: &[&ReleaseObject],
    assessor: &Assessor,
    components: &[Component<'_>],
) -> Vec<Assessed> {
    let mut checks = Vec::new();
    for object in objects {
        checks.push(Box::pin(assess(cluster, object, assessor, components)));
    }
    futures::stream::iter(checks).buffered(CONCURRENT_OBJECTS).collect().await
}

async fn assess(
    cluster: &Cluster,
    object: &ReleaseObject,
    assessor: &Assessor,
    components: &[Component<'_>],
) -> Assessed {
    let live = match cluster.get(&object.target).await {
        Ok(Some(live)) => Arc::new(live),
        Ok(None) | Err(Error::KindNotServed { .. }) => return assessor.absent(&object.object, components).await,
        Err(error) => {
            let unknown = Health::new(Verdict::Unknown, error.chain());
            return Assessed::unchecked(Member::live(&object.object, Some(unknown)));
        }
    };
    let mut assessed = assessor.assess(&live, components).await;
    if &*assessed.check == "built-in" && cluster.awaits_first_consumer(&live).await {
        assessed.member = Member::live(&live, Some(Health::new(Verdict::Healthy, "Waiting for first consumer")));
    }
    assessed
}
