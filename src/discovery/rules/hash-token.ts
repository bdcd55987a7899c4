import { hash } from "node:crypto";
import type { Token } from "./cluster.ts";

/** Identifies a token in logs. The token itself grants access to its cluster and must never be logged. */
export function hashToken(token: Token): string {
  return hash("sha256", token).slice(0, 12);
}
