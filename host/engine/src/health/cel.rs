//! Health checks in CEL: one expression over `self`, with the evaluator and the cost limit of the rules of packages.

use barbless_health::{Engine, Evaluation, Health, Libraries, Limits, Program, ScriptError};
use barbless_package::schema::Expression;
use serde_json::Value;

pub(super) struct Cel;

struct Check(Expression);

impl Engine for Cel {
    fn compile(&self, source: &str, _: Libraries) -> Result<Box<dyn Program>, String> {
        Ok(Box::new(Check(Expression::compile(source)?)))
    }
}

impl Program for Check {
    fn evaluate(&self, object: &Value, _: i64, _: Limits) -> Evaluation {
        Evaluation { answer: self.0.evaluate(object).and_then(health).map_err(ScriptError::Failed), read_clock: false }
    }
}

fn health(result: Value) -> Result<Option<Health>, String> {
    let result = if result.is_string() { serde_json::json!({"status": result}) } else { result };
    serde_json::from_value(result).map_err(|error| format!("the expression returned no health status: {error}"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_expression_gives_a_status_a_map_or_null() {
        let object = json!({"many": vec![0; 500], "conditions": [{"type": "Ready", "message": "up"}]});
        for (source, expected) in [
            ("self.conditions.exists(c, c.type == 'Ready') ? 'Healthy' : 'Degraded'", "Healthy: "),
            ("{'status': 'Suspended', 'message': self.conditions[0].message}", "Suspended: up"),
            ("null // it's nothing", "none"),
            ("[1].map(lists, lists.range(2000000000))", "Unknown: the expression would take too many"),
            ("'Fine'", "Unknown: the expression returned no health status"),
            ("true", "Unknown: the result is not"),
            ("self.status.phase", "Unknown: no such key 'status'"),
            ("self.many.map(a, self.many.map(b, self.many.map(c, a)))", "Unknown: the expression would take too many"),
        ] {
            let check = Cel.compile(source, Libraries::Closed).unwrap();
            let health = check.evaluate(&object, 0, Limits::default()).into_health();
            let found = health.map_or_else(|| "none".to_owned(), |it| format!("{}: {}", it.status, it.message));
            assert!(found.starts_with(expected), "{source}: {found}");
        }
        for hiding in ["// '\n", r"r'\' == 'a' || ", "''' ' ''' == 'a' || "] {
            let why = Cel.compile(&format!("{hiding}!!true"), Libraries::Closed).err().unwrap_or_default();
            assert!(why.contains("two signs"), "{hiding}: {why}");
        }
        for (source, expected) in [(r"'\q !!true //'", "malformed string"), ("!#!true", "unexpected character")] {
            assert!(Cel.compile(source, Libraries::Closed).is_err_and(|why| why.contains(expected)), "{source}");
        }
        for source in ["obj.status", "oldSelf.status", "self.", &"(".repeat(100)] {
            assert!(Cel.compile(source, Libraries::Closed).is_err(), "{source}");
        }
    }
}
