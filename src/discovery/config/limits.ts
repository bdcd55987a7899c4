/** The service's limits. Pure. */
export const BODY_BYTES_MAX = 64 * 1024;
