/** Semantic versions, from the library `semver`. A leading `v` is allowed. An invalid version or range throws. */

import Range from "semver/classes/range.js";
import SemVer from "semver/classes/semver.js";
import valid from "semver/functions/valid.js";

export interface Version {
  major: number;
  minor: number;
  patch: number;
  prerelease: (string | number)[];
  build: string[];
}

export function isValid(version: string): boolean {
  return valid(version) !== null;
}

export function parse(version: string): Version {
  const { major, minor, patch, prerelease, build } = new SemVer(version);
  return { major, minor, patch, prerelease: [...prerelease], build: [...build] };
}

/** Negative if `a` is older, so it suits `sort`. */
export function compare(a: string, b: string): number {
  return new SemVer(a).compare(b);
}

/** The range has the syntax of npm, such as `>=1.2 <2`. A version such as `1.30.2-eks` needs `includePrerelease`. */
export function satisfies(version: string, range: string, options?: { includePrerelease?: boolean }): boolean {
  return new Range(range, options).test(new SemVer(version));
}
