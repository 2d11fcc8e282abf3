import { hook } from "barbless";

interface Settings {
  greetingName: string;
}

hook<Settings>("greet", { beforeHelm: 10 }, (ctx) => {
  ctx.values.set("/internal/greeting", `Hello, ${ctx.settings.greetingName}!`);
});
