// A state is always shown as a word and an icon whose shape follows its tone, so that colour is never the only cue.

import type { ApplicationRow } from "../api/documents";
import { Icon } from "./icon";

/** From the most to the least urgent. */
export const TONES = ["bad", "warn", "busy", "good", "idle"] as const;
export type Tone = (typeof TONES)[number];

const STATES: Record<Tone, string[]> = {
  bad: ["Failed", "Degraded", "Missing", "BackOff", "Down", "failed"],
  warn: ["AwaitingApproval", "Frozen", "Paused", "Suspended", "Unknown"],
  busy: ["Pending", "Updating", "Deleting", "Disabling", "Progressing", "Running", "Cancelling", "Waiting"],
  good: ["Ready", "Healthy", "deployed"],
  idle: [],
};
const TONE_OF = new Map(TONES.flatMap((tone) => STATES[tone].map((state) => [state, tone] as const)));

export const toneOf = (state: string | null | undefined): Tone => TONE_OF.get(state ?? "") ?? "idle";

/** A release without an operator stays `deployed` whatever its objects do, so their health takes that state's place. */
export function shownState(
  { state, ready, standaloneRelease }: Pick<ApplicationRow, "state" | "ready" | "standaloneRelease">,
  health: string | null | undefined,
): string {
  return standaloneRelease && state === "deployed" && !ready && health ? health : state;
}

export const toneOfResult = (result: string): Tone =>
  result === "Succeeded" ? "good" : result === "HookCancelled" ? "idle" : "bad";

export function State({ state, tone = toneOf(state), quiet }: { state: string; tone?: Tone; quiet?: boolean }) {
  return (
    <span class={`${quiet ? "state" : "state pill"} ${tone}`}>
      <Icon name={tone} />
      <span>{state}</span>
    </span>
  );
}
