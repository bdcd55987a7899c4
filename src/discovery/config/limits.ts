/** The fixed limits of the discovery service. */

/** The largest token of a `--public` service. A change that would make it larger is rejected. */
export const PUBLIC_TOKEN_BYTES_MAX = 64 * 1024;

/** The service's limits. Pure. */
export const BODY_BYTES_MAX = 64 * 1024;
