//! The macros that bind an index or a key together with its value, such as `all(key, value, predicate)`.
//!
//! The library's parser leaves them as calls, and its evaluator binds only one variable.

use std::collections::HashMap;
use std::sync::Arc;

use kube_cel::cel::common::ast::{
    CallExpr, ComprehensionExpr, EntryExpr, Expr, IdedEntryExpr, ListExpr, LiteralValue, MapEntryExpr, MapExpr,
    operators,
};
use kube_cel::cel::objects::Map;
use kube_cel::cel::{Context, ExecutionError, IdedExpr, Value};

use super::children_mut;

// No expression can have a name that starts with `@`.
pub(super) const MERGE: &str = "@merge";
const KEYS: &str = "@keys";
const RANGE: &str = "@range";
const RESULT: &str = "@result";

/// Replaces the calls of the macros with comprehensions that have two variables.
pub(super) fn expand(expression: &mut IdedExpr) {
    children_mut(expression).into_iter().for_each(expand);
    if let Expr::Call(call) = &expression.expr
        && let Some(comprehension) = Builder(expression.id).comprehension(call)
    {
        expression.expr = Expr::Comprehension(Box::new(comprehension));
    }
}

/// Replaces those comprehensions with loops over the indexes or keys.
pub(super) fn lower(expression: &mut IdedExpr) {
    children_mut(expression).into_iter().for_each(lower);
    let build = Builder(expression.id);
    let Expr::Comprehension(inner) = &mut expression.expr else { return };
    let Some(second) = inner.iter_var2.take() else { return };
    let value = build.call(operators::INDEX, [build.name(RANGE), build.name(&inner.iter_var)]);
    inner.loop_step = build.with_binding(&second, value, inner.loop_step.clone());
    let range = std::mem::replace(&mut inner.iter_range, build.call(KEYS, [build.name(RANGE)]));
    *expression = build.with_binding(RANGE, range, expression.clone());
}

/// Adds the functions that the results of [`expand`] and [`lower`] call.
pub(super) fn add_functions(context: &mut Context<'_>) {
    context.add_function(KEYS, |range: Value| {
        let keys = match range {
            Value::List(items) => (0..).take(items.len()).map(Value::Int).collect(),
            Value::Map(entries) => entries.map.keys().map(Value::from).collect(),
            _ => return Err(ExecutionError::NoSuchOverload),
        };
        Ok(Value::List(Arc::new(keys)))
    });
    context.add_function(MERGE, |all: Value, more: Value| {
        let (Value::Map(all), Value::Map(more)) = (all, more) else { return Err(ExecutionError::NoSuchOverload) };
        let mut merged = HashMap::clone(&all.map);
        for (key, value) in more.map.iter() {
            if merged.insert(key.clone(), value.clone()).is_some() {
                return Err(ExecutionError::function_error("transformMapEntry", format!("key {key} already exists")));
            }
        }
        Ok(Value::Map(Map { map: Arc::new(merged) }))
    });
}

/// Makes nodes with the ID of the call that they replace.
#[derive(Clone, Copy)]
struct Builder(u64);

impl Builder {
    fn comprehension(self, call: &CallExpr) -> Option<ComprehensionExpr> {
        let (key, value, filter, body) = match call.args.as_slice() {
            [key, value, body] => (key, value, None, body.clone()),
            [key, value, filter, body] if call.func_name.starts_with("transform") => {
                (key, value, Some(filter.clone()), body.clone())
            }
            _ => return None,
        };
        let (Expr::Ident(key), Expr::Ident(value)) = (&key.expr, &value.expr) else { return None };
        let so_far = || self.name(RESULT);
        let only_if = |condition, step| self.call(operators::CONDITIONAL, [condition, step, so_far()]);
        let mut condition = self.boolean(true);
        let mut result = so_far();
        let (start, step) = match call.func_name.as_str() {
            "all" => {
                condition = self.call(operators::NOT_STRICTLY_FALSE, [so_far()]);
                (self.boolean(true), self.call(operators::LOGICAL_AND, [so_far(), body]))
            }
            "exists" => {
                condition = self.call(operators::NOT_STRICTLY_FALSE, [self.call(operators::LOGICAL_NOT, [so_far()])]);
                (self.boolean(false), self.call(operators::LOGICAL_OR, [so_far(), body]))
            }
            "existsOne" | "exists_one" => {
                result = self.call(operators::EQUALS, [so_far(), self.integer(1)]);
                (self.integer(0), only_if(body, self.call(operators::ADD, [so_far(), self.integer(1)])))
            }
            "transformList" => (self.list(None), self.call(operators::ADD, [so_far(), self.list(Some(body))])),
            "transformMap" => (self.map(None), self.call(MERGE, [so_far(), self.map(Some((self.name(key), body)))])),
            "transformMapEntry" => (self.map(None), self.call(MERGE, [so_far(), body])),
            _ => return None,
        };
        Some(ComprehensionExpr {
            iter_range: call.target.as_deref().filter(|_| key != value)?.clone(),
            iter_var: key.clone(),
            iter_var2: Some(value.clone()),
            accu_var: RESULT.to_owned(),
            accu_init: start,
            loop_cond: condition,
            loop_step: match filter {
                Some(filter) => only_if(filter, step),
                None => step,
            },
            result,
        })
    }

    /// `body`, in which `name` stands for `value`. It is a loop without a round.
    fn with_binding(self, name: &str, value: IdedExpr, body: IdedExpr) -> IdedExpr {
        self.node(Expr::Comprehension(Box::new(ComprehensionExpr {
            iter_range: self.list(None),
            iter_var: "@unused".to_owned(),
            iter_var2: None,
            accu_var: name.to_owned(),
            accu_init: value,
            loop_cond: self.boolean(false),
            loop_step: self.name(name),
            result: body,
        })))
    }

    fn call<const N: usize>(self, function: &str, arguments: [IdedExpr; N]) -> IdedExpr {
        self.node(Expr::Call(CallExpr { func_name: function.to_owned(), target: None, args: arguments.into() }))
    }

    fn list(self, item: Option<IdedExpr>) -> IdedExpr {
        self.node(Expr::List(ListExpr::new(Vec::from_iter(item))))
    }

    fn map(self, entry: Option<(IdedExpr, IdedExpr)>) -> IdedExpr {
        let entry = entry.map(|(key, value)| EntryExpr::MapEntry(MapEntryExpr { key, value, optional: false }));
        self.node(Expr::Map(MapExpr { entries: Vec::from_iter(entry.map(|expr| IdedEntryExpr { id: self.0, expr })) }))
    }

    fn name(self, name: &str) -> IdedExpr {
        self.node(Expr::Ident(name.to_owned()))
    }

    fn boolean(self, value: bool) -> IdedExpr {
        self.node(Expr::Literal(LiteralValue::Boolean(value.into())))
    }

    fn integer(self, value: i64) -> IdedExpr {
        self.node(Expr::Literal(LiteralValue::Int(value.into())))
    }

    fn node(self, expr: Expr) -> IdedExpr {
        IdedExpr { id: self.0, expr }
    }
}
