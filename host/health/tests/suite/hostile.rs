//! Scripts that attack the host or the next script. After each, a correct check must give its answer in the same engine.

use std::time::Duration;

use barbless_health::Libraries::{Closed, Open};
use barbless_health::{Engine as _, Health, Libraries, Limits, Luau, ScriptError, Verdict};
use serde_json::json;

use crate::scripts::PATIENT;

const CORRECT: &str = "assert(leak == nil and table.leak == nil and actionParams.leak == nil and obj.leak == nil)
    assert(not string or ('abc'):find('b') == math.floor(2.5))
    return {status = 'Healthy', message = table.concat(obj.list, require('os').time())}";

fn attack(luau: &Luau, source: &str, libraries: Libraries, limits: Limits) -> Result<Option<Health>, ScriptError> {
    let run = |source, limits| {
        let program = luau.compile(source, libraries).map_err(ScriptError::Failed)?;
        program.evaluate(&json!({"list": ["a", "b"]}), 7, limits).answer
    };
    let answer = run(source, limits);
    assert_eq!(run(CORRECT, PATIENT), Ok(Some(Health::new(Verdict::Healthy, "a7b"))), "after {source:.100}");
    answer
}

#[test]
fn endless_work_is_stopped_at_the_deadline() {
    let luau = Luau::default();
    let limits = Limits { deadline: Duration::from_millis(50), ..PATIENT };
    for source in [
        "while true do end",
        "repeat until false",
        "for i = 1, math.huge do goto continue ::continue:: end",
        "for _ in type, 1 do end",
        "while true do pcall(spin) end",
        "pcall(spin) return {status = 'Healthy'}",
        "xpcall(spin, spin)",
        "xpcall(error, spin)",
        "local function f(n) if n > 0 then pcall(f, n - 1) pcall(f, n - 1) end end f(100)",
        "coroutine.wrap(spin)()",
        "while true do coroutine.resume(coroutine.create(spin)) end",
        "return setmetatable({}, {__index = spin}).a",
        "return setmetatable({}, {__concat = spin}) .. 'a'",
        "for _ in setmetatable({}, {__iter = spin}) do end",
        "error(setmetatable({}, {__tostring = spin}))",
        "table.sort({1, 2}, spin)",
        "local s, t = ('a'):rep(2e6), {} local a, b = s .. 1, s .. 2
         for i = 1, 2e4 do t[i] = i % 2 == 0 and a or b end table.sort(t)",
        "string.find(('a'):rep(1e4), '.-.-.-.-b')",
        "string.match(('a'):rep(60), ('a?'):rep(60) .. ('a'):rep(60) .. 'b')",
        "for _ in ('('):rep(1e6):gmatch('%b()') do end",
        "string.gsub(('a'):rep(1e6), 'a*b', '')",
        "string.gsub('a', '.', spin)",
        "while true do pcall(string.rep, 'a', 1e9) end",
    ] {
        let source = format!("local function spin() while true do end end {source}");
        assert_eq!(attack(&luau, &source, Open, limits), Err(ScriptError::Deadline), "{source}");
    }
}

#[test]
fn growth_is_stopped_at_the_memory_limit() {
    let luau = Luau::default();
    let limits = Limits { memory_bytes: 1 << 20, ..PATIENT };
    for source in [
        "string.rep('a', 2 ^ 30)",
        "local s = 'a' while true do s = s .. s end",
        "local t = {} while true do t[#t + 1] = 1 end",
        "local t while true do t = {t} end",
        "local f while true do local g = f f = function() return g end end",
        "for i = 1, math.huge do _G['a' .. i] = i end",
        "local s = ('a'):rep(1e4) s:gsub('.', s)",
        "local s, t = ('a'):rep(1e5), {} for i = 1, 1e4 do t[i] = s end table.concat(t)",
        "local s = 'a' while true do s = ('%s%q'):format(s, s) end",
        "local t = {} while true do t[#t + 1] = coroutine.create(print) end",
        "local t = {} while true do t = {t, os.time()} end",
        "os.date(('%c'):rep(1e5))",
        &format!("local a = 'aaaaaaaa' {} return a", "local a = a .. a ".repeat(60)),
    ] {
        assert_eq!(attack(&luau, source, Open, limits), Err(ScriptError::Memory), "{source}");
    }
}

#[test]
fn recursion_and_oversized_work_are_errors() {
    let luau = Luau::default();
    let nested = |open: &str, close: &str| format!("return {}1{}", open.repeat(2500), close.repeat(2500));
    for (source, expected) in [
        ("local function f() return 1 + f() end f()", "stack overflow"),
        ("return setmetatable({}, {__index = function(t) return t.a end}).a", "stack overflow"),
        ("local function f() string.gsub('a', '.', f) end f()", "stack overflow"),
        ("local function f() table.sort({1, 2}, f) end f()", "stack overflow"),
        ("local function f() coroutine.wrap(f)() end f()", "stack overflow"),
        ("error(setmetatable({}, {__tostring = tostring}))", "stack overflow"),
        ("string.find(('a'):rep(1e3), ('a?'):rep(1e3))", "too complex"),
        ("string.find(('a'):rep(4e6), ('a'):rep(2e6) .. 'b', 1, true)", "pattern too long"),
        ("local s = ('a'):rep(1e6) s:match('[' .. ('b'):rep(1e6) .. 'a]*')", "pattern too long"),
        ("unpack({}, 1, 1e9)", "too many results"),
        ("return ('a'):rep(1e5):byte(1, -1)", "not number"),
        ("local t = {} for i = 1, 1e4 do t = {t} end return t", "cannot encode more than"),
        ("local t = {} for i = 1, 30 do t = {t, t, t} end return t", "cannot encode more than"),
        ("coroutine.yield({status = 'Healthy'})", "attempt to yield"),
        (&nested("(", ")"), "recursion depth"),
        (&nested("{", "}"), "recursion depth"),
        (&nested("function() return ", " end"), "recursion depth"),
        (&nested("a..", ""), "recursion depth"),
        (&nested("a+", ""), "recursion depth"),
        (&format!("return obj{}", ".a".repeat(30_000)), "recursion depth"),
        (&"(".repeat(100_000), "longer than"),
        ("\u{1b}LuaQ\u{1}\u{4}", "line 1"),
        ("\u{6}\u{3}\u{1}\u{1}", "line 1"),
        ("return `{obj}`", "unexpected character"),
    ] {
        let answer = attack(&luau, source, Open, PATIENT);
        assert!(matches!(&answer, Err(ScriptError::Failed(why)) if why.contains(expected)), "{source:.80}: {answer:?}");
    }
}

#[test]
fn nothing_leads_out_of_the_interpreter() {
    let luau = Luau::default();
    let absent = "io debug package dofile loadfile load loadstring getfenv setfenv collectgarbage gcinfo newproxy buffer \
                  vector os.execute os.exit os.getenv os.remove os.clock string.dump string.pack ('').split math.random \
                  math.randomseed table.move table.create table.foreach getmetatable(_G) getmetatable('') \
                  pcall(require,'io') pcall(require,'./Cargo') pcall(require,'_G')";
    for name in absent.split_whitespace() {
        assert_eq!(attack(&luau, &format!("assert(not {name})"), Open, PATIENT), Ok(None), "{name}");
    }
}

#[test]
fn no_change_of_a_library_metatable_or_global_reaches_the_next_check() {
    let vandal = "
        assert(leak == nil)
        local function refused(...) assert(not pcall(...)) end
        for _, library in pairs({table, require('os'), require('table'), string, math, coroutine, os}) do
          for name, member in pairs(library) do
            assert(type(member) ~= 'table')
            refused(function() library[name] = nil end)
            refused(rawset, library, name, 1)
          end
          refused(function() library.leak = 1 end)
          refused(setmetatable, library, {})
          refused(table.insert, library, 1)
        end
        for _, value in pairs({_G, '', 1, true, print, pairs, table, coroutine and coroutine.running()}) do
          refused(function() getmetatable(value).__index = {} end)
          refused(setmetatable, value, {})
        end
        leak, obj.leak, actionParams.leak, obj.list[1] = 1, 1, 1, 'z'
        rawset(_G, 'require', 1)
        _G.table, string, math, assert, pairs = 1, 1, 1, 1, 1";
    let luau = Luau::default();
    for libraries in [Closed, Open] {
        assert_eq!(attack(&luau, vandal, libraries, PATIENT), Ok(None));
        // Luau caches closures without upvalues in the function that is cloned.
        let counter = "local function f() n = (n or 0) + 1 return n end assert(f() == 1)";
        let program = luau.compile(counter, libraries).unwrap();
        for _ in 0..3 {
            assert_eq!(program.evaluate(&json!({}), 0, PATIENT).answer, Ok(None));
        }
    }
}

#[test]
fn a_state_keeps_neither_objects_nor_what_scripts_made() {
    let luau = Luau::default();
    let program = luau.compile("kept = obj.text:rep(20) function f() return kept end", Open).unwrap();
    let run = |text: String| assert_eq!(program.evaluate(&json!({"text": text}), 0, PATIENT).answer, Ok(None));
    run(String::new());
    let before = luau.memory_bytes();
    (0..10).for_each(|round| run(round.to_string().repeat(200_000)));
    assert!(luau.memory_bytes() < before + 100_000, "{before} -> {}", luau.memory_bytes());
}

#[test]
fn a_script_that_goes_on_with_its_memory_full_harms_nobody() {
    let luau = Luau::default();
    for ending in ["os.time() return {}", "error({})", "error('a')", "return t", "xpcall(fill, fill)", "while 1 do end"]
    {
        let source = format!("local t local function fill() while 1 do t = {{t}} end end pcall(fill) {ending}");
        for memory_bytes in [0, 20_000, 100_000] {
            let answer = attack(&luau, &source, Open, Limits { deadline: Duration::from_millis(50), memory_bytes });
            assert!(!matches!(answer, Ok(Some(_))), "{source}: {answer:?}");
        }
    }
}
