# Hooks for the chart in guestbook/, which is not changed for them.
hooks:
  - name: team
    script: |
      import { hook } from "barbless";

      // Sets a value before the chart is rendered.
      hook("scale", { beforeHelm: 10 }, (ctx) => ctx.values.set("/replicas", 2));

      // Edits the rendered objects.
      hook("label", { afterRender: 10 }, (ctx) => {
        ctx.edit({}, (object) => { object.metadata.labels = { ...object.metadata.labels, team: "shop" }; });
      });

  - name: untrusted
    permissions:
      - {apiGroups: [""], kinds: [Service], verbs: [watch]}
    script: |
      import { hook } from "barbless";

      // It may only watch Services, so the host denies the deletion.
      const services = { name: "services", apiVersion: "v1", kind: "Service", executeHookOnEvent: [], allowFailure: true };
      hook("cleanup", { kubernetes: [services] }, (ctx) => {
        ctx.patches.delete({ apiVersion: "v1", kind: "Secret", name: "database-password" });
      });
