/** Keeps the console's sessions that were signed out until they would expire, so that a copy of the cookie is useless. */

import { hash } from "node:crypto";
import { EnvironmentError } from "#lib/errors.ts";
import { parseJsonObject } from "#lib/json-object.ts";
import type { Registry } from "../registry/registry.ts";
import { ENDED_SESSIONS } from "../rules/admin/activity.ts";

export class EndedSessions {
  readonly #registry: Pick<Registry, "readRecord" | "changeActivity" | "checkReady">;
  /** The record as it was last read. It maps the hash of each cookie to its expiry, in milliseconds since 1970. */
  #stored: string | undefined;

  constructor(registry: Registry) {
    this.#registry = registry;
  }

  /** @throws EnvironmentError if the registry cannot be written. */
  end(cookie: string, expiresAt: number): Promise<void> {
    return this.#registry.changeActivity(ENDED_SESSIONS, (text) => {
      const current = listSessions(text).filter(([, end]) => Number(end) > Date.now());
      return Object.fromEntries([...current, [hashCookie(cookie), expiresAt]]);
    });
  }

  /** @param mayBeStale Goes by the last read while the store is down, so that the console can show the outage. */
  async has(cookie: string, mayBeStale: boolean): Promise<boolean> {
    try {
      this.#registry.checkReady();
      this.#stored = await this.#registry.readRecord(ENDED_SESSIONS);
    } catch (error) {
      if (!mayBeStale || !(error instanceof EnvironmentError)) throw error;
    }
    const wanted = hashCookie(cookie);
    return listSessions(this.#stored).some(([each]) => each === wanted);
  }
}

const listSessions = (text = ""): [string, unknown][] => Object.entries(parseJsonObject(text) ?? {});
const hashCookie = (cookie: string): string => hash("sha256", cookie, "base64url");
