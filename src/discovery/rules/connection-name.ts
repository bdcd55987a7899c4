/**
 * A load balancer names each client connection in this header. A v3 registration that is retried after a lost response
 * has the same name, while a registration from a restarted member has a different name. Nothing in etcd's v3 requests
 * tells these cases apart.
 */
export const CONNECTION_HEADER = "x-quorate-connection";

/** A longer name is ignored, because it would be stored with the member. */
const NAME_LENGTH_MAX = 128;

/** Returns the name in the header, or undefined if the header is missing or too long. */
export function parseConnectionName(header = ""): string | undefined {
  return header === "" || header.length > NAME_LENGTH_MAX ? undefined : header;
}
