/** @module Interface barbless:hooks/log@0.2.2 **/
/**
 * Writes a line with fields.
 */
export function write(level: Level, message: string, fields: Array<[string, string]>): void;
/**
 * Reports a panic before the trap that follows it: message, and the location as `file:line:column`.
 */
export function reportPanic(message: string, location: string): void;
/**
 * Log level.
 * # Variants
 * 
 * ## `"debug"`
 * 
 * For developers.
 * ## `"info"`
 * 
 * What happened.
 * ## `"warn"`
 * 
 * Something that may need attention.
 * ## `"error"`
 * 
 * Something went wrong.
 */
export type Level = "debug" | "info" | "warn" | "error";
