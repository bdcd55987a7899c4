/** A flag of `quorate node`: how it is read, and what becomes of it here. Pure. */
import type { GoFlag } from "../../lib/flags/go-values.ts";

/**
 * What a flag of etcd's does in quorate:
 * - `does`: what it does in etcd;
 * - `idle`: it is read and checked, and has nothing to act on here;
 * - `refused`: only its default is accepted;
 * - `old`: of an etcd before 3.4, accepted and ignored, as etcd does;
 * - `own`: etcd does not know it.
 * Whoever gives one that is idle, refused or old is told so.
 */
export type Standing = "does" | "idle" | "refused" | "old" | "own";

export interface NodeFlag<T> extends GoFlag<T> {
  readonly standing: Standing;
  /** Why it is idle or refused, or what is different here; empty for nothing. */
  readonly note: string;
}

function make<T>(standing: Standing, flag: GoFlag<T>, help: string, note: string): NodeFlag<T> {
  return { ...flag, help, standing, note };
}

export function does<T>(flag: GoFlag<T>, help: string, note = ""): NodeFlag<T> {
  return make("does", flag, help, note);
}

export function idle<T>(flag: GoFlag<T>, help: string, why: string): NodeFlag<T> {
  return make("idle", flag, help, why);
}

export function refused<T>(flag: GoFlag<T>, help: string, why: string): NodeFlag<T> {
  return make("refused", flag, help, why);
}

export function own<T>(flag: GoFlag<T>, help: string): NodeFlag<T> {
  return make("own", flag, help, "");
}

/** Stands alone or has any value: neither changes anything. */
export function old(): NodeFlag<string> {
  const flag: GoFlag<string> = {
    parse: () => "",
    fallback: "",
    shown: "",
    placeholder: "",
    help: "",
    many: false,
    fileType: "string",
  };
  return make("old", flag, "of an etcd before 3.4; ignored", "");
}
