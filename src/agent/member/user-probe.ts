/**
 * Finds out whether the cluster has enabled its users, which matters for backups, and on a release of etcd that does not
 * confine them. etcd 3.4 has no call for that, and later releases write a log entry for it. So the probe reads a key
 * with the member's own certificate, which names no user, and sees whether that is denied.
 */
import { findReleaseForUsers } from "../rules/etcd-releases.ts";
import { hasLeader, type MemberStatus } from "../rules/machine-status.ts";
import { ReadProbe } from "./read-probe.ts";
import type { AgentSettings } from "./settings/agent-settings.ts";

/** The pauses between two reads. etcd logs each denied read as an error, so those must be rare. */
const PAUSE_MS = { allowed: 5000, denied: 600_000 };
const WAIT_MS = 2000;

/** One probe belongs to one run of the member. */
export class UserProbe {
  readonly #settings: AgentSettings;
  #hasUsers = false;
  #dueAtMs = 0;

  constructor(settings: AgentSettings) {
    this.#settings = { ...settings, credentials: { ...settings.credentials, cert: "", key: "" } };
  }

  /** Returns the result of the last read, and starts another in the background if one is due. */
  check(status: MemberStatus): true | undefined {
    // The revision is 1 until somebody adds a user, so most clusters are never asked.
    const { version = "", authRevision = 2 } = status;
    const matters = this.#settings.policy.takesBackups || findReleaseForUsers(version) !== undefined;
    const isOfInterest = authRevision > 1 && matters;
    if (isOfInterest && hasLeader(status) && performance.now() >= this.#dueAtMs) void this.#read(status);
    return this.#hasUsers || undefined;
  }

  async #read(status: MemberStatus): Promise<void> {
    this.#dueAtMs = Number.POSITIVE_INFINITY;
    const probe = new ReadProbe(this.#settings);
    const serves = await probe.check(status, WAIT_MS);
    probe.close();
    if (serves) this.#hasUsers = probe.needsLogin;
    // A rejected certificate is logged too.
    const isLogged = this.#hasUsers || serves === undefined;
    this.#dueAtMs = performance.now() + (isLogged ? PAUSE_MS.denied : PAUSE_MS.allowed);
  }
}
