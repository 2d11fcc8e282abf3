//! `barbless get values`, `manifest`, `notes` and `attachments`: what the record of a revision has.

use barbless_cluster::Record;
use barbless_engine::documents::{List, RenderedObject};
use barbless_engine::redaction::revisions::RevisionMask;
use barbless_engine::redaction::secrets::Secrets;
use barbless_engine::report::{Exit, Report, printable};
use barbless_inspect::errors::refusal;
use barbless_package::attachment::{self, AttachmentSpec};
use barbless_package::reason::Code;
use barbless_package::values::sensitive::prevent_apply;
use serde_json::{Value, json};

use super::{Session, text};
use crate::cli::{Output, Recorded, RevisionPart};
use crate::output;

pub(super) async fn command(part: &RevisionPart) -> Result<Exit, Report> {
    let (RevisionPart::Values(args)
    | RevisionPart::Manifest(args)
    | RevisionPart::Notes(args)
    | RevisionPart::Attachments(args)) = part;
    let session = Session::open(&args.named.connection).await?;
    let scope = session.named(&args.named.application, args.named.namespace.as_deref()).await?;
    let id = Box::pin(session.release(&scope)).await?.id()?;
    let history = session.within(async { session.cluster.release_history(&id).await.map_err(refusal) }).await?;
    let record = match args.revision.filter(|it| *it > 0) {
        Some(revision) => history.iter().find(|it| it.revision == revision),
        None => history.last(),
    };
    let record = record.ok_or_else(|| {
        Report::new(Code::RevisionNotFound.as_str(), "there is no record of this revision")
            .hint("barbless history lists the revisions")
    })?;
    let whole = text_of(part, args, record, &Secrets::shown())?;
    if args.show_secrets {
        return output::print(&whole).map(|()| Exit::Ok);
    }
    let redacted = text_of(part, args, record, RevisionMask::of_known(&history, &Secrets::default()).secrets())?;
    output::print(&redacted)?;
    if redacted != whole {
        output::tell("warning: secrets are redacted; --show-secrets prints them");
    }
    Ok(Exit::Ok)
}

fn text_of(part: &RevisionPart, args: &Recorded, record: &Record, secrets: &Secrets) -> Result<String, Report> {
    let document = match part {
        RevisionPart::Values(_) => secrets.mask_settings(None, Some(&record.settings)).1.unwrap_or_default(),
        RevisionPart::Attachments(_) => secrets.mask_documents(None, Some(&attachments(record))).1.unwrap_or_default(),
        RevisionPart::Notes(_) if args.output == Output::Table => {
            let notes = printable(&secrets.mask_text(record.notes.trim()), true);
            return Ok(if notes.is_empty() { notes } else { notes + "\n" });
        }
        RevisionPart::Notes(_) => secrets.mask_text(&record.notes).into(),
        RevisionPart::Manifest(_) => {
            let objects = record.objects.iter().map(|it| {
                let mut object = secrets.mask_objects(None, Some(&it.object)).1.unwrap_or_default();
                if object != it.object {
                    prevent_apply(&mut object);
                }
                RenderedObject { source: it.source.clone(), object }
            });
            if args.output != Output::Json {
                return text::manifests(&List { items: objects.collect() });
            }
            json!({"apiVersion": "v1", "kind": "List", "items": Value::from_iter(objects.map(|it| it.object))})
        }
    };
    if args.output == Output::Json { Ok(format!("{document:#}\n")) } else { output::yaml(&document) }
}

/// With all three fields, so that `--attach` also restores the absence of attachments.
fn attachments(record: &Record) -> Value {
    let spec = AttachmentSpec::of_resolved(&record.identity().map(|it| it.attachments.all).unwrap_or_default());
    attachment::FIELDS.into_iter().map(|field| (field, spec.fields.get(field).cloned().unwrap_or(json!([])))).collect()
}
