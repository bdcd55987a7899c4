/**
 * A load balancer names each client connection in this header. A registration that is retried after a lost response has
 * the same name, and one from a restarted member has another. etcd's own requests do not tell these cases apart.
 */
export const CONNECTION_HEADER = "x-quorate-connection";

/** A longer name is ignored, because it would be stored with the member. */
const NAME_LENGTH_MAX = 128;

/** @returns undefined for a missing or overlong header. */
export function connectionNameOf(header = ""): string | undefined {
  return header === "" || header.length > NAME_LENGTH_MAX ? undefined : header;
}
