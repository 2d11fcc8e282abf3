/** @module Interface barbless:hooks/instance@0.2.2 **/
/**
 * The application of this run.
 */
export function current(): Identity;
/**
 * Its identity.
 */
export interface Identity {
  /**
   * Name of the application.
   */
  name: string,
  /**
   * Its namespace.
   */
  namespace: string,
  /**
   * Name of the package.
   */
  packageName: string,
  /**
   * Version of the package.
   */
  packageVersion: string,
  /**
   * It is a module. Its namespace is then the one that all modules share, and the instance label of its objects is
   * `module.<name>`.
   */
  isModule: boolean,
}
