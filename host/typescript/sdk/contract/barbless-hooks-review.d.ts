/** @module Interface barbless:hooks/review@0.2.2 **/
/**
 * The field `request` of the AdmissionReview or ConversionReview, as JSON text. All objects of a conversion have
 * the same version, and the binding declares the step from it to `desiredAPIVersion`.
 */
export function request(): string;
/**
 * Sends the response; a second call aborts the run. Limits: 3 MiB of objects, 16 warnings, and 4 KiB per message.
 */
export function respond(answer: Answer): void;
/**
 * The request is allowed.
 */
export interface Allowed {
  /**
   * Shown to the client.
   */
  warnings: Array<string>,
  /**
   * For a mutating binding: the whole object as it should be (JSON text). The host computes the patch.
   */
  object?: string,
}
/**
 * A response.
 */
export type Answer = AnswerAllow | AnswerDeny | AnswerConverted;
/**
 * For validating and mutating bindings.
 */
export interface AnswerAllow {
  tag: 'allow',
  val: Allowed,
}
/**
 * For validating and mutating bindings; holds the reason, which the client sees.
 */
export interface AnswerDeny {
  tag: 'deny',
  val: string,
}
/**
 * For conversion bindings: each object (JSON text) in the desired version, in the same order.
 */
export interface AnswerConverted {
  tag: 'converted',
  val: Array<string>,
}
