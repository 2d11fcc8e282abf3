use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use barbless_package::hook::{Stage, Trigger};
use barbless_package::limits::{RECORD_INPUT_BYTES, RUN_RECORDS, WEBHOOK_RECORDS};
use barbless_package::package::PackageSource;
use barbless_package::run::external::{HttpResponse, Request, Response};
use barbless_package::run::{
    InputOutline, Instance, LogLevel, LogLine, RunEnd, Snapshot, SnapshotItem, SnapshotOutline, Usage,
};
use barbless_package::values;
use serde_json::json;

use super::backlog::{Backlog, INPUT_BYTES, TEXT_BYTES};
use super::rings::{ALL_BYTES, RETIRED, RING_BYTES};
use super::writer::{BATCH, Batch, UNWRITTEN};
use super::*;

fn instance() -> Instance {
    Instance {
        name: "web".into(),
        namespace: "demo".into(),
        package_name: "p".into(),
        package_version: "1.0.0".into(),
        is_module: false,
    }
}

fn record(application: &str) -> RunRecord {
    RunRecord {
        id: 0,
        application: application.into(),
        hook: "h".into(),
        trigger: Trigger::Lifecycle(Stage::BeforeHelm),
        attempt: 1,
        component: "sha256:0".into(),
        input_digest: "sha256:1".into(),
        input: InputOutline {
            dry_run: false,
            instance: instance(),
            values: "sha256:2".into(),
            settings: "sha256:3".into(),
            snapshots: BTreeMap::new(),
            seed: String::new(),
        },
        started_unix_ms: 1,
        end: RunEnd::Ok,
        returned: None,
        log: vec![],
        operations: vec![],
        values: vec![],
        metrics: vec![],
        told: Vec::new(),
        usage: Usage::default(),
    }
}

#[test]
fn the_ring_is_bounded_and_survives_on_disk() {
    let folder = tempfile::tempdir().unwrap();
    let log = RunLog::open(folder.path()).unwrap();
    for _ in 0..RUN_RECORDS + 3 {
        log.add(record("demo.a"), None).1.unwrap();
    }
    log.add(record("demo.b"), None).1.unwrap();
    drop(log);
    let log = RunLog::open(folder.path()).unwrap();
    assert_eq!(log.count("demo.a"), RUN_RECORDS);
    assert_eq!(log.of("demo.a")[0].id, 4);
    assert_eq!(log.add(record("demo.b"), None).0.id, RUN_RECORDS as u64 + 5, "ids go on");
}

#[test]
fn a_commit_that_is_due_takes_waiting_jobs_but_not_a_whole_burst() {
    let (jobs, inbox) = sync_channel(UNWRITTEN);
    for _ in 0..BATCH + 3 {
        jobs.send(Job::default()).unwrap();
    }
    let taken = || {
        let mut batch = Batch { due: Instant::now() - Duration::from_secs(1), late_jobs_left: BATCH };
        std::iter::from_fn(|| batch.next(&inbox)).count()
    };
    assert_eq!([taken(), taken(), taken()], [BATCH, 3, 0]);
}

#[test]
fn only_the_owner_may_read_the_file() {
    use std::os::unix::fs::PermissionsExt as _;
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("runs.redb");
    std::fs::write(&path, "").unwrap();
    drop(RunLog::open(folder.path()).unwrap());
    assert_eq!(std::fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
}

#[test]
fn records_of_applications_that_are_gone_stay_for_a_while() {
    let folder = tempfile::tempdir().unwrap();
    let log = RunLog::open(folder.path()).unwrap();
    log.add(record("demo.living"), None).1.unwrap();
    for number in 0..RETIRED + 3 {
        let name = format!("demo.{number}");
        log.add(record(&name), None).1.unwrap();
        log.add(record(&name), None).1.unwrap();
        log.retire(&name);
        if number == 5 {
            log.add(record("demo.1"), None).1.unwrap();
        }
    }
    log.retire("demo.unheard-of");
    let kept = |log: &RunLog| -> Vec<usize> {
        (0..RETIRED + 3).filter(|number| log.count(&format!("demo.{number}")) > 0).collect()
    };
    let expected: Vec<usize> = [1].into_iter().chain(3..RETIRED + 3).collect();
    assert_eq!(kept(&log), expected, "one came back, and of the others the oldest are gone");
    assert_eq!((log.count("demo.1"), log.count("demo.living")), (3, 1));
    drop(log);
    let log = RunLog::open(folder.path()).unwrap();
    assert_eq!(kept(&log), expected, "on disk too");
    log.retire_all_but(&BTreeSet::from(["demo.living".to_owned()]));
    assert_eq!(kept(&log).len(), RETIRED);
    assert_eq!((log.count("demo.3"), log.count("demo.1"), log.count("demo.living")), (0, 3, 1));
}

fn large(application: &str, bytes: usize) -> RunRecord {
    let line = LogLine { level: LogLevel::Info, message: "x".repeat(bytes), fields: vec![] };
    RunRecord { log: vec![line], ..record(application) }
}

#[test]
fn large_records_do_not_fill_the_memory() {
    let log = RunLog::in_memory();
    for _ in 0..10 {
        log.add(large("demo.a", RING_BYTES / 4), None).1.unwrap();
    }
    assert_eq!(log.count("demo.a"), 3);
    log.add(large("demo.a", RING_BYTES + 1), None).1.unwrap();
    assert_eq!(log.count("demo.a"), 1, "the newest is kept");
    for number in 0..12 {
        log.add(large(&format!("demo.{number}"), RING_BYTES - 1024), None).1.unwrap();
    }
    assert!(log.state().bytes <= ALL_BYTES);
    assert_eq!((log.count("demo.a"), log.count("demo.0"), log.count("demo.11")), (0, 0, 1));
}

#[test]
fn a_damaged_file_is_put_aside() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("runs.redb");
    let log = RunLog::open(folder.path()).unwrap();
    for _ in 0..50 {
        log.add(record("demo.a"), None).1.unwrap();
    }
    drop(log);
    let sound = std::fs::read(&path).unwrap();
    let mut damages = vec![b"hello world".repeat(1000), sound[..100].to_vec(), sound[..sound.len() / 2].to_vec()];
    // A little of everything: the places are spread over the file by a fixed rule.
    for seed in 1_usize..12 {
        let mut bytes = sound.clone();
        for step in 0..200 {
            let at = (step * 7919 * seed + seed * 104_729) % bytes.len();
            bytes[at] ^= 1 << (step % 8);
        }
        damages.push(bytes);
    }
    for bytes in damages {
        std::fs::write(&path, bytes).unwrap();
        let log = RunLog::open(folder.path()).unwrap();
        let _ = log.add(record("demo.b"), None);
        assert!(log.count("demo.b") >= 1);
    }
    assert!(folder.path().join("runs.redb.damaged").is_file());
}

#[test]
fn a_file_that_another_process_has_stays_where_it_is() {
    let folder = tempfile::tempdir().unwrap();
    let _first = RunLog::open(folder.path()).unwrap();
    let report = RunLog::open(folder.path()).unwrap_err().report();
    assert_eq!(report.hint.as_deref(), Some("give each process a --data-dir of its own"), "{report}");
}

#[test]
fn a_folder_that_cannot_be_written_has_its_own_advice() {
    use std::io::ErrorKind::{PermissionDenied, ReadOnlyFilesystem};
    let advice = |kind: std::io::ErrorKind| failed("data", std::io::Error::from(kind).into()).report().hint.unwrap();
    assert!(advice(ReadOnlyFilesystem).contains("writable volume"));
    assert!(advice(PermissionDenied).contains("let this user own and write"));
}

fn input(objects: usize, value: &str) -> RunInput {
    let items = (0..objects).map(|number| {
        let projection = json!({"spec": {"replicas": number}, "text": "x".repeat(1000)});
        Arc::new(SnapshotItem::new("demo".into(), format!("o{number:05}"), projection, None))
    });
    RunInput {
        hook: "h".into(),
        trigger: Trigger::Lifecycle(Stage::BeforeHelm),
        attempt: 1,
        dry_run: false,
        instance: instance(),
        values: Arc::new(json!({"a": value})),
        settings: Arc::new(json!({"ratio": 0.1})),
        snapshots: BTreeMap::from([
            ("objects".to_owned(), SnapshotState::Ready(Arc::new(Snapshot::new(items.collect())))),
            ("others".to_owned(), SnapshotState::NotSynchronised("no list".to_owned())),
        ]),
        facts: Default::default(),
        now_unix_ms: 1,
        seed: [7; 32],
    }
}

const COMPONENT: &str = "hooks/h.wasm";

/// A package that is nothing but a component.
fn package(component: &[u8]) -> Arc<Package> {
    let manifest = "apiVersion: v1\ntype: Application\nname: p\nversion: 1.0.0\nstage: Experimental\n\
                    descriptions:\n  en: A package of the tests.\n";
    let mut source = PackageSource::new().with("package.yaml", manifest);
    source.insert(COMPONENT, component.to_vec()).unwrap();
    Arc::new(Package::load(source).unwrap())
}

/// The record of a run with this input, and what is kept of it.
fn run(input: &RunInput, component: &[u8]) -> (RunRecord, Option<Inputs>) {
    let outline = InputOutline::of(input, values::digest(&input.values), values::digest(&input.settings));
    let record = RunRecord { input: outline, component: component_digest(component), ..record("demo.a") };
    let inputs =
        Inputs { input: Arc::new(input.clone()), package: package(component), component: COMPONENT.to_owned() };
    (record, Some(inputs))
}

#[test]
fn an_input_is_read_as_it_was_while_its_records_are_still_being_written() {
    let folder = tempfile::tempdir().unwrap();
    assert!(matches!(Archive::open(folder.path()), Err(RunsError::Missing { .. })));
    let log = RunLog::open(folder.path()).unwrap();
    // 4 MB of objects, which the guest of a replay sees to the byte.
    let first = input(4_000, "x");
    let (record, inputs) = run(&first, b"\0asm");
    let record = log.add(record, inputs).0;
    let bare = log.add(self::record("demo.a"), None).0;
    let deadline = Instant::now() + Duration::from_secs(20);
    let archive = loop {
        // The writer is there all the time.
        let archive = Archive::open(folder.path()).unwrap();
        if archive.records().unwrap().len() == 2 {
            break archive;
        }
        assert!(Instant::now() < deadline, "the records do not come");
        std::thread::sleep(Duration::from_millis(5));
    };
    assert_eq!(archive.records().unwrap(), [RunRecord::clone(&record), RunRecord::clone(&bare)]);
    assert_eq!(archive.input(&record).unwrap(), Some(first));
    assert_eq!(archive.component(&record.component).unwrap().as_deref(), Some(b"\0asm".as_slice()));
    assert_eq!(archive.input(&bare).unwrap(), None);
    assert_eq!(archive.component("sha256:0").unwrap(), None);
    assert!(log.input(&record).is_none(), "what is on disk is not in memory too");
}

#[test]
fn a_document_of_many_runs_is_kept_once_and_goes_with_the_last() {
    let folder = tempfile::tempdir().unwrap();
    let log = RunLog::open(folder.path()).unwrap();
    let same = input(3_000, "x");
    for _ in 0..40 {
        let (record, inputs) = run(&same, b"\0asm");
        log.add(record, inputs).1.unwrap();
        std::thread::sleep(Duration::from_millis(2));
    }
    drop(log);
    let size = std::fs::metadata(folder.path().join(disk::FILE)).unwrap().len();
    assert!(size < 4_000_000, "40 snapshots of 3 MB in {size} bytes");
    let log = RunLog::open(folder.path()).unwrap();
    for _ in 0..RUN_RECORDS {
        log.add(self::record("demo.a"), None).1.unwrap();
        std::thread::sleep(Duration::from_micros(200));
    }
    drop(log);
    let log = RunLog::open(folder.path()).unwrap();
    assert_eq!(log.count("demo.a"), RUN_RECORDS);
    drop(log);
    let archive = Archive::open(folder.path()).unwrap();
    assert_eq!(archive.component(&component_digest(b"\0asm")).unwrap(), None, "nobody needs it any more");
}

#[test]
fn a_changing_snapshot_is_stored_as_its_changes_and_read_whole_after_a_restart() {
    use barbless_package::hook::snapshot::{Projected, SnapshotStore};
    let folder = tempfile::tempdir().unwrap();
    let binding = json!({
        "name": "pods", "apiVersion": "v1", "kind": "Pod", "filter": barbless_package::hook::Projection::Whole,
        "executeOnEvents": [], "executeOnSynchronization": true, "waitForSynchronization": true,
    });
    let mut store = SnapshotStore::new(&serde_json::from_value(binding).unwrap());
    let object = |number: usize, version: usize| Projected {
        namespace: "demo".into(),
        name: number.to_string(),
        projection: json!(component_digest(format!("{number} {version}").as_bytes())),
        object: None,
    };
    store.replace((0..200).map(|number| object(number, 0)).collect());
    let (mut log, mut runs) = (RunLog::open(folder.path()).unwrap(), Vec::new());
    for step in 1..=RUN_RECORDS + 100 {
        store.put(object(step * 7 % 230, step));
        store.remove("demo", &(step * 13 % 2000).to_string());
        let input = RunInput { snapshots: [("pods".to_owned(), store.view())].into(), ..input(0, "x") };
        // Some runs leave no input, so the next delta lacks its parent.
        let (record, inputs) = run(&input, b"\0asm");
        runs.push((log.add(record, inputs.filter(|_| step % 250 != 0)).0, (step % 250 != 0).then_some(input)));
        if step % 20 == 0 {
            log.flush();
        }
        if step == 300 {
            drop(log);
            log = RunLog::open(folder.path()).unwrap();
        }
    }
    drop(log);
    let archive = Archive::open(folder.path()).unwrap();
    for (record, input) in runs.iter().skip(100).step_by(7) {
        assert_eq!(archive.input(record).unwrap(), *input, "run {}", record.id);
    }
    drop(archive);
    let stored_bytes = || Disk::open(&folder.path().join(disk::FILE), u64::MAX).unwrap().document_bytes();
    assert!((1..500_000).contains(&stored_bytes()), "500 whole snapshots have 4 MB, and these {}", stored_bytes());
    let log = RunLog::open(folder.path()).unwrap();
    (0..RUN_RECORDS).for_each(|_| log.add(record("demo.a"), None).1.unwrap());
    drop(log);
    assert_eq!(stored_bytes(), 0);
}

#[test]
fn an_input_that_is_too_large_is_not_kept_and_its_record_is() {
    let folder = tempfile::tempdir().unwrap();
    let log = RunLog::open(folder.path()).unwrap();
    let text = "x".repeat(RECORD_INPUT_BYTES);
    let (record, inputs) = run(&input(1, &text), b"\0asm");
    let record = log.add(record, inputs).0;
    drop(log);
    let archive = Archive::open(folder.path()).unwrap();
    assert_eq!(archive.records().unwrap().len(), 1);
    assert!(!archive.has_input(&record).unwrap());
}

/// Text that hardly compresses.
fn noise(state: &mut u64, length: usize) -> String {
    let next = |_| {
        *state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        char::from(b'!' + (*state >> 33) as u8 % 90)
    };
    (0..length).map(next).filter(|c| !matches!(c, '"' | '\\')).collect()
}

/// A record whose run has received this many bytes, and whose values have a text of that length.
fn waiting(response_bytes: usize, value_bytes: usize) -> NewRecord {
    let (record, inputs) = run(&input(1, &"x".repeat(value_bytes)), b"\0asm");
    let response = Response::Http(HttpResponse { status: 200, headers: Vec::new(), body: vec![0; response_bytes] });
    let exchanges = vec![Exchange { request: Request::Task, response }];
    NewRecord {
        key: String::new(),
        text: Vec::new(),
        outline: record.input,
        component: record.component,
        inputs,
        circumstances: Circumstances { exchanges, ..Circumstances::default() },
    }
}

#[test]
fn inputs_wait_for_the_disk_within_a_bound_in_bytes() {
    const PART: usize = INPUT_BYTES / 4;
    let backlog = Backlog::default();
    // Whether each of these records keeps its input, if none of them is written meanwhile.
    let kept = |sizes: &[(usize, usize)]| {
        let admitted = Vec::from_iter(sizes.iter().map(|&(response_bytes, value_bytes)| {
            let mut record = waiting(response_bytes, value_bytes);
            let reservation = backlog.admit(&mut record).unwrap();
            assert_eq!(record.inputs.is_some(), !record.circumstances.exchanges.is_empty());
            (reservation, record.inputs.is_some())
        }));
        Vec::from_iter(admitted.iter().map(|it| it.1))
    };
    assert_eq!(kept(&[(PART, 1), (PART, 1), (PART, 1), (PART, 1), (1, 1)]), [true, true, true, false, true]);
    assert_eq!(kept(&[(5 * PART, 1), (1, 1)]), [true, false], "one run may have more");
    assert_eq!(kept(&[(1, PART); 5]), [true; 5], "shared values count once");
    assert_eq!(kept(&[0, 1, 2, 3].map(|it| (1, PART + it))), [true, true, true, false]);
}

#[test]
fn a_record_is_refused_while_too_much_text_waits() {
    let backlog = Backlog::default();
    let admit = || backlog.admit(&mut NewRecord { text: vec![0; TEXT_BYTES / 2], ..waiting(0, 0) });
    let mut admitted = vec![admit().unwrap(), admit().unwrap()];
    assert!(admit().is_none());
    admitted.pop();
    assert!(admit().is_some());
}

#[test]
fn the_file_keeps_its_size_while_inputs_replace_each_other() {
    use std::os::unix::fs::MetadataExt as _;
    const MOST: u64 = 4 << 20;
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join(disk::FILE);
    let mut disk = Disk::open(&path, MOST).unwrap();
    let mut state = 1;
    // Compressed, they are just above a power of two, which wastes most room.
    let jobs = (0..150).map(|id| {
        let mut record = NewRecord { key: disk::key("demo.a", id), ..waiting(0, 0) };
        record.circumstances.exchanges[0].response = Response::Failed(noise(&mut state, 160_000));
        Job { record: Some(record), ..Job::default() }
    });
    let mut jobs = jobs.peekable();
    while jobs.peek().is_some() {
        disk.write(&mut jobs).unwrap();
        let used = std::fs::metadata(&path).unwrap().blocks() * 512;
        assert!(used <= MOST * 3 / 2, "{used}");
    }
}

#[test]
fn the_oldest_inputs_make_room() {
    let folder = tempfile::tempdir().unwrap();
    let log = RunLog::read(&folder.path().join(disk::FILE), 2_000_000).unwrap();
    let (mut records, mut state) = (Vec::new(), 1_u64);
    for _ in 0..14 {
        let text = noise(&mut state, 200_000);
        let (record, inputs) = run(&input(0, &text), b"\0asm");
        records.push(log.add(record, inputs).0);
    }
    drop(log);
    let archive = Archive::open(folder.path()).unwrap();
    let kept: Vec<bool> = records.iter().map(|record| archive.has_input(record).unwrap()).collect();
    assert!(!kept[0] && kept[13], "{kept:?}");
    assert!(kept.is_sorted(), "the oldest go first: {kept:?}");
    assert_eq!(archive.records().unwrap().len(), 14, "the records stay");
    assert!(archive.component(&records[13].component).unwrap().is_some());
}

#[test]
fn small_inputs_are_in_memory_where_there_is_no_disk() {
    let log = RunLog::in_memory();
    let small = input(3, "x");
    let (record, inputs) = run(&small, b"\0asm");
    let record = log.add(record, inputs).0;
    assert_eq!(log.input(&record).as_deref(), Some(&small));
    for large in [input(300, "x"), input(3, &"x".repeat(MEMORY_INPUT_BYTES))] {
        let (record, inputs) = run(&large, b"\0asm");
        let record = log.add(record, inputs).0;
        assert!(log.input(&record).is_none());
    }
}

/// The second record of an unchanged snapshot must cost next to nothing. Measured with a snapshot of 5 MB, compiled for
/// tests, on two cores that were busy with other work: 0.6 to 0.9 s to write everything out, as each record did once,
/// and 0.07 ms where nothing had changed.
#[test]
fn an_unchanged_snapshot_is_not_read_again() {
    let input = input(5_000, "x");
    let outline = || InputOutline::of(&input, values::digest(&input.values), values::digest(&input.settings));
    let first = outline();
    // The fastest of many: a thread may lose the processor during some of them.
    let once = |_| {
        let begun = Instant::now();
        assert!(size_within(&input, MEMORY_INPUT_BYTES).is_none());
        assert_eq!(outline(), first);
        begun.elapsed()
    };
    let spent = (0..50).map(once).min().unwrap();
    let SnapshotState::Ready(snapshot) = &input.snapshots["objects"] else { panic!("it is there") };
    let begun = Instant::now();
    let whole = serde_json::to_string(&**snapshot).unwrap();
    let written = begun.elapsed();
    assert!(whole.len() > 5_000_000);
    assert!(spent < written / 10 + Duration::from_millis(1), "{spent:?} against {written:?}");
    let SnapshotOutline::Ready { objects, bytes, .. } = first.snapshots["objects"] else { panic!("it is there") };
    assert!(objects == 5_000 && bytes > 5_000_000);
}

#[test]
fn the_digest_follows_every_part_of_the_input() {
    fn digest(input: &RunInput) -> String {
        let outline = InputOutline::of(input, values::digest(&input.values), values::digest(&input.settings));
        outline.digest(&input.hook, &input.trigger, input.attempt, input.now_unix_ms)
    }
    let first = input(3, "x");
    assert_eq!(digest(&first), digest(&input(3, "x")), "it says nothing of where the input lies");
    let mut unsynchronised = input(3, "x");
    unsynchronised.snapshots.insert("objects".into(), SnapshotState::NotSynchronised("no list".into()));
    let others = [
        input(4, "x"),
        input(3, "y"),
        unsynchronised,
        RunInput { attempt: 2, ..first.clone() },
        RunInput { hook: "i".into(), ..first.clone() },
        RunInput { dry_run: true, ..first.clone() },
        RunInput { settings: Arc::new(json!({"b": 1})), ..first.clone() },
        RunInput { now_unix_ms: 2, ..first.clone() },
        RunInput { seed: [8; 32], ..first.clone() },
        RunInput { trigger: Trigger::Schedule("s".into()), ..first.clone() },
        RunInput { snapshots: BTreeMap::new(), ..first.clone() },
    ];
    for other in others {
        assert_ne!(digest(&other), digest(&first), "{other:?}");
    }
}

#[test]
fn webhook_runs_crowd_out_neither_other_runs_nor_their_own_failures() {
    use barbless_package::hook::webhook::{Review, WebhookKind};
    let review = Review { kind: WebhookKind::Validating, binding: "a.b.c".to_owned(), request: ().into() };
    let answered = RunRecord { trigger: Trigger::Review(Arc::new(review)), ..record("policy") };
    let log = RunLog::in_memory();
    let failed = RunRecord { end: RunEnd::TooManyCalls { limit: 1 }, ..answered.clone() };
    for record in [record("policy"), failed].into_iter().chain(vec![answered; RUN_RECORDS]) {
        log.add(record, None).1.unwrap();
    }
    let kept = log.of("policy");
    assert_eq!((kept[0].id, kept[1].id, kept.len()), (1, 2, 2 + WEBHOOK_RECORDS));
}
