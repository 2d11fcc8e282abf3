import { hook } from "barbless";

interface Settings {
  mirrors: Record<string, string>;
  optional: boolean;
}

type Mirrors = [prefix: string, replacement: string][];

const CONTAINER_LISTS = ["containers", "initContainers", "ephemeralContainers"];
/** An image with a registry and a tag or digest, alone or after `--flag=`. */
const ARGUMENT = /^(?<flag>[\w.-]+=)?(?<image>[\w-]+[.:][\w.:-]+\/[\w./-]+[:@][\w.:@-]+)$/;
const PREFIX = /^[\w[][\w.:[\]-]*(\/[\w.:@-]+)*$/;

/** The image with the registry and the path that a container runtime would assume. */
function qualified(image: string): string {
  const [first, ...rest] = image.split("/");
  const hasRegistry = rest.length > 0 && (/[.:]/.test(first) || first === "localhost");
  const [registry, path] = hasRegistry ? [first.replace(/^(index|registry-1)\.docker\.io$/, "docker.io"), rest] : ["docker.io", [first, ...rest]];
  return [registry, ...(registry === "docker.io" && path.length === 1 ? ["library"] : []), ...path].join("/");
}

function normalized(text: string): string {
  const prefix = text.trim().replace(/^\w+:\/\/|\/+$/g, "");
  if (!PREFIX.test(prefix)) throw new Error(`mirrors: '${text}' is not a registry, or a registry and a path`);
  return prefix;
}

/** The longest prefix is first. */
function mirrorsOf(settings: Settings): Mirrors {
  const mirrors = Object.entries(settings.mirrors).map(([from, to]): Mirrors[number] => {
    const prefix = normalized(from).replace(/^(index|registry-1)\.docker\.io/, "docker.io");
    if (!/^(localhost|[^/]*[.:])/.test(prefix)) throw new Error(`mirrors: '${from}' must start with a registry, such as docker.io`);
    return [prefix, normalized(to)];
  });
  return mirrors.sort(([a], [b]) => b.length - a.length);
}

function hasPrefix(image: string, prefix: string): boolean {
  // After a registry alone, a colon would start its port.
  return image.startsWith(prefix) && (prefix.includes("/") ? /^($|[/:@])/ : /^\//).test(image.slice(prefix.length));
}

/** The image in a string, and the text before it. `path` has the keys that lead to it, without indices. */
function imageIn(text: string, path: string[]): { flag?: string; image?: string } {
  const [key, parent] = path.toReversed();
  if (path[0] !== "spec" || !text) return {};
  if ((key === "image" && CONTAINER_LISTS.includes(parent)) || (key === "reference" && parent === "image")) return { image: text };
  // Elsewhere, a bare word can be another kind of image, such as that of a virtual machine.
  if (/^image(Name)?$|[a-z]Image$/.test(key) && /^[a-z0-9][\w./-]*[:@]\w[\w./:@-]*$|^[\w-]+\.[\w.-]+\/[\w./-]+$/.test(text)) return { image: text };
  return (["args", "command"].includes(key) || (key === "value" && parent === "env") ? ARGUMENT.exec(text)?.groups : undefined) ?? {};
}

function replaceStrings(node: Record<string, unknown>, path: string[], replace: (text: string, path: string[]) => string): void {
  for (const [key, value] of Object.entries(node)) {
    const inner = Array.isArray(node) ? path : [...path, key];
    if (typeof value === "string") node[key] = replace(value, inner);
    else if (typeof value === "object" && value !== null) replaceStrings(value as typeof node, inner, replace);
  }
}

hook<Settings>("rewrite", { afterRender: 10 }, (ctx) => {
  const mirrors = mirrorsOf(ctx.settings);
  const registries = new Set<string>();
  let hasMatch = false;
  const rewrite = (image: string) => {
    const full = qualified(image);
    const [prefix, replacement] = mirrors.find(([from]) => hasPrefix(full, from)) ?? [];
    registries.add(full.split("/")[0]);
    hasMatch ||= prefix !== undefined || mirrors.some(([, to]) => hasPrefix(full, to));
    return prefix === undefined ? image : replacement + full.slice(prefix.length);
  };
  const mentions = (text: string, prefix: string) =>
    text.includes(prefix) && text.split(/[\s"'=,]+/).some((word) => word === prefix || hasPrefix(word, prefix));

  for (const object of ctx.rendered().filter((it) => it.kind !== "CustomResourceDefinition")) {
    let isChanged = false;
    replaceStrings(object, [], (text, path) => {
      const { flag = "", image } = imageIn(text, path);
      if (image) {
        const mirrored = flag + rewrite(image);
        isChanged ||= mirrored !== text;
        return mirrored;
      }
      const [left] = mirrors.find(([prefix]) => path[0] !== "apiVersion" && mentions(text, prefix)) ?? [];
      if (left) ctx.log.warn(`${object.kind} ${object.metadata.name} still names ${left} in ${path.join(".")}; if that is an image, change it with a value or a patch`);
      return text;
    });
    if (isChanged) ctx.patches.createOrUpdate(object);
  }
  if (!hasMatch && !ctx.settings.optional) {
    throw new Error(`no image has a mirrored prefix; correct mirrors, or set \`optional: true\`; registries in use: ${[...registries].join(", ") || "none"}`);
  }
});
