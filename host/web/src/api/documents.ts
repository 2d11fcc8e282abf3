// The parts of the server's JSON documents that the screens read.

import type { Subject } from "./subject";

export interface List<T> {
  items: T[];
}

export interface Session {
  cluster: string;
  context: string | null;
  namespace: string;
  flags: string;
  version: string;
  dev: boolean;
}

export interface Row extends Subject {
  created: string;
  package: string | null;
  repository: string | null;
  version: string | null;
  currentVersion: string | null;
  maintenance: string | null;
  state: string;
  message: string | null;
  health: string | null;
  lastRun: { id: number; hook: string; result: string; startTime: string } | null;
  pending: string | null;
}

export interface Health {
  status: string;
  message: string;
}

export interface Condition {
  type: string;
  status: string;
  reason: string;
  message: string;
  lastTransitionTime: string;
}

export interface Status extends Omit<Row, "health"> {
  health: Health | null;
  generation: number;
  observedGeneration: number | null;
  conditions: Condition[] | null;
  tracking: { completed: number; remaining: number } | null;
  urls: { url: string; description?: string }[] | null;
  update: { reason?: string; message?: string } | null;
  pendingApproval: unknown;
  operator: { state: string; message: string };
  skippedHooks: string[];
  skipDeleteHooks: boolean;
}

export interface Diagnosis {
  state: string;
  message: string;
  tip: string;
  causes: { subject: string; message: string }[][];
  events: string[];
  log: string[];
  next: { command: string; purpose: string }[];
  notes: string[];
}

export interface TreeObject {
  group: string;
  kind: string;
  namespace: string;
  name: string;
  created: string | null;
  health: Health | null;
  container?: { name: string; problem: string };
  children: TreeObject[];
}

export interface Tree {
  application: Row;
  objects: TreeObject[];
  notes: string[];
}

export interface Revision {
  revision: number;
  status: string;
  version: string;
  updated: string | null;
  rollbackOf: number | null;
  objects: number;
  description: string;
}

export interface RevisionChanges {
  comparedWith: number | null;
  changes: { object: string; before: unknown; after: unknown }[];
}

export interface Step {
  what: string;
  started: string;
  ms: number;
  outcome: string;
  failed: boolean;
}

export interface Dump {
  desired: { settings: unknown } | null;
  package: { hooks: { name: string }[] } | null;
  settings: unknown;
  values: unknown;
  steps: Step[];
  valueOrigins: { pointer: string; hook: string }[];
}

export interface Usage {
  cpuUs: number;
  wallUs: number;
  memoryBytes: number;
  hostCalls: number;
}

interface RunBase {
  run: number;
  hook: string;
  binding: string;
  attempt: number;
  started: string;
  result: string;
  message?: string;
  usage: Usage;
}

export interface RunSummary extends RunBase {
  operations: number;
  valuesChanges: number;
  logLines: number;
}

export interface Operation {
  operation: string;
  summary: string;
  result: string;
  reason?: string;
  message?: string;
  target?: { kind: string; name: string; namespace?: string };
  object?: { kind?: string; metadata?: { name?: string; namespace?: string } };
  patch?: unknown;
  program?: string;
  propagation?: string;
  subresource?: string;
}

export interface Trigger {
  lifecycle?: string;
  schedule?: string;
  synchronization?: string[];
  events?: { binding: string; event: string; namespace: string; name: string }[];
  review?: { kind: string; binding: string; request: unknown };
}

export interface Run extends RunBase {
  trigger: Trigger;
  hint?: string;
  backtrace?: string[];
  component: string;
  inputDigest: string;
  instance: { packageName: string; packageVersion: string };
  snapshots: Record<string, { objects: number; bytes: number }>;
  operations: Operation[];
  values: { set?: string; remove?: string; value?: unknown }[];
  metrics: { name: string; kind: string; value: number; labels?: unknown }[];
  log: string[];
  replayable: boolean | null;
  // The next four are missing if the run's input was not kept.
  limits?: Usage | null;
  requests?: { type: string; summary: string; outcome: string; denied: boolean; failed: boolean }[] | null;
  valuesDiff?: { pointer: string; before?: unknown; after?: unknown }[] | null;
  snapshotObjects?: Record<string, { namespace: string; name: string; projection: unknown }[]> | null;
}

export interface Replay {
  identical: boolean;
  parts: { part: string; identical: boolean; differences: { title: string; lines: string[]; linesCut?: number }[] }[];
}

export interface PermissionReview {
  id: string;
  version: string;
  spec: { packageName: string; packageRepositoryName: string; permissions: unknown[] };
  changes: { isFirst: boolean; added: string[]; removed: string[] };
  plan: {
    objects?: { change: string; object: string }[];
    operations?: { hook: string; operation: string }[];
    problem?: string | null;
    unavailable?: string;
    hint?: string | null;
  };
}

export interface DeletionReview {
  id: string;
  request: string;
}

export interface Task {
  name: string;
  hook: string | null;
  detail: string;
  state: string;
  failures: number;
  retryInSeconds: number | null;
  error: { reason: string; message: string; hint?: string | null } | null;
}

export interface Queue {
  name: string;
  length: number;
  tasks: Task[];
}

export interface Scheduling extends Subject {
  state: string;
  unmet?: { subject: string; required: string; actual: string | null }[];
  waitsFor?: string[];
  reasons?: string[];
  schedules?: { hook: string; name: string; crontab: string; next: string | null }[];
}
