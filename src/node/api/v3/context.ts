/** The parts that the v3 services share. `createV3Api` creates them once. */
import type { Logger } from "#lib/log/logger.ts";
import type { Authenticator } from "./authenticator.ts";
import type { V3Ports } from "./node-port.ts";
import type { OpenStreams } from "./open-streams.ts";
import type { Proposer } from "./proposer.ts";
import type { RequestTimers } from "./request-timers.ts";
import type { ResponseHeaders } from "./response-headers.ts";
import type { RootOnly } from "./root-only.ts";

export interface V3Context extends V3Ports {
  readonly authenticator: Authenticator;
  readonly proposer: Proposer;
  readonly rootOnly: RootOnly;
  readonly headers: ResponseHeaders;
  readonly streams: OpenStreams;
  readonly timers: RequestTimers;
  readonly logger: Logger;
}
