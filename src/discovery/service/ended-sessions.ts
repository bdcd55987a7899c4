/** Keeps the console's sessions that were signed out until they would expire, so that a copy of the cookie is useless. */
import { hash } from "node:crypto";
import { parseJsonObject } from "#lib/json-object.ts";
import type { Registry } from "../registry/registry.ts";
import { ENDED_SESSIONS } from "../rules/activity.ts";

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

  /** While the store is down, this goes by the last read. The console must show the outage, and can change nothing then. */
  async has(cookie: string): Promise<boolean> {
    this.#stored = await this.#read().catch(() => this.#stored);
    const wanted = hashCookie(cookie);
    return listSessions(this.#stored).some(([each]) => each === wanted);
  }

  async #read(): Promise<string | undefined> {
    this.#registry.checkReady();
    return await this.#registry.readRecord(ENDED_SESSIONS);
  }
}

const listSessions = (text = ""): [string, unknown][] => Object.entries(parseJsonObject(text) ?? {});
const hashCookie = (cookie: string): string => hash("sha256", cookie, "base64url");
