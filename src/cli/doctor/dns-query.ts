/** Doctor's DNS lookups. Queries to a specific name server use dns2, which exposes flags and referrals. */

import { connect, isIPv6 } from "node:net";
import { Packet, UDPClient } from "dns2";
import { openResolver } from "#lib/resolver.ts";

const PORT = 53;
/** A UDP query is sent again, because a datagram may get lost. */
const DNS_TRIES = 2;

type RecordType = "SRV" | "SOA" | "A" | "AAAA";

/** Returns the resolver that a member would use. */
export const openTimedResolver = (timeoutMs: number): ReturnType<typeof openResolver> =>
  openResolver({ timeout: Math.ceil(timeoutMs / DNS_TRIES), tries: DNS_TRIES });

/** Queries a name server without recursion. Returns undefined if no answer arrives in time. */
export async function queryServer(
  address: string,
  name: string,
  type: RecordType,
  timeoutMs: number,
): Promise<Packet | undefined> {
  const query = UDPClient({
    dns: address,
    port: PORT,
    socketType: isIPv6(address) ? "udp6" : "udp4",
    timeout: timeoutMs / DNS_TRIES,
    retryOverTCP: false,
  });
  for (let tries = 0; tries < DNS_TRIES; tries++) {
    const answer = await query(name, type, Packet.CLASS.IN, { recursive: false }).catch(() => undefined);
    if (answer !== undefined)
      return answer.header.tc === 0 ? answer : queryOverTcp(address, name, type, timeoutMs);
  }
  return undefined;
}

/**
 * Queries a name server over TCP. This does not use dns2's own TCP client, which has no timeout and cannot connect to
 * an IPv6 address.
 */
export async function queryOverTcp(
  host: string,
  name: string,
  type: RecordType,
  timeoutMs: number,
): Promise<Packet | undefined> {
  const query = new Packet();
  query.questions.push(new Packet.Question(name, Packet.TYPE[type], Packet.CLASS.IN));
  const message = query.toBuffer();
  const socket = connect({ host, port: PORT, signal: AbortSignal.timeout(timeoutMs) });
  try {
    socket.write(Buffer.concat([Uint8Array.of(message.length >> 8, message.length), message]));
    return Packet.parse(await Packet.readStream(socket));
  } catch {
    return undefined;
  } finally {
    socket.destroy();
  }
}
