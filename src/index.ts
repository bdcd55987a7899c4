/** The public API: everything that `import … from "quorate"` offers. */
import { warnIfStale } from "#lib/files/warn-if-stale.ts";

export type * from "#client/client-types.ts";
export { DiscoveryClient } from "#client/discovery-client.ts";
export { EnvironmentError, RefusedError } from "#lib/errors.ts";
export type { TokenDetails, TokenSummary } from "#wire/discovery/admin-api.ts";
export type { TokenStatus } from "#wire/discovery/token-status.ts";

warnIfStale();
