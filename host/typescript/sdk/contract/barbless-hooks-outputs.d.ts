/** @module Interface barbless:hooks/outputs@0.2.2 **/
/**
 * Sets an output, or removes it. A name has up to 63 letters, digits, `-` or `_`. The change is kept if the run
 * succeeds, and appears when the release has been applied.
 */
export function setOutput(name: string, value: string | undefined): void;
