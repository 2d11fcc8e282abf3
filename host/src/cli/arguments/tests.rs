use clap::Parser as _;

use super::*;

fn rewritten(line: &str) -> Result<String, Report> {
    let words = from_helm_form(["barbless"].into_iter().chain(line.split(' ')).map(OsString::from).collect())?;
    Ok(words[1..].join(OsStr::new(" ")).into_string().unwrap())
}

#[test]
fn helms_forms_become_valid_commands() {
    for (typed, expected) in [
        ("-n shop --kube-context a --debug upgrade web ./c", "upgrade -n=shop --kube-context=a --debug -- web ./c"),
        ("upgrade web ./c --install=true --devel=false", "upgrade --install -- web ./c"),
        ("upgrade web ./c --install --install=false", "upgrade -- web ./c"),
        ("install web ./c -f a,b -fc --wait", "install -f=a -f=b -f=c --wait -- web ./c"),
        ("install web ./c --timeout 1m --timeout 2m", "install --timeout=1m --timeout=2m -- web ./c"),
        ("install shop/web ./c --qps 50 --dependency-update", "install --namespace=shop -- web ./c"),
        ("install web ./c --set a=-1 --set-string b= -f -", "install --set=a=-1 --set-string=b= -f=- -- web ./c"),
        ("delete shop/web -n shop", "delete -n=shop --namespace=shop -- web"),
        ("template web ./c --kube-context a --wait --timeout 1m", "template --name=web -- ./c"),
        ("plan shop/web ./c", "plan --name=web --namespace=shop -- ./c"),
        ("-n shop get values web --revision 2", "get values -n=shop --revision=2 -- web"),
        ("get values -o json", "get -o=json -- values"),
        ("--kube-as-user ada list -a", "list --as=ada"),
        ("-n shop debug queue list", "debug queue list -n=shop"),
        ("lint ./c -n shop --kube-context a", "lint -- ./c"),
        ("upgrade web ./c --force=false --server-side auto", "upgrade -- web ./c"),
        ("upgrade web ./c --cleanup-on-fail --atomic -v=5", "upgrade --atomic -- web ./c"),
        ("upgrade -iy web ./c", "upgrade -iy web ./c"),
    ] {
        assert_eq!(rewritten(typed).unwrap(), expected);
        let parsed = Cli::try_parse_from(["barbless"].into_iter().chain(expected.split(' ')));
        assert_eq!(parsed.err().map(|it| it.to_string()), None, "{typed}");
    }
}

#[test]
fn a_refusal_names_the_way_to_do_it_and_no_secret() {
    for (typed, hint) in [
        ("repo add a https://example.com --password hunter2", "`helm repo`"),
        ("-n shop dependency build", "`helm dependency`"),
        ("test no-such-folder", "`helm test no-such-folder`"),
        ("test web -n shop", "`helm test`"),
        ("get hooks web", "`helm get hooks`"),
        ("list --kube-token hunter2", "HELM_KUBETOKEN"),
        ("upgrade web ./c --force", "--force-conflicts"),
        ("upgrade web ./c --server-side=false", "server-side apply"),
        ("upgrade web ./c --cleanup-on-fail", "--rollback-on-failure"),
        ("uninstall a b", "once for each"),
        ("--attach=team.js", "--post-renderer-args=post-render"),
        ("install shop/web ./c -n other", "omit --namespace"),
    ] {
        let report = rewritten(typed).unwrap_err().to_string();
        assert!(report.contains(hint) && !report.contains("hunter2"), "{typed}: {report}");
    }
}

#[test]
fn what_is_not_known_is_left_for_clap() {
    for typed in ["install web ./c --wiat", "install web ./c -n", "nosuch", "--kubeconfig a dev", "install --help"] {
        assert_eq!(rewritten(typed).unwrap(), typed);
    }
}
