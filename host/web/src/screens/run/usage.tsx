import type { Usage } from "../../api/documents";
import { Card } from "../../components/layout";
import { State } from "../../components/state";
import { bytes, duration, number } from "../../format";

/** From this share of a limit on, a hook is likely to hit it with slightly more input. */
const NEAR_LIMIT = 0.8;

const MEASURES = [
  ["cpuUs", "CPU time", duration],
  ["wallUs", "Wall time", duration],
  ["memoryBytes", "Memory", bytes],
  ["hostCalls", "Host calls", number],
] as const;

export function UsageCard({ usage, limits }: { usage: Usage; limits?: Usage | null }) {
  return (
    <Card title="Usage and limits">
      <div class="card-body stack">
        {MEASURES.map(([key, label, format]) => {
          const share = limits?.[key] ? Math.min(usage[key] / limits[key], 1) : 0;
          const tone = share === 1 ? "bad" : share >= NEAR_LIMIT ? "warn" : undefined;
          return (
            <div key={key} class={`meter ${tone ?? ""}`}>
              <span class="grow">{label}</span>
              {tone && <State quiet tone={tone} state={share === 1 ? "At the limit" : "Near the limit"} />}
              <span>
                <strong>{format(usage[key])}</strong> {limits && <span class="muted">of {format(limits[key])}</span>}
              </span>
              {limits && <span class="bar" style={{ "--share": share }} />}
            </div>
          );
        })}
        {!limits && <p class="muted">The limits are unknown, because the run's input was not kept.</p>}
      </div>
    </Card>
  );
}
