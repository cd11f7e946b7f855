# Turns the output of `cargo metadata`, and the lists that sbom.sh makes, into a CycloneDX bill of materials.

def rows: split("\n") | map(select(. != "") | split("\t"));
def by_name_and_version: rows | map({ key: "\(.[0]) \(.[1])", value: .[2] }) | from_entries;

# The nodes of $done and $todo, and all that can be reached from $todo.
def closure($edges; $done; $todo):
    if $todo == [] then $done
    else ($done + $todo) as $seen | closure($edges; $seen; ([$todo[] | $edges[.][]] | unique) - $seen) end;

($features | by_name_and_version) as $features
| ($checksums | by_name_and_version) as $checksums
| ($programs | split(" ")) as $programs
| (.packages | INDEX(.id)) as $crates
| def name: $crates[.] | "\(.name) \(.version)";
  # The workspace's crates are in no registry, so they have no package URL.
  def reference: $crates[.] | if .source then "pkg:cargo/\(.name)@\(.version | @uri)" else "\(.name)@\(.version)" end;
  def licences: if . then [{ expression: gsub("/"; " OR ") }] else [] end;
  def crate:
    . as $id | $crates[.] as $crate | {
        type: (if any($crate.targets[]; .name as $name | (.kind | index("bin")) and ($programs | index($name)))
               then "application" else "library" end),
        "bom-ref": reference, name: $crate.name, version: $crate.version,
        description: ($crate.description // "" | gsub("\\s+"; " ") | ltrimstr(" ") | rtrimstr(" ")), licenses: ($crate.license | licences),
        properties: [{ name: "cargo:features", value: $features[$id | name] }]
    }
    + if $crate.source then { purl: reference, hashes: [{ alg: "SHA-256", content: $checksums[$id | name] }] } else {} end
    + if $crate.repository then { externalReferences: [{ type: "vcs", url: $crate.repository }] } else {} end;
  def package:
    "pkg:deb/\($system)/\(.[0] | @uri)@\(.[1] | @uri)?arch=\(.[2])&distro=\($system)-\($release)" as $address | {
        type: "library", "bom-ref": $address, purl: $address, name: .[0], version: .[1],
        licenses: [{ license: { name: "see /usr/share/doc/\(.[0])/copyright" } }],
        properties: [{ name: "debian:source", value: .[3] }]
    };
  (.resolve.nodes | map({
      key: .id,
      value: [.deps[] | select(any(.dep_kinds[]; .kind == null)) | .pkg | select($features[name] != null)]
  }) | from_entries) as $edges
| [.packages[] | select(any(.targets[]; .name as $name | (.kind | index("bin")) and ($programs | index($name)))) | .id] as $roots
| closure($edges; []; $roots) as $linked
| ($packages | rows | map(package)) as $debian
| {
    "$schema": "http://cyclonedx.org/schema/bom-1.5.schema.json", bomFormat: "CycloneDX", specVersion: "1.5", version: 1,
    metadata: {
        timestamp: $time,
        component: {
            type: "container", "bom-ref": "silhouette", name: "silhouette", version: $version,
            licenses: [{ license: { id: "Apache-2.0" } }],
            properties: [{ name: "base", value: $base }, { name: "revision", value: $revision }]
        }
    },
    components: (($linked | map(crate) | sort_by(."bom-ref")) + $debian),
    dependencies: (
        [{ ref: "silhouette", dependsOn: (($roots | map(reference) | sort) + ($debian | map(."bom-ref"))) }]
        + ($linked | map({ ref: reference, dependsOn: ($edges[.] | map(reference) | unique) }) | sort_by(.ref)))
  }
