/**
 * A host name that does not resolve. Its label is too long for DNS, so the lookup fails without asking the machine's name
 * server, which may be unreachable or invent an address.
 */
export const UNKNOWN_HOST = `${"x".repeat(64)}.invalid`;
