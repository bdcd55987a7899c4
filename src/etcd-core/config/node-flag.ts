/** Marks the flags of `quorate node` that do not work exactly as in etcd. Pure. */
import { type Flag, text } from "#lib/flags/flags.ts";

export interface NodeFlag<T> extends Flag<T> {
  /**
   * Absent for a flag that works as in etcd.
   * - `noEffect`: the value is checked, and the node warns that it changes nothing.
   * - `defaultOnly`: only the default is accepted.
   * - `obsolete`: a flag from before etcd 3.4, ignored with a warning, as in etcd.
   * - `extension`: a flag that etcd does not have.
   */
  readonly support?: "noEffect" | "defaultOnly" | "obsolete" | "extension";
  /** The reason for `support`, or another difference from etcd. */
  readonly note?: string;
  /** The flag that replaces this one since etcd 3.6. */
  readonly successor?: string;
}

export function withNote<T>(flag: Flag<T>, note: string): NodeFlag<T> {
  return { ...flag, note };
}

export function noEffect<T>(flag: Flag<T>, note: string): NodeFlag<T> {
  return { ...flag, support: "noEffect", note };
}

export function defaultOnly<T>(flag: Flag<T>, note: string): NodeFlag<T> {
  return { ...flag, support: "defaultOnly", note };
}

export function extensionFlag<T>(flag: Flag<T>): NodeFlag<T> {
  return { ...flag, support: "extension" };
}

/** An obsolete flag. It is accepted without a value, or with `=` and any value. */
export const OBSOLETE: NodeFlag<string> = {
  ...text("obsolete since etcd 3.4; ignored", "", ""),
  support: "obsolete",
};
