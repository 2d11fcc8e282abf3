//! The top-level modules of the engine, the operator and the command line import each other in one direction only. So do
//! the parts of the reconciler.

use std::collections::{BTreeMap, BTreeSet};

use super::{code, is_test, members, none, read, sources};

type Graph = BTreeMap<String, BTreeSet<String>>;

/// The modules directly below `root` that a file names through that path or `super::`. `depth` is 1 for such a module's own
/// file.
fn imports(text: &str, root: &str, depth: usize) -> BTreeSet<String> {
    let dense: String = code(text).iter().flat_map(|(_, line)| line.split_whitespace()).collect();
    let mut found = BTreeSet::new();
    let parent = "super::".repeat(depth);
    for (at, prefix) in dense.match_indices(root).chain(dense.match_indices(&parent)) {
        let rest = &dense[at + prefix.len()..];
        let name = |from: usize| rest[from..].chars().take_while(|c| c.is_alphanumeric() || *c == '_').collect();
        if !rest.starts_with('{') {
            found.insert(name(0));
            continue;
        }
        let mut open = 0;
        for (index, c) in rest.char_indices() {
            open += i32::from(c == '{') - i32::from(c == '}');
            match (open, c) {
                (0, _) => break,
                (1, '{' | ',') => found.insert(name(index + 1)),
                _ => false,
            };
        }
    }
    found
}

/// The edges that lie on a cycle.
fn cyclic_edges(graph: &Graph) -> Vec<String> {
    let reaches = |from: &String, goal: &String| {
        let (mut seen, mut open) = (BTreeSet::new(), vec![from]);
        while let Some(module) = open.pop() {
            open.extend(graph.get(module).into_iter().flatten().filter(|next| seen.insert(*next)));
        }
        seen.contains(goal)
    };
    let edges = graph.iter().flat_map(|(from, all)| all.iter().map(move |to| (from, to)));
    edges.filter(|(from, to)| from != to && reaches(to, from)).map(|(from, to)| format!("{from} -> {to}")).collect()
}

/// The imports between the modules directly below a folder of a crate, whose path in Rust is `root`.
fn graph_of(name: &str, folder: &str, root: &str) -> Graph {
    let members = members();
    let member = members.iter().find(|member| member.name == name).unwrap();
    let mut graph = Graph::new();
    for file in sources(&members, member).iter().filter(|file| !is_test(member, file)) {
        let Ok(path) = file.strip_prefix(member.folder().join(folder)) else { continue };
        let module = path.iter().next().unwrap().to_str().unwrap().trim_end_matches(".rs");
        graph.entry(module.to_owned()).or_default().extend(imports(&read(file), root, path.iter().count()));
    }
    let edges = graph.values().flatten().filter(|to| graph.contains_key(*to)).count();
    assert!(edges > 10, "{name}: the scan found only {edges} imports");
    graph
}

#[test]
fn top_level_modules_form_no_cycle() {
    for name in ["barbless", "barbless-engine", "barbless-operator"] {
        none(&cyclic_edges(&graph_of(name, "src", "crate::")), &format!("import cycles in {name}"));
    }
}

#[test]
fn the_parts_of_the_reconciler_form_no_cycle() {
    let graph = graph_of("barbless-engine", "src/reconciler", "crate::reconciler::");
    none(&cyclic_edges(&graph), "import cycles in the reconciler");
    let edges = graph.iter().flat_map(|(from, all)| all.iter().map(move |to| (from, to)));
    let hidden = edges.filter(|(_, to)| !to.is_empty() && !graph.contains_key(*to));
    let hidden: Vec<_> = hidden.map(|(from, to)| format!("{from} -> {to}")).collect();
    none(&hidden, "imports through a re-export, which would hide a cycle");
}

#[test]
fn a_cycle_is_found_through_every_form_of_import() {
    let graph = Graph::from([
        ("a".to_owned(), imports("use crate::{x::{c, y}, b::B};\n// crate::c\nuse super::c;", "crate::", 2)),
        ("b".to_owned(), imports("fn f() { crate::c::g() }", "crate::", 1)),
        ("c".to_owned(), imports("use super::super::a;\nuse crate::d;", "crate::", 2)),
        ("d".to_owned(), imports("#[cfg(test)]\nmod tests { use crate::a; }", "crate::", 1)),
    ]);
    assert_eq!(cyclic_edges(&graph), ["a -> b", "b -> c", "c -> a"]);
}
