/** What the tests of situations share. */
import { expect } from "vitest";
import { getNodeAddress } from "#test/unit/discovery/support/make.ts";
import { type Boot, WatchedToken } from "./watched-token.ts";

export const at = (port: number, ...machines: number[]) =>
  machines.map((n) => `${getNodeAddress(n)}:${port}`);
export const FOUNDERS = at(2379, 1, 2, 3);

export const ADOPTED = expect.stringContaining("seemed to have been restored");
export const CONFIRM = expect.stringContaining("--switch-cluster");
export const DAY_SECONDS = 24 * 3600;

/** `HOST` stands for each member's own address. */
export function advertise(...urls: string[]) {
  return (n: number) => ({ clientUrls: urls.map((url) => url.replace("HOST", getNodeAddress(n))) });
}

export async function bootSeen(boot: Boot) {
  const token = new WatchedToken(boot);
  await token.look();
  return token;
}
