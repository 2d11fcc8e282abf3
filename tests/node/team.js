import { hook } from "barbless";

hook("label", { afterRender: 10 }, (ctx) => {
  for (const object of ctx.rendered().filter((it) => it.spec?.template)) {
    object.spec.template.metadata.labels.team = "shop";
    ctx.patches.createOrUpdate(object);
  }
});
