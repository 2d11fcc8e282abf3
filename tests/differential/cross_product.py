"""Every built-in list and map as an argument of every template function, and in every action that takes a value."""

import pathlib
import re

FUNCTIONS = pathlib.Path(__file__).resolve().parents[2] / "host/template/src/funcs"

FILES = {
    "Chart.yaml": """\
apiVersion: v2
name: full
version: 1.2.3
keywords: [b, a, b]
sources: [https://example.com/a]
annotations: {b: "2", a: "1"}
maintainers: [{name: b, email: b@example.com}, {name: a}]
dependencies:
  - {name: bare, version: 1.0.0, tags: [b, a]}
  - {name: other, version: 1.0.0}
""",
    "values.yaml": "a: {b: [1, x]}\n",
    "a": "one\ntwo\n",
    "conf/b.txt": "B",
    "charts/bare/Chart.yaml": "apiVersion: v2\nname: bare\nversion: 1.0.0\n",
    "charts/other/Chart.yaml": "apiVersion: v2\nname: other\nversion: 1.0.0\n",
    "charts/other/values.yaml": "a: {b: 1}\n",
    # One chart serves all expressions, so that Helm loads it once. Go prints `.Capabilities` as an address.
    "templates/a.txt": '{{ define "size" }}{{ len . }}{{ end }}'
    '{{ range .Subcharts }}{{ $_ := unset . "Capabilities" }}{{ end }}{{ tpl .Values.text . }}',
}

BARE = ".Subcharts.bare"
OPERANDS = [
    ".Capabilities.APIVersions", "slice .Capabilities.APIVersions 0 1",
    ".Chart", ".Chart.Keywords", ".Chart.Annotations", ".Chart.Maintainers", ".Chart.Dependencies",
    "first .Chart.Maintainers", "first .Chart.Dependencies", "(first .Chart.Dependencies).Tags",
    "(last .Chart.Dependencies).Tags", "(first .Chart.Dependencies).ImportValues",
    f"{BARE}.Chart", f"{BARE}.Chart.Keywords", f"{BARE}.Chart.Annotations", f"{BARE}.Chart.Maintainers",
    f"{BARE}.Chart.Dependencies", f"{BARE}.Files", f"{BARE}.Subcharts", ".Subcharts.other.Values",
    ".Files", '.Files.Glob "conf/*"', '.Files.Lines "a"', '.Files.Lines "absent"', '.Files.GetBytes "a"', '.Files.GetBytes "absent"',
    ".Release", ".Template", ".Subcharts", ".Values.a", ".Values.a.b", '.Values.Table "a"',
    'splitList "," "b,a,b"', 'split "," "b,a"', "until 3", "until 0", 'keys (dict "a" 1)', "keys dict", "values dict",
    'chunk 2 (list 1 2 3)', 'toStrings (list 2 1)', 'regexFindAll "z" "a" -1', "rest list", 'slice (splitList "," "b,a") 1',
    'fromYaml "null"', 'fromJsonArray "null"', 'fromYamlArray ""', 'pluck "z" dict', 'lookup "v1" "Secret" "a" "a"',
]

# The other arguments, by the letter of their type in the function table.
ARGUMENTS = {"s": '"a"', "i": "1", "I": "1", "f": "1.5", "b": "true", "m": '(dict "a" "z")', "l": '(list "a")', "a": '"a"'}
# Where those arguments would make every call fail, or where a second call shows more. X is the operand.
CALLS = [
    "index X 0", 'index X "absent"', "slice X 0 1", "slice X 1", "concat X X", 'concat (list "z") X', "deepEqual X X",
    "deepEqual X (deepCopy X)", "deepEqual X list", "deepEqual X dict", "eq X nil", "has (first X) X", "without X (first X)",
    'dig "a" "none" X', 'dig "a" "none" (merge (deepCopy X) dict)', 'merge (dict "a" dict) (dict "a" X)', 'mergeOverwrite (dict "a" (dict "z" 1)) (dict "a" X)',
    'merge (dict "a" X) (dict "a" (dict "z" 1))', 'include "size" X', 'tpl "{{ len . }}" X', 'toToml (dict "a" X)',
    'toYaml (dict "a" X)', 'toYamlPretty (dict "a" X)', 'toPrettyJson (dict "a" X)', "typeOf (first X)", 'typeOf (index X "a")',
    *(f'printf "{verb}" X' for verb in ("%v", "%s", "%q", "%d", "%T")),
]
ACTIONS = [
    "{{ X }}", "{{ if X }}yes{{ else }}no{{ end }}", "{{ X.absent | toJson }}",
    "{{ range $key, $item := X }}{{ $key }}={{ typeOf $item }} {{ else }}none{{ end }}",
]
# These return Go's random map order.
SORTED = {"keys", "values"}
# These return the time or a new key.
UNSTABLE = re.compile("ago|date|dateInZone|date_in_zone|htmlDate.*|gen.*Cert.*")
# The Helm 4.2 of this test lacks these. They are from Helm 4.3 and Deckhouse, and host/template/src/funcs/tests.rs covers them.
NOT_IN_HELM = re.compile(r"duration(\w*[sS]econds|Minutes|Hours|Days|Weeks|RoundTo|TruncateTo)|mustToDuration|\w+_debug")


def signatures() -> dict[str, str]:
    """The function table of the renderer, so that a new function is compared too."""
    entry = re.compile(r'^    \(\s*"(\w+)",\s+"([*a-zI]*)",', re.MULTILINE)
    found = dict(pair for path in sorted(FUNCTIONS.rglob("*.rs")) if "test" not in path.name for pair in entry.findall(path.read_text()))
    assert len(found) > 200, f"only {len(found)} functions were found in {FUNCTIONS}"
    return found


def calls() -> list[str]:
    """Each parameter that can take a list or a map. Of those that cannot, one of each type stands for the rest."""
    found = ["upper X", "until X", "ternary 1 2 X", *CALLS]
    for name, signature in signatures().items():
        letters = signature.replace("*", "")
        for at, letter in enumerate(letters):
            if letter in "aml" and not UNSTABLE.fullmatch(name) and not NOT_IN_HELM.fullmatch(name):
                arguments = [ARGUMENTS.get(other, "now") for other in letters]
                arguments[at] = "X"
                found.append(" ".join([name, *arguments]) + (" | toStrings | sortAlpha" if name in SORTED else ""))
    return found


def expressions() -> dict[str, str]:
    """Template texts by name."""
    texts = {}
    for operand in OPERANDS:
        for call in calls():
            expression = re.sub(r"\bX\b", lambda _: f"({operand})", call)
            texts[expression] = f"{{{{ $result := {expression} }}}}{{{{ typeOf $result }}}} {{{{ toJson $result }}}}"
        for action in ACTIONS:
            text = re.sub(r"\bX\b", lambda _: f"({operand})", action)
            texts[text] = text
    return texts


def agree(expression: str, helm: dict, ours: dict) -> bool:
    """Errors need not have the same words. The other exceptions are in docs/reference/differences-from-helm.md."""
    is_table = ".other.Values" in expression or ".Values.Table" in expression
    if "error" in helm:
        is_lenient = expression.startswith('merge (dict "a" (') or (is_table and expression.startswith("dig "))
        return is_lenient or "error" in ours
    if "error" in ours:
        return False
    theirs, own = (answer["files"]["full/templates/a.txt"] for answer in (helm, ours))
    if is_table or re.match(r"(set|unset|\w*[mM]erge\w*) \(.Template", expression):
        theirs, own = (text.replace("common.Values", "map[string]interface {}") for text in (theirs, own))
    if "GetBytes" in expression:
        theirs = re.sub(r"(?<!\])uint8", "int", theirs)
    elif ".Files" in expression:
        theirs = re.sub(r"^(\[\]uint8 )?null$", r'\1""', theirs) if own.endswith('""') else theirs
    return theirs == own
