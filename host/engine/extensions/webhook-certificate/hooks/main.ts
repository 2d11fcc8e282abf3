import { hook } from "barbless";
import { type Issued, ensure } from "barbless/certificates";

interface Settings {
  service: string;
  secretName: string;
  certName: string;
  keyName: string;
  caName: string;
  secretType?: string;
  optional: boolean;
}

interface ClientConfig {
  service?: { name?: string; namespace?: string };
  caBundle?: string;
  insecureSkipTLSVerify?: boolean;
}

/** The fields in which webhook configurations, CRDs and APIServices name a Service. */
interface Caller {
  webhooks?: { clientConfig?: ClientConfig }[];
  spec?: ClientConfig & { conversion?: { webhook?: { clientConfig?: ClientConfig } } };
}

const pointerOf = ({ secretName }: Settings) => `/webhookCertificates/${secretName}`;

hook<Settings>("issue", { beforeHelm: 10, schedule: [{ name: "renew", crontab: "@daily" }] }, (ctx) => {
  const host = `${ctx.settings.service}.${ctx.instance.namespace}`;
  const dnsNames = [ctx.settings.service, host, `${host}.svc`, `${host}.svc.cluster.local`];
  ctx.values.set(pointerOf(ctx.settings), ensure(ctx.values.get(pointerOf(ctx.settings)), { commonName: ctx.settings.service, dnsNames }));
});

hook<Settings>("inject", { afterRender: 10 }, (ctx) => {
  const issued = ctx.values.get<Issued>(pointerOf(ctx.settings));
  if (!issued) throw new Error("the certificate has not been issued");
  const { service, secretName, certName, keyName, caName, optional } = ctx.settings;
  const data = { [certName]: btoa(issued.leaf.certificate), [keyName]: btoa(issued.leaf.key), [caName]: btoa(issued.caBundle) };
  if (Object.keys(data).length < 3) throw new Error("certName, keyName and caName must differ");
  const type = ctx.settings.secretType ?? (certName === "tls.crt" && keyName === "tls.key" ? "kubernetes.io/tls" : "Opaque");
  const objects = ctx.rendered();
  ctx.patches.createOrUpdate({ apiVersion: "v1", kind: "Secret", metadata: { name: secretName }, type, data });
  let hasCaller = false;
  for (const object of objects) {
    const { webhooks, spec } = object as Caller;
    const hooks = object.kind.endsWith("WebhookConfiguration") ? (webhooks ?? []) : [];
    const all = [...hooks.map((it) => it.clientConfig), spec?.conversion?.webhook?.clientConfig, object.kind === "APIService" ? spec : undefined];
    const own = all.filter((it): it is ClientConfig => it?.service?.name === service && it.service.namespace === ctx.instance.namespace);
    for (const config of own) {
      config.caBundle = data[caName];
      // The API server rejects an APIService that has both.
      if (config.insecureSkipTLSVerify) delete config.insecureSkipTLSVerify;
    }
    if (own.length > 0) ctx.patches.createOrUpdate(object);
    hasCaller ||= own.length > 0;
  }
  if (optional) return;
  const services = objects.filter((it) => it.kind === "Service").map((it) => it.metadata.name);
  if (!hasCaller && !services.includes(service)) {
    throw new Error(`the release neither has nor names the Service ${service}; correct it, or set \`optional: true\`; its Services: ${services.join(", ") || "none"}`);
  }
  if (!hasCaller) ctx.log.warn(`no webhook, CRD or APIService of the templates names the Service ${service}, so no caBundle is set`);
  const isUsed = objects.some((it) => it.kind !== "CustomResourceDefinition" && JSON.stringify(it.spec ?? {}).includes(secretName));
  if (!isUsed) ctx.log.warn(`no workload names the Secret ${secretName}`);
});
