patches:
  - target: {kind: Deployment}
    patch: |
      spec:
        minReadySeconds: 1
  - target: {kind: ConfigMap}
    patch: '[{"op": "add", "path": "/data/patched", "value": "yes"}]'
hooks:
  - name: team
    script: |
      import { hook } from "barbless";

      hook("replicas", { beforeHelm: 10 }, (ctx) => {
        ctx.values.set("/replicas", 2);
        ctx.setOutput("host", `${ctx.instance.name}.${ctx.instance.namespace}.svc`);
      });

      hook("label", { afterRender: 10 }, (ctx) => {
        for (const object of ctx.rendered().filter((it) => it.kind === "Deployment")) {
          object.metadata.labels = { ...object.metadata.labels, team: "shop" };
          ctx.patches.createOrUpdate(object);
        }
      });
extensions:
  - packageName: image-mirror
    packageVersion: 1.0.0
    settings: {mirrors: {docker.io: mirror.example.com/hub}}
