import { hook } from "barbless";

interface Settings {
  mirrors: Record<string, string>;
}

const CONTAINER_LISTS = ["containers", "initContainers", "ephemeralContainers"];

/** The image with the registry and the path that a container runtime would assume. */
function qualified(image: string): string {
  const [first, ...rest] = image.split("/");
  const hasRegistry = rest.length > 0 && (/[.:]/.test(first) || first === "localhost");
  const [registry, path] = hasRegistry ? [first.replace(/^(index|registry-1)\.docker\.io$/, "docker.io"), rest] : ["docker.io", [first, ...rest]];
  return [registry, ...(registry === "docker.io" && path.length === 1 ? ["library"] : []), ...path].join("/");
}

function mirrored(image: string, mirrors: Record<string, string>): string {
  const full = qualified(image);
  const prefixes = Object.keys(mirrors).filter((it) => full.startsWith(it) && /^($|[/:@])/.test(full.slice(it.length)));
  // After a registry alone, a colon would start its port.
  const [prefix] = prefixes.filter((it) => it.includes("/") || full[it.length] === "/").sort((a, b) => b.length - a.length);
  return prefix === undefined ? image : mirrors[prefix] + full.slice(prefix.length);
}

/** The containers, wherever a workload or a custom resource has them. */
function containers(node: unknown): { image?: unknown }[] {
  if (typeof node !== "object" || node === null) return [];
  return Object.entries(node).flatMap(([key, value]) => (CONTAINER_LISTS.includes(key) && Array.isArray(value) ? value.filter(Boolean) : containers(value)));
}

hook<Settings>("rewrite", { afterRender: 10 }, (ctx) => {
  for (const object of ctx.rendered().filter((it) => it.kind !== "CustomResourceDefinition")) {
    let isChanged = false;
    for (const container of containers(object.spec)) {
      if (typeof container.image !== "string") continue;
      const image = mirrored(container.image, ctx.settings.mirrors);
      isChanged ||= image !== container.image;
      container.image = image;
    }
    if (isChanged) ctx.patches.createOrUpdate(object);
  }
});
