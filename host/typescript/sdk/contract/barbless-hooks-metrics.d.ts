/** @module Interface barbless:hooks/metrics@0.2.2 **/
/**
 * Adds to a counter; a negative or non-finite value aborts the run.
 */
export function counterAdd(name: string, value: number, labels: Labels): void;
/**
 * Sets a gauge.
 */
export function gaugeSet(name: string, value: number, labels: Labels): void;
/**
 * Adds an observation to a histogram.
 */
export function histogramObserve(name: string, value: number, labels: Labels): void;
/**
 * Adds to a counter in a group of this hook. The series of a group stay until a successful run expires the group,
 * or writes to the group without them. A group is not exported as a label. An empty name is no group.
 */
export function groupCounterAdd(group: string, name: string, value: number, labels: Labels): void;
/**
 * Sets a gauge in a group.
 */
export function groupGaugeSet(group: string, name: string, value: number, labels: Labels): void;
/**
 * Adds an observation to a histogram in a group.
 */
export function groupHistogramObserve(group: string, name: string, value: number, labels: Labels): void;
/**
 * Deletes all series of a group, including those that this run has written so far.
 */
export function groupExpire(group: string): void;
/**
 * Labels of a series.
 */
export type Labels = Array<[string, string]>;
