import { printableDocument } from "./printable";
import { type Subject, spelled } from "./subject";
import { token } from "./token";

/** Longer than the server's own timeout, so that its more specific error arrives first. */
const TIMEOUT_MS = 90_000;

interface Report {
  reason?: string;
  message?: string;
  hint?: string | null;
}

export class ApiError extends Error {
  readonly reason: string;
  readonly hint: string | null;

  /** `status` is 0 if no response arrived. */
  constructor(
    readonly status: number,
    report: Report,
  ) {
    super(report.message ?? `the response status is ${status}`);
    this.reason = report.reason ?? "BadResponse";
    this.hint = report.hint ?? null;
  }

  static of(error: unknown): ApiError {
    return error instanceof ApiError ? error : new ApiError(500, { message: String(error) });
  }

  get isDisconnected() {
    return this.status === 0;
  }

  get isForbidden() {
    return this.status === 403;
  }
}

export const parse = <T>(body: string) => printableDocument(JSON.parse(body)) as T;

function reportOf(body: string): Report {
  try {
    return parse<Report | null>(body) ?? {};
  } catch {
    return {};
  }
}

/** Returns the body of a successful response. Sends a POST if there is a `payload`. */
export async function request(path: string, options: { payload?: object; signal?: AbortSignal }): Promise<string> {
  const { payload, signal } = options;
  let response, body;
  try {
    response = await fetch(path, {
      method: payload ? "POST" : "GET",
      headers: { Authorization: `Bearer ${token()}`, ...(payload && { "Content-Type": "application/json" }) },
      body: payload && JSON.stringify(payload),
      cache: "no-store",
      signal: AbortSignal.any([AbortSignal.timeout(TIMEOUT_MS), ...(signal ? [signal] : [])]),
    });
    body = await response.text();
  } catch {
    throw new ApiError(0, {
      reason: "Disconnected",
      message: "the barbless process that serves this page does not respond",
    });
  }
  if (!response.ok) throw new ApiError(response.status, reportOf(body));
  return body;
}

export type Action =
  | { action: "retry" }
  | { action: "skip"; hooks: string[]; deleteHooks: boolean; undo: boolean }
  | { action: "approve"; id: string; scope?: unknown; objectChanges?: unknown }
  | { action: "rollback"; revision: number; from: number; scope?: unknown; objectChanges?: unknown }
  | { action: "replay" | "testCase"; run: number };

export const perform = (subject: Subject, action: Action) =>
  request("/api/ui/actions", { payload: { ...action, application: spelled(subject) } });
