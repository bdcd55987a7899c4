import type { NodeConfig } from "#etcd/config/node-config.ts";
import type { Logger } from "#lib/log/logger.ts";
import type { Credentials } from "./cluster-access.ts";

/** A machine's settings, for its join and for all work beside its member. */
export interface JoinerOptions {
  readonly config: NodeConfig;
  /** For the member API. */
  readonly credentials: Credentials;
  /** The folder of the registration mark. */
  readonly markDir: string;
  /** Whether this process listens on the peer URLs before it is a member. */
  readonly listens: boolean;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}
