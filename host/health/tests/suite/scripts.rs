//! The contract of a Lua script: what it is given, what it may return, and which `goto` it may use.

use std::time::Duration;

use barbless_health::Libraries::{Closed, Open};
use barbless_health::{Checks, Engine as _, Evaluation, Health, Libraries, Limits, Luau, Verdict};
use serde_json::{Value, json};

use crate::corpus;

/// A deadline that no busy machine reaches.
pub(crate) const PATIENT: Limits = Limits { deadline: Duration::from_secs(60), memory_bytes: 16 << 20 };

fn evaluate(source: &str, libraries: Libraries, object: &Value) -> Evaluation {
    let program = Luau::default().compile(source, libraries).unwrap_or_else(|why| panic!("{source}: {why}"));
    program.evaluate(object, 1_700_000_000, PATIENT)
}

fn shown(source: &str) -> String {
    let health = evaluate(source, Open, &json!({})).into_health();
    health.map_or_else(|| "empty".to_owned(), |health| format!("{}: {}", health.status, health.message))
}

/// The value of an expression, or its error.
fn value(expression: &str, libraries: Libraries, object: &Value) -> String {
    let source = format!("return {{status = 'Healthy', message = tostring({expression})}}");
    evaluate(&source, libraries, object).into_health().unwrap().message
}

#[test]
fn every_case_of_the_corpus_passes() {
    let (configuration, cases) = corpus::read(corpus::OWN.as_ref());
    let luau = Luau::default();
    let checks = Checks::compile(configuration, |_| &luau).unwrap();
    assert_eq!(cases.len(), 13);
    for (object, expected) in cases {
        assert_eq!(checks.assess(&object, 0, PATIENT), expected, "{object}");
    }
}

#[test]
fn what_is_returned_is_read_as_argo_cd_reads_it() {
    let invalid = "Unknown: Lua returned an invalid health status";
    for (source, expected) in [
        ("local a", "empty"),
        ("return nil", "empty"),
        ("return {}", "empty"),
        ("return {'Healthy'}", "empty"),
        ("return {status = 1}", "empty"),
        ("return {status = 'Healthy', message = {}}", "empty"),
        ("return {status = 'Healthy'}, nil", "empty"),
        ("return setmetatable({}, {__index = {status = 'Healthy'}})", "empty"),
        ("return {status = 'healthy'}", invalid),
        ("return {status = ''}", invalid),
        ("return {message = 'a'}", invalid),
        ("return {status = 'Missing'}", "Missing: "),
        ("return {Status = 'Degraded', MESSAGE = 'a', other = {1, true}}", "Degraded: a"),
        ("return {status = 'Healthy', Status = 'Degraded'}", "Healthy: "),
        ("return {status = 'Healthy', message = '\\255'}", "Healthy: \u{fffd}"),
        ("return 'x', {status = 'Suspended'}", "Suspended: "),
        ("return {status = 'Healthy'}, 'x'", "Unknown: expect table output from Lua script, not string"),
        ("return 1", "Unknown: expect table output from Lua script, not number"),
        ("return {1, status = 'Healthy'}", "Unknown: cannot encode mixed or invalid key types"),
        ("return {status = 'Healthy', a = {[2] = 1}}", "Unknown: cannot encode sparse array"),
        ("return {status = 'Healthy', a = {pairs}}", "Unknown: cannot encode function to JSON"),
        ("t = {} t.t = t return t", "Unknown: cannot encode recursively nested tables to JSON"),
        ("\nreturn obj.status.phase", "Unknown: <string>:2: attempt to index nil with 'phase'"),
        ("\n\nrequire('io')", "Unknown: <string>:3: module io not found"),
    ] {
        assert_eq!(shown(source), expected, "{source}");
    }
}

#[test]
fn a_script_sees_the_whole_object_however_it_gets_there() {
    let object = json!({"list": [1, null, 2.5], "none": null, "a": {"b": {"c": {"d": {"e": 7}}}, "text": "t"}});
    for (expression, expected) in [
        ("#obj.list .. obj.list[2]", "22.5"),
        ("obj.none", "nil"),
        ("obj.a.b.c.d.e", "7"),
        ("obj --[=[ ]] ]=] . a -- '\n . text .. obj.a.text:upper()", "tT"),
        ("'\\'--' .. [[\"]] .. obj.a.text", "'--\"t"),
        ("obj['a'].text", "t"),
        ("obj.a.b.c and obj.a['text']", "t"),
        ("obj.a['text'] .. obj.a.b.c.d.e", "t7"),
        ("_G['ob' .. 'j'].a.text", "t"),
        ("(function(it) return it.a.text end)(obj)", "t"),
        ("(function(obj) return obj.text end)(obj.a)", "t"),
        ("next(actionParams)", "nil"),
    ] {
        assert_eq!(value(expression, Open, &object), expected, "{expression}");
    }
    let deep = (0..200).fold(json!(1), |inner, _| Value::Array(vec![inner]));
    assert!(value("obj", Open, &deep).contains("nested more than"));
}

#[test]
fn closed_libraries_are_base_table_and_the_time() {
    let closed = |expression| value(expression, Closed, &json!({}));
    assert_eq!(closed("string or math or coroutine or os"), "nil");
    assert_eq!(closed("table.concat({1, 2}, require('os').time())"), "117000000002");
    for expression in ["('a'):upper()", "string.len('a')", "math.floor(1.5)"] {
        assert!(closed(expression).ends_with("(useOpenLibs is off)"), "{}", closed(expression));
    }
    assert!(closed("require('string')").ends_with("not found"));
}

#[test]
fn the_time_is_that_of_the_caller_and_reading_it_is_noticed() {
    for (expression, expected) in [
        ("os.time({year = 2024, month = 2, day = 29})", "1709208000"),
        ("os.time({year = '2023', month = 15, day = 0, hour = '012'})", "1709208000"),
        ("os.time({}) < 0", "true"),
        ("os.date('!%FT%H:%M:%SZ')", "2023-11-14T22:13:20Z"),
        ("os.date('*t', 0).year", "1970"),
    ] {
        assert_eq!(value(expression, Open, &json!({})), expected, "{expression}");
    }
    let program = Luau::default().compile("os.time(obj.date)", Open).unwrap();
    assert!(program.evaluate(&json!({}), 0, PATIENT).is_transient());
    assert!(!program.evaluate(&json!({"date": {}}), 0, PATIENT).is_transient());
}

#[test]
fn formatting_and_numbers_are_those_of_gopher_lua() {
    for (expression, expected) in [
        ("('%s %v %%v %02d %s'):format(nil, true, 3, nil)", "nil true %v 03 nil"),
        ("tonumber('123e45') or tonumber('nan') or tonumber(nil)", "nil"),
        ("tonumber('1.5e2') + tonumber('0x10') + tonumber('e', 16) + tonumber(' 20 ')", "200"),
    ] {
        assert_eq!(value(expression, Open, &json!({})), expected, "{expression}");
    }
}

#[test]
fn goto_continue_skips_the_rest_of_the_loop_body() {
    for (body, expected) in [
        ("for i = 1, 3 do SKIP s = s .. i ::continue:: end", "13"),
        ("while i < 3 do i = i + 1 SKIP s = s .. i; :: continue :: ; end", "13"),
        ("repeat i = i + 1 SKIP s = s .. i ::continue:: until i == 3", "13"),
        ("for i = 1, 3 do if i < 3 then SKIP s = s .. i ::continue:: else s = s .. 'x' end end", "1x"),
        ("for i = 1, 3 do SKIP for i = 1, 3 do SKIP s = s .. i ::continue:: end ::continue:: end", "1313"),
        ("for i = 1, (function() do return 3 end end)() do goto continue s = i ::continue:: end", ""),
        ("s = 'goto continue' .. [[ ::a::]] -- goto b\n", "goto continue ::a::"),
    ] {
        let body = body.replace("SKIP", "if i == 2 then goto continue end");
        let source = format!("s, i = '', 0 {body} return {{status = 'Healthy', message = s}}");
        assert_eq!(shown(&source), format!("Healthy: {expected}"), "{body}");
    }
}

#[test]
fn every_other_goto_is_refused_with_its_line() {
    for source in [
        "for i = 1, 3 do goto done end ::done::",
        "goto continue ::continue::",
        "for i = 1, 3 do goto continue end",
        "for i = 1, 3 do ::continue:: goto continue end",
        "for i = 1, 3 do goto continue ::continue:: f() end",
        "for i = 1, 3 do if a then goto continue ::continue:: end f() end",
        "for i = 1, 3 do if a then goto continue ::continue:: else g() end f() end",
        "for i = 1, 3 do if a then goto continue else ::continue:: end end",
        "for i = 1, 3 do for j = 1, 3 do goto continue end ::continue:: end",
        "for i = 1, 3 do f(function() goto continue end) ::continue:: end",
    ] {
        let why = Luau::default().compile(&format!("--[[\n]]{source}"), Open).err().unwrap_or_default();
        assert!(why.starts_with("line 2: goto is supported only"), "{source}: {why}");
    }
}

#[test]
fn the_message_is_cut_between_characters() {
    let source = "return {status = 'Degraded', message = ('é'):rep(1e6)}";
    let expected = Health::new(Verdict::Degraded, "é".repeat(2046) + "…");
    assert_eq!(evaluate(source, Open, &json!({})).into_health(), Some(expected));
}
