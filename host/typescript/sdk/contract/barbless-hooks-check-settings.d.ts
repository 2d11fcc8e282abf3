/** @module Interface barbless:hooks/check-settings@0.2.2 **/
/**
 * Validates settings (JSON text, with defaults applied).
 */
export function check(settings: string): Verdict;
/**
 * The result.
 */
export type Verdict = VerdictAllow | VerdictReject;
/**
 * The settings are valid; holds warnings for the user.
 */
export interface VerdictAllow {
  tag: 'allow',
  val: Array<string>,
}
/**
 * The settings are invalid; holds the reason.
 */
export interface VerdictReject {
  tag: 'reject',
  val: string,
}
