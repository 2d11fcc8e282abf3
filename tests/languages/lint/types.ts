// The declarations of `barbless types` reject what the runtime lacks.
import { hook } from "barbless";

hook("a", { afterRender: 1 }, async (ctx) => {
  ctx.edit("Deployment", (object) => (object.spec.template.metadata.annotations = { ...object.metadata.annotations }));
  setTimeout(() => console.time()).unref();
  (await (await fetch(new URL("https://example.com"))).json()).region.trim();
  // @ts-expect-error not in the runtime
  new Blob([]);
  // @ts-expect-error not in the runtime
  Buffer.from("");
  // @ts-expect-error not in the runtime
  crypto.subtle.sign();
  // @ts-expect-error not in the runtime
  new Intl.DateTimeFormat("en-US").format(0);
  // @ts-expect-error not in the SDK
  ctx.patches.update({});
  // @ts-expect-error values have `set`
  ctx.values.replicas = 3;
});
