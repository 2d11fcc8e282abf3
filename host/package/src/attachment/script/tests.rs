use serde_json::json;

use super::{permissions, relative_imports};
use crate::grant::Permission;

const IMPORT: &str = "import { hook, requestPermissions } from 'barbless';\n";

fn watch(kind: &str) -> Permission {
    serde_json::from_value(json!({"apiGroups": [""], "kinds": [kind], "verbs": ["watch"]})).unwrap()
}

#[test]
fn imports_are_relative_to_their_file() {
    let text =
        "import a from './a.js';\n// import './old.js';\nexport * from\n\"../../b\"; import('./c.json'); import 'zod';";
    let first = Vec::from_iter(relative_imports("lib/main.js", text).map(|it| it[0].clone()));
    assert_eq!(first, ["lib/a.js", "../b.ts", "lib/c.json"]);
}

#[test]
fn a_request_is_a_literal() {
    let read = |call: &str| permissions::read("a.js", &format!("{IMPORT}{call}"));
    let call = "  requestPermissions([ // why (not)\n{apiGroups:[''], /* ) */ \"kinds\": ['Pod',], verbs: ['watch'], cluster: false},\n],);";
    assert_eq!(read(call), Ok(vec![watch("Pod")]));
    assert_eq!(read("// requestPermissions([1]);"), Ok(vec![]));
    assert_eq!(permissions::read("a.js", "function requestPermissions() {}\nrequestPermissions();"), Ok(vec![]));
    for (call, part) in [
        ("requestPermissions(all);", "a.js:2: requestPermissions: the argument must be a literal"),
        ("requestPermissions([{ kinds: [kind] }]);", "must be a literal"),
        ("requestPermissions([...all]);", "must be a literal"),
        ("requestPermissions([{ resources: [] }]);", "resources"),
        ("requestPermissions([]);\nrequestPermissions([]);", "a.js:3: requestPermissions: a script can have only one"),
    ] {
        assert!(read(call).unwrap_err().message.contains(part), "{call}: {:?}", read(call));
    }
}

#[test]
fn permissions_are_added_and_the_rest_of_the_script_stays() {
    for start in [IMPORT, "import { hook } from \"barbless\";\r\n", "#!/bin/node\n"] {
        let once = permissions::add(&format!("{start}hook();"), &[watch("Pod")]).unwrap();
        let twice = permissions::add(&once, &[watch("Secret")]).unwrap();
        assert_eq!(permissions::read("", &twice), Ok(vec![watch("Secret"), watch("Pod")]));
        assert!(twice.starts_with(start) && twice.ends_with("\nhook();"), "{twice}");
        assert_eq!(twice.matches("requestPermissions").count(), 2, "{twice}");
    }
}
