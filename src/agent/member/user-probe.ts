/**
 * Finds out whether the cluster has enabled its users, which matters for backups, for a plain client URL, and on a release
 * of etcd that does not confine them. etcd 3.4 has no call for that, and later releases write a log entry for it. So the
 * probe reads a key with the member's own certificate, which names no user, and sees whether that is denied.
 */
import type { Logger } from "pino";
import { isLocalUrl, isPlainUrl } from "../rules/contact.ts";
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
  readonly #logger: Logger;
  /** The plain client URLs that other machines can reach. Empty once the probe has warned of them. */
  #plainUrls: readonly string[];
  #hasUsers = false;
  #dueAtMs = 0;

  constructor(settings: AgentSettings, logger: Logger) {
    this.#settings = { ...settings, credentials: { ...settings.credentials, cert: "", key: "" } };
    this.#logger = logger;
    const { listenClientUrls, listenClientHttpUrls } = settings.member;
    const urls = [...listenClientUrls, ...listenClientHttpUrls].map(({ text }) => text);
    this.#plainUrls = urls.filter((url) => isPlainUrl(url) && !isLocalUrl(url));
  }

  /** Returns the result of the last read, and starts another in the background if one is due. */
  check(status: MemberStatus): true | undefined {
    // The revision is 1 until somebody adds a user, so most clusters are never asked.
    const { version = "", authRevision = 2 } = status;
    const matters = this.#settings.policy.takesBackups || findReleaseForUsers(version) !== undefined;
    const isOfInterest = (authRevision > 1 && matters) || this.#plainUrls.length > 0;
    if (isOfInterest && hasLeader(status) && performance.now() >= this.#dueAtMs) void this.#read(status);
    return this.#hasUsers || undefined;
  }

  async #read(status: MemberStatus): Promise<void> {
    this.#dueAtMs = Number.POSITIVE_INFINITY;
    const probe = new ReadProbe(this.#settings);
    const serves = await probe.check(status, WAIT_MS);
    probe.close();
    if (serves) this.#hasUsers = probe.needsLogin;
    if (serves && !this.#hasUsers) this.#warnOfPlainUrls();
    // A rejected certificate is logged too.
    const isLogged = this.#hasUsers || serves === undefined;
    this.#dueAtMs = performance.now() + (isLogged ? PAUSE_MS.denied : PAUSE_MS.allowed);
  }

  #warnOfPlainUrls(): void {
    if (this.#plainUrls.length === 0) return;
    this.#logger.warn(
      { urls: this.#plainUrls },
      "anybody who reaches this plain client URL can read and change all data, because users are not enabled; " +
        "remove the URL, or enable users (see `quorate docs bootstrap/clients clients-without-a-certificate`)",
    );
    this.#plainUrls = [];
  }
}
