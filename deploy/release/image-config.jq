# Turns the last stage of the Dockerfile into the `config` of an OCI image, with the labels of $labels added.
# It fails on what it does not understand, so the two images cannot differ unnoticed.

def unsupported: error("the last stage of the Dockerfile has an unsupported instruction: \(.name) \(.text)");
def words: [splits(" +")];
def set: map({(.): {}}) | add;
def pair: "([^ =]+)=(?:\"([^\"]*)\"|([^ \"]*))";
def pairs: if .text | test("^(\(pair) *)+$") then [.text | scan(pair) | {key: .[0], value: (.[1] // .[2])}] else unsupported end;

[gsub("\\\\\n"; "") | split("\n")[] | select(test("^\\s*(#|$)") | not) | capture("^\\s*(?<name>\\S+)\\s*(?<text>.*)")]
| .[map(.name == "FROM") | indices(true)[-1]:]
| reduce .[] as $step (
    # A container engine adds this variable.
    {Env: ["PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"]};
    if $step.text | test("[$'\\\\]") then $step | unsupported
    elif $step == {name: "FROM", text: "scratch"} or $step == {name: "COPY", text: "--from=build /out /"} then .
    elif $step.name == "USER" then .User = $step.text
    elif $step.name == "LABEL" then .Labels += ($step | pairs | from_entries)
    elif $step.name == "ENV" then .Env += ($step | pairs | map("\(.key)=\(.value)"))
    elif $step.name == "EXPOSE" then .ExposedPorts += ($step.text | words | map(if test("/") then . else . + "/tcp" end) | set)
    elif $step.name == "VOLUME" and ($step.text | startswith("/")) then .Volumes += ($step.text | words | set)
    elif $step.name == "ENTRYPOINT" and ($step.text | startswith("[")) then .Entrypoint = ($step.text | fromjson)
    else $step | unsupported
    end)
| .Labels += $labels
