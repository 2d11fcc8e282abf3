# Turns the output of `cargo tree --prefix depth --format '|{p}|{l}|{r}|'` into a CycloneDX document. The first tree is the
# program, and any further trees become its dependencies. $locks is the text of the lock files.
# $npm has the package-lock.json of each project whose libraries are embedded. $system and $bundled are the output of
# `system_libraries` and `bundled_code` in inventory.sh.
# https://cyclonedx.org/docs/1.5/json/

def id: "\(.name)@\(.version)";

($locks | split("[[package]]") | map(
    capture("name = \"(?<name>.+)\"\nversion = \"(?<version>.+)\"\nsource = .+\nchecksum = \"(?<checksum>.+)\"")
    | {(id): .checksum}) | add) as $checksums

| def component:
    {type: "library", "bom-ref": id, name, version}
    # Old crates write "/" for "OR".
    + if .license == "" then {} else {licenses: [{expression: (.license | gsub(" */ *"; " OR "))}]} end
    + if .repository == "" then {} else {externalReferences: [{type: "vcs", url: .repository}]} end
    # A package URL refers to crates.io, so the crates of this repository have none.
    + if $checksums[id] == null then {}
      else {purl: "pkg:cargo/\(.name)@\(.version | @uri)", hashes: [{alg: "SHA-256", content: $checksums[id]}]}
      end;

def npm_components: [$npm[].packages | to_entries[] | select(.key != "" and (.value.dev | not))
    | (.key | sub(".*node_modules/"; "")) as $name | .value
    | "pkg:npm/\($name | sub("@"; "%40"))@\(.version)" as $purl
    | {type: "library", "bom-ref": $purl, $name, version, licenses: [{expression: .license}], $purl}]
    | unique_by(.purl);

def rows: split("\n")[] | select(. != "") | split("|");

def system_components: [$system | rows | . as [$name, $version, $source, $license]
    | "pkg:deb/\($distribution)/\($name | @uri)@\($version | @uri)?upstream=\($source | @uri)" as $purl
    | {type: "library", "bom-ref": $purl, $name, $version, licenses: [{expression: $license}], $purl}];

def bundled_components: [$bundled | rows | . as [$name, $version, $license, $url]
    | {type: "library", "bom-ref": "\($name)@\($version)", $name, $version, licenses: [{expression: $license}],
       externalReferences: [{type: "vcs", $url}]}];

def other_components: npm_components + system_components + bundled_components;

[inputs | select(. != "") | split("|") | (.[1] | split(" ")) as [$name, $version]
    | {depth: (.[0] | tonumber), $name, version: ($version | ltrimstr("v")), license: .[2], repository: .[3]}]
| .[0] as $program
| (.[1:] | unique_by(id)) as $crates
| (reduce .[1:][] as $crate ({path: [$program | id], edges: {}};
    (if $crate.depth == 0 then $program | id else .path[$crate.depth - 1] end) as $parent
    | .edges[$parent] += [$crate | id]
    | .path = .path[:$crate.depth] + [$crate | id]) | .edges) as $edges
| ($edges | .[$program | id] += (other_components | map(."bom-ref"))) as $edges
| {
    bomFormat: "CycloneDX",
    specVersion: "1.5",
    version: 1,
    metadata: {
        timestamp: (env.SOURCE_DATE_EPOCH | tonumber | todate),
        component: ($program | component | .type = "application"),
        properties: [{name: "cdx:rustc:sbom:target:triple", value: $target}]
    },
    components: (($crates | map(component)) + other_components),
    dependencies: [$program, $crates[] | {ref: id, dependsOn: ($edges[id] // [] | unique)}]
}
