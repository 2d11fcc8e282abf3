//! Random templates under random histories, compared with a map from each field to its value.

use proptest::{prelude::*, sample};

use super::*;

const SLOTS: usize = 5;
const USERS: [&str; 3] = ["ann", "bob", "eve"];
const HELPERS: &str =
    r#"{{ define "inner" }}{{ randAlpha 16 }}{{ end }}{{ define "outer" }}{{ template "inner" }}{{ end }}"#;
const CALLS: [&str; 4] =
    ["randAlpha 16", r#"include "inner" $"#, r#"include "outer" $"#, r#"tpl "{{ randAlpha 16 }}" $"#];

#[derive(Clone, Copy, Debug, PartialEq)]
enum Place {
    Secret,
    SecretKeptByLookup,
    ConfigMap,
    LineOfSharedFile,
}

/// A use of a generated value, once or for each user.
#[derive(Clone, Debug)]
struct Slot {
    place: Place,
    transform: &'static str,
    per_user: bool,
}

#[derive(Clone, Debug)]
struct Version {
    file: &'static str,
    order: Vec<usize>,
    calls: Vec<&'static str>,
}

#[derive(Clone, Debug)]
enum Step {
    Restart,
    Toggle(usize),
    Users(Vec<&'static str>),
    Upgrade(Version),
    Delete(sample::Index),
    Rotate(sample::Index),
    Suspend,
}

fn slot() -> impl Strategy<Value = Slot> {
    let places = &[Place::Secret, Place::SecretKeptByLookup, Place::ConfigMap, Place::LineOfSharedFile];
    (sample::select(places), sample::select(&["", "", "| lower", "| sha1sum", "| b64enc"]), any::<bool>())
        .prop_map(|(place, transform, per_user)| Slot { place, transform, per_user })
}

fn version() -> impl Strategy<Value = Version> {
    let order = Just(Vec::from_iter(0..SLOTS)).prop_shuffle();
    (sample::select(&["a.yaml", "b.yaml"]), order, vec![sample::select(&CALLS); SLOTS])
        .prop_map(|(file, order, calls)| Version { file, order, calls })
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        1 => Just(Step::Restart),
        3 => (0..SLOTS).prop_map(Step::Toggle),
        2 => sample::subsequence(&USERS, 0..=3).prop_shuffle().prop_map(Step::Users),
        2 => version().prop_map(Step::Upgrade),
        1 => any::<sample::Index>().prop_map(Step::Delete),
        1 => any::<sample::Index>().prop_map(Step::Rotate),
        1 => Just(Step::Suspend),
    ]
}

fn template(slots: &[Slot], version: &Version) -> String {
    let (mut objects, mut file) = (HELPERS.to_owned(), "file: |\n  # shared".to_owned());
    for &index in &version.order {
        let Slot { place, transform, per_user } = slots[index];
        let value = format!("{{{{ {} {transform} }}}}", version.calls[index]);
        let body = match place {
            Place::Secret => secret("{{ $name }}", &format!("a: '{value}'")),
            Place::ConfigMap => secret("{{ $name }}", &format!("a: '{value}'"))
                .replace("Secret", "ConfigMap")
                .replace("stringData", "data"),
            Place::SecretKeptByLookup => {
                let kept = r#"a: '{{ with lookup "v1" "Secret" "ns" $name }}{{ .data.a | b64dec }}{{ else }}"#;
                secret("{{ $name }}", &[kept, &value, "{{ end }}'"].concat())
            }
            Place::LineOfSharedFile => format!("\n  {{{{ $name }}}}={value}"),
        };
        let begin = if per_user { "range .Values.users" } else { r#"with "one""# };
        let text = format!(
            r#"{{{{ if index .Values.on {index} }}}}{{{{ {begin} }}}}{{{{ $name := print "s{index}" . }}}}{body}{{{{ end }}}}{{{{ end }}}}"#
        );
        if place == Place::LineOfSharedFile { &mut file } else { &mut objects }.push_str(&text);
    }
    objects + &secret("shared", &file)
}

/// The value of each slot and user.
fn observe(release: &FakeRelease) -> BTreeMap<String, String> {
    let own = Fields::of(&release.live, "ns").0.into_iter().filter(|(field, _)| field.data_key() == Some("a"));
    let file = release.get("shared", "file");
    let lines = file.lines().filter_map(|line| line.split_once('=')).map(|(name, value)| (name.into(), value.into()));
    own.map(|(field, value)| (field.object.name, value)).chain(lines).collect()
}

proptest! {
    #[test]
    fn loop_items_without_a_name_keep_their_values_in_a_shared_file(
        sizes in prop::collection::vec(0..2_u8, 18),
        lists in prop::collection::vec(sample::subsequence(&USERS, 0..=3).prop_shuffle(), 1..6),
    ) {
        let line = "{{ range .Values.dbs }}{{ .database }} size={{ .size }} pass={{ randAlpha 16 }};{{ end }}";
        let mut release = FakeRelease::new(&secret("s", &format!("file: '{line}'")));
        let (mut expected, mut sizes) = (BTreeMap::new(), sizes.into_iter());
        for list in [USERS[..2].to_vec()].into_iter().chain(lists) {
            let dbs = Vec::from_iter(list.iter().map(|name| json!({"database": name, "size": sizes.next()})));
            release.deploy(&json!({"dbs": dbs}));
            for (name, entry) in list.into_iter().zip(release.get("s", "file").split(';')) {
                let password = entry.rsplit_once('=').unwrap().1.to_owned();
                prop_assert_eq!(&*expected.entry(name).or_insert_with(|| password.clone()), &password);
                prop_assert_eq!(expected.values().filter(|it| **it == password).count(), 1);
            }
        }
    }

    #[test]
    fn a_field_keeps_its_value_until_it_is_rotated_and_no_other_field_gets_it(
        slots in prop::collection::vec(slot(), SLOTS),
        first in version(),
        mut on in any::<[bool; SLOTS]>(),
        from_stream in any::<bool>(),
        steps in prop::collection::vec(step(), 1..10),
    ) {
        let mut release = FakeRelease::new("");
        release.publish(first.file, &template(&slots, &first));
        let mut users = USERS[..2].to_vec();
        if from_stream {
            release.deploy_from_stream(&json!({"on": on, "users": users}));
            release.state.lookup_mask = LookupMask::of_install(&release.state.deployed, "ns");
        }
        let mut expected = if from_stream { observe(&release) } else { BTreeMap::new() };
        let mut used: BTreeSet<String> = expected.values().map(|it| it.to_lowercase()).collect();
        let place = |name: &str| name[1..2].parse::<usize>().ok().map(|index| slots[index].place);
        for step in [Step::Restart].into_iter().chain(steps) {
            let names: Vec<_> = release.live.iter().map(|it| it["metadata"]["name"].as_str().unwrap().to_owned()).collect();
            match step {
                Step::Restart => {}
                Step::Toggle(index) => on[index] ^= true,
                Step::Users(new) => users = new,
                Step::Upgrade(version) => release.publish(version.file, &template(&slots, &version)),
                Step::Delete(index) => {
                    release.live.remove(index.index(names.len()));
                    if place(index.get::<String>(&names)) == Some(Place::SecretKeptByLookup) {
                        expected.remove(index.get(&names));
                    }
                }
                Step::Rotate(index) => {
                    let name = index.get(&names);
                    if place(name) == Some(Place::Secret) {
                        prop_assert!(release.state.values.rotate(name, None));
                        expected.remove(name);
                    }
                }
                Step::Suspend => {
                    release.live.clear();
                    release.state.suspended = std::mem::take(&mut release.state.deployed);
                }
            }
            release.deploy(&json!({"on": on, "users": users}));
            let observed = observe(&release);
            let enabled = slots.iter().zip(on).filter(|(_, on)| *on);
            prop_assert_eq!(observed.len(), enabled.map(|(slot, _)| if slot.per_user { users.len() } else { 1 }).sum::<usize>());
            for (name, value) in observed {
                match expected.insert(name.clone(), value.clone()) {
                    Some(before) => prop_assert_eq!(before, value, "{} changed", name),
                    None => prop_assert!(used.insert(value.to_lowercase()), "{name} got a value that was used before"),
                }
            }
        }
    }
}
