use std::sync::atomic::{AtomicUsize, Ordering};

use barbless_health::{Configuration, Engine, Language, Libraries, Program};
use serde_json::json;
use tokio_util::sync::CancellationToken;

use super::*;

const PATIENCE: Duration = Duration::from_secs(60);

/// A check that blocks until it is released: on a `Stuck` object always, on a `Slow` one in the slow lane.
#[derive(Clone, Default)]
struct Blocking {
    blocked: Arc<AtomicUsize>,
    released: CancellationToken,
}

impl Engine for Blocking {
    fn compile(&self, _: &str, _: Libraries) -> Result<Box<dyn Program>, String> {
        Ok(Box::new(self.clone()))
    }
}

impl Program for Blocking {
    fn evaluate(&self, object: &Value, _: i64, limits: Limits) -> Evaluation {
        if object["kind"] == "Slow" && limits.deadline == FAST_DEADLINE {
            return Evaluation { answer: Err(ScriptError::Deadline), read_clock: false };
        }
        if object["kind"] != "Quick" {
            self.blocked.fetch_add(1, Ordering::SeqCst);
            futures::executor::block_on(self.released.cancelled());
        }
        Evaluation { answer: Ok(Some(Health::new(Verdict::Healthy, ""))), read_clock: false }
    }
}

fn assessor(engine: &Blocking, overrun: Duration) -> Assessor {
    let mut configuration = Configuration::default();
    configuration.add_file("_", Language::Lua, "any".to_owned()).unwrap();
    Assessor::new(Checks::compile(configuration, |_| engine).unwrap(), Limits::default(), overrun)
}

async fn status(assessor: Assessor, kind: &'static str) -> Verdict {
    let object = Arc::new(json!({"kind": kind}));
    tokio::time::timeout(PATIENCE, assessor.assess(&object, &[])).await.unwrap().member.health().unwrap().status
}

async fn until(holds: impl Fn() -> bool) {
    let polling = async {
        while !holds() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(PATIENCE, polling).await.unwrap();
}

#[tokio::test]
async fn slow_checks_hold_up_neither_the_runtime_nor_quick_ones() {
    let engine = Blocking::default();
    let release = engine.released.clone().drop_guard();
    let assessor = assessor(&engine, PATIENCE);
    let slow: Vec<_> = (0..8).map(|_| tokio::spawn(status(assessor.clone(), "Slow"))).collect();
    until(|| engine.blocked.load(Ordering::SeqCst) > 0).await;
    assert_eq!(status(assessor, "Quick").await, Verdict::Healthy);
    assert_eq!(engine.blocked.load(Ordering::SeqCst), 1);
    drop(release);
    for one in slow {
        assert_eq!(one.await.unwrap(), Verdict::Healthy);
    }
}

#[tokio::test]
async fn a_check_that_ignores_its_deadline_loses_its_place_and_gets_no_more_threads() {
    let engine = Blocking::default();
    let release = engine.released.clone().drop_guard();
    let assessor = assessor(&engine, Duration::ZERO);
    for _ in 0..5 {
        assert_eq!(status(assessor.clone(), "Stuck").await, Verdict::Unknown);
    }
    assert_eq!(assessor.0.fast.available_permits(), FAST_CHECKS);
    drop(release);
    until(|| assessor.0.overrunning().is_empty()).await;
    assert_eq!(engine.blocked.load(Ordering::SeqCst), 1);
}
