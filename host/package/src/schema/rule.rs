//! `x-deckhouse-validations`: rules in CEL about `self` and `oldSelf`.
//!
//! The evaluator has no budget of its own, so a rule is bounded before it runs: its text and nesting when it is compiled,
//! its cost from its syntax tree and the document each time. See [`barbless_goformats::cel::steps`].

use std::collections::{BTreeMap, HashMap};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use barbless_goformats::cel::{free_names, steps};
use kube_cel::KubeCelExt as _;
use kube_cel::cel::objects::{Key, Map as CelMap};
use kube_cel::cel::{Context, Program, Value as CelValue};
use serde_json::Value;

use super::one_line;
use crate::json::pointer::push;
use crate::package::Problem;
use crate::package::document::{Document, join, on_deep_stack};
use crate::reason::Code;

/// Vendor extension with the rules.
pub(super) const RULES: &str = "x-deckhouse-validations";
/// Characters of one rule. The longest known has some 600.
const RULE_CHARACTERS: usize = 2048;
/// Open brackets at one place of a rule. The parser and the evaluator are recursive, and run on a stack made for this.
const RULE_DEPTH: usize = 24;
/// Links of one chain, such as `a.b.c` or `a + b + c`: these nest in the tree, too.
const RULE_CHAIN: usize = 200;
/// Rules of one schema.
const RULES_MAX: usize = 500;
/// Steps of one rule. A step is the copy of a quarter of a node of the document: at most 0.15 µs in a build without
/// optimisation (measured), and a fraction of that with it.
const COST_MAX: u64 = 10_000_000;
/// Steps of all rules of one check.
const COSTS_MAX: u64 = 30_000_000;

/// The rules of a schema and of everything below it.
#[derive(Default)]
pub(super) struct RuleTree {
    rules: Vec<Rule>,
    properties: BTreeMap<String, Self>,
    items: Option<Box<Self>>,
    additional: Option<Box<Self>>,
}

struct Rule {
    program: Program,
    message: String,
    /// It speaks of `oldSelf`.
    transition: bool,
}

impl RuleTree {
    /// Compiles all rules of a schema.
    pub(super) fn compile(document: &Document, schema: &Value, problems: &mut Vec<Problem>) -> Self {
        let mut left = RULES_MAX;
        let mut compiler = Compiler { document, problems, left: &mut left };
        compiler.tree(schema, &mut String::new())
    }

    fn is_empty(&self) -> bool {
        self.rules.is_empty() && self.properties.is_empty() && self.items.is_none() && self.additional.is_none()
    }

    /// Checks all rules.
    pub(super) fn check(&self, subject: &str, value: &Value, old: Option<&Value>, problems: &mut Vec<Problem>) {
        if !self.is_empty() {
            self.walk(subject, value, old, &mut String::new(), &mut COSTS_MAX.clone(), problems);
        }
    }

    fn walk(
        &self,
        subject: &str,
        value: &Value,
        old: Option<&Value>,
        pointer: &mut String,
        budget: &mut u64,
        problems: &mut Vec<Problem>,
    ) {
        if value.is_null() || problems.len() >= super::PROBLEMS_MAX {
            return;
        }
        let old = old.filter(|old| !old.is_null());
        if !self.rules.is_empty() {
            let this = to_cel(value);
            let past = old.map(to_cel);
            for rule in &self.rules {
                if rule.transition && old.is_none() {
                    continue;
                }
                let cost = rule.cost(value, old);
                if cost > COST_MAX.min(*budget) {
                    let message = "the rule exceeds the CEL cost limit";
                    let problem = Problem::new(Code::RuleTooCostly.as_str(), subject, pointer, message);
                    problems.push(problem.hint("use fewer nested loops, or limit the lists with maxItems"));
                    continue;
                }
                *budget = budget.saturating_sub(cost);
                if let Some((reason, message)) = rule.check(&this, past.as_ref()) {
                    problems.push(Problem::new(reason, subject, pointer, message));
                }
            }
        }
        let length = pointer.len();
        match value {
            Value::Object(object) => {
                for (name, member) in object {
                    let Some(tree) = self.properties.get(name).or(self.additional.as_deref()) else { continue };
                    push(pointer, name);
                    tree.walk(subject, member, old.and_then(|old| old.get(name)), pointer, budget, problems);
                    pointer.truncate(length);
                }
            }
            Value::Array(items) => {
                if let Some(tree) = &self.items {
                    for (index, item) in items.iter().enumerate() {
                        push(pointer, &index.to_string());
                        // Elements of a list have no identity, so there is no past to compare with.
                        tree.walk(subject, item, None, pointer, budget, problems);
                        pointer.truncate(length);
                    }
                }
            }
            _ => {}
        }
    }
}

struct Compiler<'a> {
    document: &'a Document,
    problems: &'a mut Vec<Problem>,
    left: &'a mut usize,
}

impl Compiler<'_> {
    fn report(&mut self, pointer: &str, message: impl Into<String>) {
        self.problems.push(self.document.problem(Code::BadRule.as_str(), pointer, message));
    }

    fn tree(&mut self, schema: &Value, pointer: &mut String) -> RuleTree {
        let mut tree = RuleTree::default();
        let Some(object) = schema.as_object() else { return tree };
        let length = pointer.len();
        if let Some(rules) = object.get(RULES) {
            push(pointer, RULES);
            self.rules(rules, pointer, &mut tree.rules);
            pointer.truncate(length);
        }
        for (name, schema) in object.get("properties").and_then(Value::as_object).into_iter().flatten() {
            push(pointer, "properties");
            push(pointer, name);
            let below = self.tree(schema, pointer);
            if !below.is_empty() {
                tree.properties.insert(name.clone(), below);
            }
            pointer.truncate(length);
        }
        for (keyword, slot) in [("items", &mut tree.items), ("additionalProperties", &mut tree.additional)] {
            if let Some(schema) = object.get(keyword) {
                push(pointer, keyword);
                let below = self.tree(schema, pointer);
                if !below.is_empty() {
                    *slot = Some(Box::new(below));
                }
                pointer.truncate(length);
            }
        }
        for keyword in ["allOf", "anyOf", "oneOf", "not", "patternProperties"] {
            if let Some(branches) = object.get(keyword)
                && mentions(branches)
            {
                let message = format!("rules are not allowed under '{keyword}'");
                let problem = self.document.problem(Code::BadRule.as_str(), &join(pointer, keyword), message);
                self.problems.push(problem.hint(format!("move them next to '{keyword}'")));
            }
        }
        tree
    }

    fn rules(&mut self, rules: &Value, pointer: &str, into: &mut Vec<Rule>) {
        let Some(rules) = rules.as_array() else { return self.report(pointer, "must be a list of rules") };
        for (index, rule) in rules.iter().enumerate() {
            let pointer = format!("{pointer}/{index}");
            if *self.left == 0 {
                return self.report(&pointer, format!("has more than {RULES_MAX} rules"));
            }
            *self.left -= 1;
            let Some(object) = rule.as_object() else {
                self.report(&pointer, "must be an object with expression and message");
                continue;
            };
            if let Some(key) = object.keys().find(|key| !matches!(key.as_str(), "expression" | "message")) {
                self.report(&join(&pointer, key), format!("unknown key '{key}'"));
            }
            let Some(expression) = object.get("expression").and_then(Value::as_str).filter(|text| !text.is_empty())
            else {
                self.report(&pointer, "missing key 'expression'");
                continue;
            };
            let message = object.get("message").and_then(Value::as_str);
            match Rule::compile(expression, message) {
                Ok(rule) => into.push(rule),
                Err(why) => self.report(&join(&pointer, "expression"), why),
            }
        }
    }
}

/// Whether there is a rule anywhere in a part of a schema.
fn mentions(schema: &Value) -> bool {
    match schema {
        Value::Object(object) => object.contains_key(RULES) || object.values().any(mentions),
        Value::Array(items) => items.iter().any(mentions),
        _ => false,
    }
}

impl Rule {
    fn compile(expression: &str, message: Option<&str>) -> Result<Self, String> {
        bounded(expression)?;
        let program = catch_unwind(|| Program::compile(expression))
            .map_err(|_| "internal error while parsing the rule".to_owned())?
            .map_err(|errors| one_line(&errors.to_string().replace('\n', " ")))?;
        let free = free_names(program.expression());
        let known = |name: &String| matches!(name.as_str(), "self" | "oldSelf") || TYPES.contains(&name.as_str());
        if let Some(name) = free.iter().find(|name| !known(name)) {
            return Err(format!("undeclared reference '{name}'; a rule can use 'self' and 'oldSelf'"));
        }
        let message = match message.map(str::trim) {
            Some(message) if !message.is_empty() => message.to_owned(),
            _ => format!("failed rule: {expression}"),
        };
        Ok(Self { transition: free.contains("oldSelf"), program, message })
    }

    /// Upper bound of the steps of one check.
    fn cost(&self, value: &Value, old: Option<&Value>) -> u64 {
        let old = old.filter(|_| self.transition).map(|old| ("oldSelf", old));
        let documents: Vec<_> = [("self", value)].into_iter().chain(old).collect();
        // `lists.range(n)` grows with the value of its argument. A loop variable called `lists` gets it past `compile`.
        steps(self.program.expression(), &documents, &["range"])
    }

    /// None if the evaluator panics.
    fn execute(&self, this: &CelValue, old: Option<&CelValue>) -> Option<kube_cel::cel::ResolveResult> {
        catch_unwind(AssertUnwindSafe(|| {
            let mut context = Context::default().with_all();
            context.add_variable_from_value("self", this.clone());
            if let Some(old) = old {
                context.add_variable_from_value("oldSelf", old.clone());
            }
            self.program.execute(&context)
        }))
        .ok()
    }

    /// Why the rule does not hold, if it does not.
    fn check(&self, this: &CelValue, old: Option<&CelValue>) -> Option<(&'static str, String)> {
        match self.execute(this, old) {
            Some(Ok(CelValue::Bool(true))) => None,
            Some(Ok(CelValue::Bool(false))) => Some((Code::RuleViolated.as_str(), self.message.clone())),
            Some(Ok(_)) => {
                Some((Code::RuleFailed.as_str(), format!("{} (the rule did not return a boolean)", self.message)))
            }
            // The evaluator's message may hold values, so only its kind is told.
            Some(Err(error)) => {
                Some((Code::RuleFailed.as_str(), format!("{} (evaluation error: {})", self.message, failure(&error))))
            }
            None => Some((Code::RuleFailed.as_str(), "internal error while evaluating a rule".to_owned())),
        }
    }
}

/// An expression in CEL over `self` that gives a string, a map of strings, or null. It has the bounds of a rule.
pub struct Expression(Rule);

impl Expression {
    /// Compiles it.
    ///
    /// # Errors
    /// What is wrong with it.
    pub fn compile(source: &str) -> Result<Self, String> {
        let rule = on_deep_stack(|| Rule::compile(source, None))?;
        if rule.transition { Err("'oldSelf' is not available here".to_owned()) } else { Ok(Self(rule)) }
    }

    /// Its value for this `self`.
    ///
    /// # Errors
    /// If it is too costly, fails, or gives another type.
    pub fn evaluate(&self, this: &Value) -> Result<Value, String> {
        on_deep_stack(|| {
            if self.0.cost(this, None) > COST_MAX {
                return Err("the expression would take too many steps (CEL cost limit)".to_owned());
            }
            let result = self.0.execute(&to_cel(this), None).ok_or("internal error while evaluating the expression")?;
            let result = result.map_err(|error| failure(&error))?;
            strings(&result).ok_or_else(|| "the result is not a string, a map of strings, or null".to_owned())
        })
    }
}

fn strings(value: &CelValue) -> Option<Value> {
    match value {
        CelValue::Null => Some(Value::Null),
        CelValue::String(text) => Some(text.as_str().into()),
        CelValue::Map(map) => map.map.iter().map(|(key, value)| Some((key.to_string(), strings(value)?))).collect(),
        _ => None,
    }
}

fn failure(error: &kube_cel::cel::ExecutionError) -> String {
    use kube_cel::cel::ExecutionError as E;
    match error {
        E::NoSuchKey(key) => format!("no such key '{key}'; check with has() first"),
        E::UndeclaredReference(name) => format!("undeclared reference '{name}'"),
        E::InvalidArgumentCount { expected, actual } => format!("expected {expected} arguments, found {actual}"),
        E::FunctionError { function, .. } => format!("error in function '{function}'"),
        _ => "type mismatch".to_owned(),
    }
}

/// Names of types, which may stand as values.
const TYPES: [&str; 10] = ["int", "uint", "double", "string", "bool", "bytes", "list", "map", "null_type", "type"];

/// Refuses what would exhaust the recursive parser.
fn bounded(expression: &str) -> Result<(), String> {
    if expression.len() > RULE_CHARACTERS {
        return Err(format!("is longer than {RULE_CHARACTERS} characters"));
    }
    let (mut depth, mut chain) = (0_usize, 0_usize);
    let mut before = ' ';
    let mut rest = expression;
    while let Some(character) = rest.chars().next() {
        if rest.starts_with("//") {
            rest = rest.split_once('\n').unwrap_or_default().1;
            continue;
        }
        // The parser reads a pair of signs as none, and what follows twice: with each level of nesting its work doubles.
        if matches!(character, '!' | '-') && before == character {
            return Err(format!("has two signs in a row ('{character}{character}'); remove both"));
        }
        let is_unequal = rest.starts_with("!=");
        rest = match character {
            '"' | '\'' => after_string(rest, matches!(before, 'r' | 'R')).ok_or("has a malformed string")?,
            // The parser skips what it cannot read and goes on, at a place that this scan would not know.
            _ if ["&&", "||", "==", "!=", "<=", ">="].iter().any(|it| rest.starts_with(it)) => {
                chain += 1;
                &rest[2..]
            }
            _ if !character.is_ascii_alphanumeric() && !"_()[]{}.,:?+-*/%!<>` \t\r\n".contains(character) => {
                return Err(format!("has the unexpected character {character:?}"));
            }
            _ => &rest[character.len_utf8()..],
        };
        if !character.is_whitespace() {
            before = if character == '!' && is_unequal { '=' } else { character };
        }
        match character {
            '(' | '[' | '{' => depth += 1,
            ')' | ']' | '}' => depth = depth.saturating_sub(1),
            '.' | '+' | '-' | '*' | '/' | '%' | '!' | '&' | '|' | '?' | '<' | '>' | '=' => chain += 1,
            _ => {}
        }
        if depth > RULE_DEPTH || chain > RULE_CHAIN {
            return Err(format!("nests more than {RULE_DEPTH} levels or has more than {RULE_CHAIN} operators"));
        }
    }
    Ok(())
}

/// What follows the string that the text begins with. Code that was mistaken for a string would escape [`bounded`].
fn after_string(text: &str, is_raw: bool) -> Option<&str> {
    let quote = ["\"\"\"", "'''", "\"", "'"].into_iter().find(|quote| text.starts_with(quote))?;
    let mut rest = text.strip_prefix(quote)?.chars();
    while !rest.as_str().starts_with(quote) {
        match rest.next()? {
            '\\' if !is_raw => {
                let (digits, radix) = match rest.next()? {
                    '0'..='3' => (2, 8),
                    'x' | 'X' => (2, 16),
                    'u' => (4, 16),
                    'U' => (8, 16),
                    other => "abfnrtv\"'\\?`".contains(other).then_some((0, 16))?,
                };
                rest.by_ref().take(digits).all(|digit| digit.is_digit(radix)).then_some(())?;
            }
            '\n' | '\r' if quote.len() == 1 => return None,
            _ => {}
        }
    }
    rest.as_str().strip_prefix(quote)
}

/// JSON as CEL sees it. Whole numbers are `int`, as in Kubernetes.
fn to_cel(value: &Value) -> CelValue {
    match value {
        Value::Null => CelValue::Null,
        Value::Bool(flag) => CelValue::Bool(*flag),
        Value::Number(number) => match (number.as_i64(), number.as_u64()) {
            (Some(whole), _) => CelValue::Int(whole),
            (None, Some(whole)) => CelValue::UInt(whole),
            (None, None) => number.as_f64().map_or(CelValue::Null, CelValue::Float),
        },
        Value::String(text) => CelValue::String(Arc::new(text.clone())),
        Value::Array(items) => CelValue::List(Arc::new(items.iter().map(to_cel).collect())),
        Value::Object(members) => {
            let map: HashMap<Key, CelValue> =
                members.iter().map(|(key, member)| (Key::String(Arc::new(key.clone())), to_cel(member))).collect();
            CelValue::Map(CelMap { map: Arc::new(map) })
        }
    }
}
