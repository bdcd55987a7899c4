/**
 * Runs the delegation check of `quorate doctor` in the background, because name servers can take seconds to time out.
 */
import { logFailure } from "#discovery/service/log-failure.ts";
import type { Logger } from "#lib/log/logger.ts";
import type { ServedZone } from "#wire/discovery/about.ts";
import type { ZoneReport } from "../services.ts";

/** How long a result stays fresh. The next visit after this time starts another check. */
const FRESH_MS = 60_000;
const FAILED: ZoneReport = {
  seen: "the check failed",
  findings: [
    { severity: "unchecked", what: "the service's log has the error", fix: "run `quorate doctor` instead" },
  ],
};

export interface CheckedZones {
  readonly reports: readonly ZoneReport[];
  /** Milliseconds since 1970. */
  readonly checkedAt: number;
}

export class ZoneChecks {
  readonly #zones: readonly ServedZone[];
  readonly #diagnose: (zone: ServedZone) => Promise<ZoneReport>;
  readonly #logger: Logger;
  #last: CheckedZones | undefined;
  #nextAt = 0;

  constructor(
    zones: readonly ServedZone[],
    diagnose: (zone: ServedZone) => Promise<ZoneReport>,
    logger: Logger,
  ) {
    this.#zones = zones;
    this.#diagnose = diagnose;
    this.#logger = logger;
  }

  /** Returns the last result at once, or undefined until the first check ends. @param now Milliseconds since 1970. */
  read(now: number): CheckedZones | undefined {
    if (performance.now() >= this.#nextAt) void this.#check(now);
    return this.#last;
  }

  async #check(checkedAt: number): Promise<void> {
    this.#nextAt = Number.POSITIVE_INFINITY;
    try {
      this.#last = { reports: await Promise.all(this.#zones.map((zone) => this.#diagnose(zone))), checkedAt };
    } catch (error) {
      logFailure(this.#logger, "check of the DNS delegation", error);
      this.#last = { reports: [FAILED], checkedAt };
    }
    this.#nextAt = performance.now() + FRESH_MS;
  }
}
