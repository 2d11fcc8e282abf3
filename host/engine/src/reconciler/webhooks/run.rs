//! One run of a hook for the API server. Nothing of it is carried out; its record is kept.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use barbless_package::failure::Failure;
use barbless_package::hook::webhook::{Reply, Review, WebhookKind};
use barbless_package::hook::{HookDeclaration, KubernetesBinding, Trigger};
use barbless_package::limits::{WEBHOOK_LIST_AGE, WEBHOOK_LOG_BYTES};
use barbless_package::reason::Code;
use barbless_package::run::{LogLevel, LogLine, SnapshotState};
use tokio::sync::OnceCell;
use tokio::time::{Instant, timeout_at};

use super::Webhooks;
use crate::progress::Notice;
use crate::reconciler::bindings::listing::listed;
use crate::reconciler::environment::locked;
use crate::reconciler::environment::stop::Stop;
use crate::reconciler::hook_run::{self, Callee};
use crate::reconciler::package::LoadedPackage;
use crate::reconciler::patch_collector::reply::ReplyWriter;
use crate::run_store::shown;

/// How long after the deadline the sandbox may take to end a run, which then has a record.
const GRACE: Duration = Duration::from_millis(100);

/// Lists that stand in for snapshots, by hook and binding, each with the moment when it was begun.
pub(crate) type Lists = Mutex<BTreeMap<(String, String), Arc<(Instant, OnceCell<SnapshotState>)>>>;

/// One request to a module.
pub(crate) struct Call<'a> {
    pub(crate) webhooks: &'a Webhooks,
    pub(crate) package: &'a Arc<LoadedPackage>,
    pub(crate) deadline: Instant,
}

impl Call<'_> {
    pub(crate) async fn run(&self, hook: &str, review: Arc<Review>) -> Result<Reply, Failure> {
        timeout_at(self.deadline + GRACE, Box::pin(self.recorded(hook, review))).await.unwrap_or_else(|_| {
            Err(Code::HookTimedOut.failure(format!("hook '{hook}': did not finish in time")).hint("try again"))
        })
    }

    async fn recorded(&self, hook: &str, review: Arc<Review>) -> Result<Reply, Failure> {
        let Self { webhooks, package, deadline } = *self;
        let Some(declaration) = package.declaration(hook) else {
            return Err(Code::InternalError.failure(format!("no component has a hook '{hook}'")));
        };
        let kind = review.kind;
        let callee = Callee { runner: &webhooks.runner, package, hook };
        let mut call = hook_run::Call::new(callee, Trigger::Review(review), 1).await?;
        for binding in declaration.kubernetes() {
            let watched = call.input.snapshots.remove(&binding.name);
            let snapshot = self.snapshot(kind, declaration, binding, watched).await;
            call.input.snapshots.insert(binding.name.clone(), snapshot);
        }
        let left = u64::try_from(deadline.duration_since(Instant::now()).as_millis()).unwrap_or(u64::MAX);
        call.limits.wall_ms = call.limits.wall_ms.min(left);
        call.limits.log_bytes = WEBHOOK_LOG_BYTES;
        let mut writer = ReplyWriter::default();
        let mut ran = Box::pin(hook_run::run(call, &mut writer, &Stop::default())).await;

        let (outcome, mut reply) = (&mut ran.guest.outcome, writer.reply);
        let logged = !outcome.log.is_empty();
        let line = |reply: &Reply| LogLine { level: LogLevel::Info, message: reply.to_string(), fields: Vec::new() };
        outcome.log.extend(reply.as_ref().map(line));
        outcome.values.clear();
        outcome.outputs.clear();
        ran.results.clear();
        let (record, _) = ran.record();
        if logged || reply.is_none() {
            webhooks.env.notice(Notice::Ran(Arc::clone(&record)));
        }
        // Whoever made the request reads this.
        let texts = match &mut reply {
            Some(Reply::Deny(reason)) => std::slice::from_mut(reason),
            Some(Reply::Allow { warnings, .. }) => warnings.as_mut_slice(),
            _ => &mut [],
        };
        let secrets = shown::secrets_of(&record, false);
        texts.iter_mut().for_each(|text| *text = secrets.mask_text(text));
        reply.ok_or_else(|| {
            let message = secrets.mask_text(&format!("hook '{hook}', run {}: {}", record.id, record.end));
            Failure {
                hint: record.end.hint().map(|it| secrets.mask_text(&it)),
                ..Failure::new(record.end.reason(), message)
            }
        })
    }

    /// A new leader starts the watches of a module in its turn, and what runs before may wait for its webhooks. Until then
    /// the objects are listed.
    async fn snapshot(
        &self,
        kind: WebhookKind,
        hook: &HookDeclaration,
        binding: &KubernetesBinding,
        watched: Option<SnapshotState>,
    ) -> SnapshotState {
        let (lists, key) = (&self.webhooks.lists, (hook.name.clone(), binding.name.clone()));
        if let Some(ready @ SnapshotState::Ready(_)) = watched {
            locked(lists).remove(&key);
            return ready;
        }
        if kind == WebhookKind::Conversion && self.converts_group_of(binding) {
            return SnapshotState::NotSynchronised("its list may wait for this conversion".to_owned());
        }
        let list = {
            let mut lists = locked(lists);
            lists.retain(|_, list| list.0.elapsed() < WEBHOOK_LIST_AGE);
            Arc::clone(lists.entry(key).or_insert_with(|| Arc::new((Instant::now(), OnceCell::new()))))
        };
        let listing = || async {
            match Box::pin(listed(&self.webhooks.runner.bindings, self.package, hook, binding)).await {
                Ok(mut store) => store.view(),
                Err(failure) => SnapshotState::NotSynchronised(failure.message),
            }
        };
        list.1.get_or_init(listing).await.clone()
    }

    fn converts_group_of(&self, binding: &KubernetesBinding) -> bool {
        let group = binding.api_version.split_once('/').map(|(group, _)| group);
        let mut conversions = self.package.hooks.iter().flat_map(|hook| hook.declaration.conversions());
        conversions.any(|it| it.crd_name.split_once('.').map(|(_, group)| group) == group)
    }
}
