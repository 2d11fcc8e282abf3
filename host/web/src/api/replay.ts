// The result of the action `replay`, as `barbless replay -o json` prints it.

export interface Replay {
  identical: boolean;
  parts: { part: string; identical: boolean; differences: { title: string; lines: string[]; linesCut?: number }[] }[];
}
