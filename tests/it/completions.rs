//! `barbless completions`

use crate::support::isolated_command;

#[test]
fn bash_completes_commands_and_their_flags() {
    let complete = |words: &str| {
        let script = format!(
            "source <(\"$0\" completions bash); COMP_WORDS=(barbless {words}); COMP_CWORD=$((${{#COMP_WORDS[@]}} - 1)); \
             _barbless barbless \"${{COMP_WORDS[-1]}}\" \"${{COMP_WORDS[-2]}}\"; echo \"${{COMPREPLY[*]}}\""
        );
        let output = isolated_command("bash").args(["-c", &script, env!("CARGO_BIN_EXE_barbless")]).output().unwrap();
        String::from_utf8(output.stdout).unwrap()
    };
    assert_eq!(complete("perm"), "permissions\n");
    assert_eq!(complete("package pull --unp"), "--unpack\n");
}
