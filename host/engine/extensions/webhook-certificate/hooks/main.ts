import { hook } from "barbless";
import { type Issued, ensure } from "barbless/certificates";

interface Settings {
  service: string;
  secretName: string;
}

interface ClientConfig {
  service?: { name?: string; namespace?: string };
  caBundle?: string;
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
  const data = { "tls.crt": btoa(issued.leaf.certificate), "tls.key": btoa(issued.leaf.key), "ca.crt": btoa(issued.caBundle) };
  ctx.patches.createOrUpdate({ apiVersion: "v1", kind: "Secret", metadata: { name: ctx.settings.secretName }, type: "kubernetes.io/tls", data });
  for (const object of ctx.rendered()) {
    const { webhooks, spec } = object as Caller;
    const hooks = object.kind.endsWith("WebhookConfiguration") ? (webhooks ?? []) : [];
    const all = [...hooks.map((it) => it.clientConfig), spec?.conversion?.webhook?.clientConfig, object.kind === "APIService" ? spec : undefined];
    const own = all.filter((it): it is ClientConfig => it?.service?.name === ctx.settings.service && it.service.namespace === ctx.instance.namespace);
    for (const config of own) config.caBundle = data["ca.crt"];
    if (own.length > 0) ctx.patches.createOrUpdate(object);
  }
});
