import { type KubernetesObject, hook } from "barbless";

interface Settings {
  gateway: { name: string; namespace?: string };
  ingressClassName?: string;
  httpPort: number;
  httpsPort: number;
  redirectStatus: number;
  ignoreAnnotations?: string[];
  optional: boolean;
}

interface Backend {
  service?: { name: string; port?: { name?: string; number?: number } };
}

interface Path {
  path?: string | null;
  pathType?: string;
  backend?: Backend;
}

interface Ingress extends KubernetesObject {
  metadata: { name: string; namespace?: string; labels?: object | null; annotations?: Record<string, unknown> | null };
  spec?: {
    ingressClassName?: string | null;
    defaultBackend?: Backend | null;
    rules?: { host?: string | null; http?: { paths?: Path[] | null } | null }[] | null;
    tls?: { hosts?: string[] | null }[] | null;
  } | null;
}

interface Service extends KubernetesObject {
  spec?: { ports?: { name?: string; port: number }[] };
}

const NGINX = "nginx.ingress.kubernetes.io/";
/** They mean the same on a route. */
const COPIED = /^(([\w.-]+\.)?(helm\.sh|werf\.io|argoproj\.io|fluxcd\.io|deckhouse\.io|barbless\.dev)\/|external-dns\.alpha\.kubernetes\.io\/(hostname|ttl)$)/;
/** The values for which an annotation is translated, or has no effect. */
const TRANSLATED = new Map([
  ["kubernetes.io/ingress.class", /^/],
  [`${NGINX}ssl-redirect`, /^(true|false)$/],
  [`${NGINX}force-ssl-redirect`, /^(true|false)$/],
  [`${NGINX}backend-protocol`, /^HTTP$/i],
  [`${NGINX}use-regex`, /^false$/],
]);
/** The Gateway API allows no more in one route. */
const RULES_MAX = 16;

class Translator {
  readonly problems: string[] = [];
  readonly tlsHosts = new Set<string>();
  readonly #settings: Settings;
  readonly #services: Service[];
  readonly #certified: string[];
  readonly #names = new Set<string>();

  constructor(settings: Settings, ingresses: Ingress[], services: Service[]) {
    this.#settings = settings;
    this.#services = services;
    // A certificate serves its hosts in all Ingresses. An entry without hosts is for those of its own.
    this.#certified = ingresses.flatMap(({ spec }) => (spec?.tls ?? []).flatMap((it) => (it.hosts?.length ? it.hosts : (spec?.rules ?? []).map((rule) => rule.host ?? ""))));
  }

  routesOf(ingress: Ingress): KubernetesObject[] {
    const { name, namespace, labels } = ingress.metadata;
    const annotations = this.#annotationsOf(ingress);
    const route = (suffix: string, host: string, port: number | undefined, rules: object[]) => ({
      apiVersion: "gateway.networking.k8s.io/v1",
      kind: "HTTPRoute",
      metadata: { name: this.#unique(`${name}-${suffix}`), namespace, labels: labels ?? undefined, annotations },
      spec: { parentRefs: [{ ...this.#settings.gateway, port }], hostnames: host ? [host] : undefined, rules },
    });
    const all = ingress.spec?.rules ?? [];
    const routes = [...new Set(all.map((it) => it.host ?? ""))].flatMap((host) => {
      const entries = all.filter((it) => (it.host ?? "") === host);
      const suffix = host ? host.replace("*", "wildcard").replaceAll(".", "-") : "all-hosts";
      const paths = entries.flatMap((it) => it.http?.paths ?? [{ path: "/", pathType: "Prefix", backend: ingress.spec?.defaultBackend ?? undefined }]);
      const rules = paths.map((it) => ({ matches: [{ path: this.#matchOf(ingress, it) }], backendRefs: this.#backendOf(ingress, it.backend) }));
      const redirects = this.#redirects(ingress, host);
      const { httpPort, httpsPort, redirectStatus } = this.#settings;
      const filters = [{ type: "RequestRedirect", requestRedirect: { scheme: "https", statusCode: redirectStatus } }];
      return Array.from({ length: Math.ceil(rules.length / RULES_MAX) }).flatMap((_, index) => {
        const [own, numbered] = [rules.slice(index * RULES_MAX, (index + 1) * RULES_MAX), index ? `${suffix}-${index + 1}` : suffix];
        if (!redirects) return [route(numbered, host, undefined, own)];
        const toHttps = own.map(({ matches }) => ({ matches, filters }));
        return [route(numbered, host, httpsPort, own), route(`${numbered}-http`, host, httpPort, toHttps)];
      });
    });
    const fallback = ingress.spec?.defaultBackend;
    return fallback ? [...routes, route("default-backend", "", undefined, [{ backendRefs: this.#backendOf(ingress, fallback) }])] : routes;
  }

  /** The hosts `a-b.test` and `a.b.test` would give their routes the same name. */
  #unique(name: string): string {
    let unique = name;
    for (let number = 2; this.#names.has(unique); number++) unique = `${name}-${number}`;
    this.#names.add(unique);
    return unique;
  }

  #refuse(ingress: Ingress, problem: string): void {
    this.problems.push(`Ingress ${ingress.metadata.name}: ${problem}`);
  }

  #annotationsOf(ingress: Ingress): Record<string, unknown> | undefined {
    const isIgnored = (key: string) => this.#settings.ignoreAnnotations?.some((it) => (it.endsWith("*") ? key.startsWith(it.slice(0, -1)) : key === it));
    const all = Object.entries(ingress.metadata.annotations ?? {}).filter(([key]) => !isIgnored(key));
    const unknown = all.filter(([key, value]) => !COPIED.test(key) && !TRANSLATED.get(key)?.test(String(value))).map(([key]) => key);
    if (unknown.length > 0) this.#refuse(ingress, `no route can express ${unknown.join(", ")}; configure that on the Gateway, and list it in \`ignoreAnnotations\``);
    const copied = all.filter(([key]) => COPIED.test(key));
    return copied.length > 0 ? Object.fromEntries(copied) : undefined;
  }

  /** As in ingress-nginx, a host with a certificate is redirected to HTTPS by default. */
  #redirects(ingress: Ingress, host: string): boolean {
    const annotation = (name: string) => String(ingress.metadata.annotations?.[NGINX + name]);
    const hasTls = this.#certified.includes(host) || this.#certified.includes(host.replace(/^[^.]+/, "*"));
    const isForced = annotation("force-ssl-redirect") === "true";
    if (hasTls || isForced) this.tlsHosts.add(host || "all hosts");
    return isForced || (hasTls && annotation("ssl-redirect") !== "false");
  }

  #matchOf(ingress: Ingress, { path, pathType }: Path): object {
    const value = path || "/";
    // Controllers read these characters as a regular expression or a glob, each in its own way.
    if (pathType !== "Exact" && pathType !== "Prefix" && /[*+?()[\]{}|^$\\]/.test(value)) {
      this.#refuse(ingress, `the path ${value} is a pattern; use the pathType Prefix or Exact with a plain path`);
    }
    return { type: pathType === "Exact" ? "Exact" : "PathPrefix", value };
  }

  #backendOf(ingress: Ingress, backend?: Backend): object[] {
    if (!backend?.service) {
      this.#refuse(ingress, "a backend is not a Service");
      return [];
    }
    const { name, port } = backend.service;
    const isBeside = ({ metadata }: Service) => !metadata.namespace || !ingress.metadata.namespace || metadata.namespace === ingress.metadata.namespace;
    const service = this.#services.find((it) => it.metadata.name === name && isBeside(it));
    const number = port?.number ?? service?.spec?.ports?.find((it) => it.name === port?.name)?.port;
    if (!number) this.#refuse(ingress, `the chart renders no Service ${name} with the port ${port?.name ?? "of a backend"}; give that port by its number`);
    return [{ name, port: number }];
  }
}

function classOf({ metadata, spec }: Ingress): string {
  const annotated = metadata.annotations?.["kubernetes.io/ingress.class"];
  return spec?.ingressClassName || (typeof annotated === "string" ? annotated : "");
}

/** Classes often separate internal from public hosts, so one Gateway does not get several. */
function select(all: Ingress[], { ingressClassName, optional }: Settings): Ingress[] {
  const ingresses = all.filter((it) => ingressClassName === undefined || classOf(it) === ingressClassName);
  const classes = [...new Set(ingresses.map((it) => JSON.stringify(classOf(it))))];
  if (classes.length > 1) throw new Error(`the Ingresses have the classes ${classes.join(", ")}; set \`ingressClassName\` to the one that this Gateway replaces`);
  if (ingresses.length === 0 && !optional) {
    const ofClass = ingressClassName === undefined ? "" : ` with the class ${JSON.stringify(ingressClassName)}`;
    throw new Error(`the chart renders no Ingress of networking.k8s.io/v1${ofClass}; enable it in the values, or set \`optional: true\``);
  }
  return ingresses;
}

hook<Settings>("replace", { afterRender: 10 }, (ctx) => {
  if (ctx.settings.httpPort === ctx.settings.httpsPort) throw new Error("httpPort and httpsPort must differ");
  const rendered = ctx.rendered();
  const all = rendered.filter((it) => it.kind === "Ingress" && it.apiVersion === "networking.k8s.io/v1") as Ingress[];
  const ingresses = select(all, ctx.settings);
  const services = rendered.filter((it) => it.kind === "Service" && it.apiVersion === "v1");
  const translator = new Translator(ctx.settings, ingresses, services);
  const routes = ingresses.flatMap((it) => translator.routesOf(it));
  if (translator.problems.length > 0) throw new Error([...new Set(translator.problems)].join(". "));
  if (translator.tlsHosts.size > 0) {
    ctx.log.warn(`routes have no certificates, so Gateway ${ctx.settings.gateway.name} needs an HTTPS listener for ${[...translator.tlsHosts].join(", ")}`);
  }
  for (const ingress of ingresses) ctx.patches.delete(ingress);
  for (const route of routes) ctx.patches.create(route);
});
