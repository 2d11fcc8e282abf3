use super::*;

fn load(latest: &str, files: &[(u32, &str)]) -> Result<Conversions, Vec<Problem>> {
    let source = files.iter().fold(PackageSource::new(), |all, (n, text)| all.with(&format!("{PREFIX}{n}.yaml"), text));
    Conversions::load(&source, &Document::parse("schema", &format!("x-config-version: {latest}")).unwrap())
}

#[test]
fn settings_are_converted_along_an_unbroken_chain() {
    let files = [
        (2, "version: 2\nconversions: [z]"),
        (9, "version: 9\nconversions: [a, b]"),
        (10, "version: 10\nconversions: [c]"),
    ];
    let conversions = load("10", &files).unwrap();
    let programs = |version| conversions.steps_from(version).unwrap().iter().map(|it| &*it.program).collect::<String>();
    assert_eq!([Some(8), Some(9), Some(10), None].map(programs), ["abc", "c", "", ""]);
    for unknown in [0, 1, 7, 11, u32::MAX] {
        assert!(conversions.steps_from(Some(unknown)).unwrap_err().message.contains("versions 8 to 10"));
    }
}

#[test]
fn conversions_that_do_not_fit_the_schema_are_refused() {
    let many = format!("version: 2\nconversions: [{}]", "a,".repeat(101));
    for (latest, text, reason) in [
        ("0", "", "BadValue"),
        ("two", "", "BadValue"),
        ("1", "version: 2\nconversions: []", "BadConversion"),
        ("2", "version: 3\nconversions: []", "BadValue"),
        ("2", "version: 2", "MissingKey"),
        ("2", &many, "BadConversion"),
    ] {
        assert_eq!(load(latest, &[(2, text)]).unwrap_err()[0].reason, reason, "{text}");
    }
}
