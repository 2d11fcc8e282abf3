//! The input of a run, for `barbless replay`. It is never redacted, so it needs the verb `reveal`.

use barbless_engine::documents::Redacted;
use barbless_engine::redaction::secrets::Secrets;
use barbless_engine::report::Report;
use barbless_engine::run_store::{Archive, Recording};
use barbless_package::identity::ApplicationId;
use barbless_package::reason::Code;
use barbless_package::run::{RunRecord, Sum};

use super::query::ANSWER_BYTES;
use super::replica::Replica;

/// Blocks while it reads the data folder. Only a run of one of `ids` is found.
pub(super) fn document(replica: &dyn Replica, ids: &[ApplicationId], run: Option<u64>) -> Result<Redacted, Report> {
    let mut records = ids.iter().flat_map(|id| replica.services().runs.of(&id.to_string()));
    let record = records
        .find(|it| Some(it.id) == run)
        .ok_or_else(|| Report::new(Code::BadQuery.as_str(), "run=ID is missing"))?;
    let mut recording = read(replica, &record)?;
    if Sum::of(&recording).bytes > ANSWER_BYTES {
        recording.drop_component();
    }
    Ok(Redacted::new(&recording, &Secrets::shown()))
}

/// Blocks while it reads the data folder.
pub(super) fn read(replica: &dyn Replica, record: &RunRecord) -> Result<Recording, Report> {
    let not_kept = || Recording::not_kept(record.id);
    replica.services().runs.flush();
    let archive = Archive::open(replica.data_dir().ok_or_else(not_kept)?);
    let recording = archive.and_then(|archive| Recording::read(&archive, record.clone()));
    recording.map_err(|error| Report::of(Code::DataDirUnusable.as_str(), &error))?.ok_or_else(not_kept)
}
