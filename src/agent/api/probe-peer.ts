/** Finds out whether a member may be running at a peer URL, without relying on its agent. */
import { once } from "node:events";
import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { openSocket } from "#wire/client/dial.ts";
import { type DialTarget, parseDialTarget } from "#wire/client/dial-target.ts";
import { finishRequest, startRequest } from "#wire/client/http-request.ts";
import { isUnknownAuthority } from "#wire/pki/tls-error.ts";
import type { PeerProbeResult } from "../rules/machine-survey.ts";
import {
  CERTIFICATE_REJECTED,
  CLOSED,
  OTHER_PROGRAM,
  TIMED_OUT,
  toCertificateFailure,
  toConnectionFailure,
} from "./connection-failure.ts";
import { CONNECT_TIMEOUT_MS, limitWait } from "./limit-wait.ts";
import type { CallerTls } from "./port-tls.ts";

type ProbeTls = Pick<CallerTls, "options" | "hasOwnCa">;

/** A member that takes longer to respond counts as listening, which is the safe assumption. */
const ANSWER_TIMEOUT_MS = 2000;
/** A port forwarder accepts connections for a dead member, but closes them within this time. */
const STAYS_OPEN_MS = 300;
const LISTENING: PeerProbeResult = { type: "listening" };

/**
 * Probes a peer URL, and never rejects. It sends its request even if the server's certificate is invalid, because a
 * member with an expired certificate still accepts writes over its old connections.
 * @param tls Undefined if the caller has no certificate.
 */
export async function probePeer(
  url: string,
  tls: ProbeTls | undefined,
  signal: AbortSignal,
): Promise<PeerProbeResult> {
  const target = parseDialTarget(url);
  if (target === undefined) return { type: "error", text: "invalid peer URL" };
  let socket: Socket | undefined;
  try {
    socket = openSocket(target, { tls: () => ({ ...tls?.options(), rejectUnauthorized: false }) });
    await limitWait(socket.on("error", ignore), CONNECT_TIMEOUT_MS, signal, once(socket, "connect"));
    const answer = await limitWait(socket, ANSWER_TIMEOUT_MS, signal, queryPeer(socket, target, tls)).catch(
      toConnectionFailure,
    );
    // The kernel accepts connections for a process that is paused or still replays its log.
    if (answer === TIMED_OUT) return LISTENING;
    return answer === CLOSED && (await isKeptOpen(target, signal)) ? LISTENING : answer;
  } catch (error) {
    return toConnectionFailure(error);
  } finally {
    socket?.destroy();
  }
}

async function queryPeer(
  socket: Socket,
  target: DialTarget,
  tls: ProbeTls | undefined,
): Promise<PeerProbeResult> {
  if (!target.secure) return (await readClusterId(socket, target)) ?? OTHER_PROGRAM;
  await once(socket, "secureConnect");
  const { authorized, authorizationError } = socket as TLSSocket;
  const answer = await readClusterId(socket, target).catch(toConnectionFailure);
  if (answer?.type === "member") return answer;
  // Only the operator's own CA can rule out a member. A server that the derived CA does not verify may still be a
  // member that has its own CA, or another of the cluster's secrets.
  if (tls?.hasOwnCa && !authorized) {
    const reason = String(authorizationError);
    return isUnknownAuthority(reason) ? OTHER_PROGRAM : toCertificateFailure(reason);
  }
  // etcd closes the connection without an alert if the caller's address is not in its certificate.
  if (answer === CLOSED) return CERTIFICATE_REJECTED;
  return answer ?? (tls !== undefined && authorized ? LISTENING : OTHER_PROGRAM);
}

/** Requests `/members` and reads the cluster ID from the response's header. Returns undefined if there is none. */
async function readClusterId(socket: Socket, target: DialTarget): Promise<PeerProbeResult | undefined> {
  const headers = target.socketPath === undefined ? {} : { Host: "localhost" };
  const response = await finishRequest(
    startRequest({ target, socket, method: "GET", path: "/members", headers }),
  );
  const id = String(response.headers["x-etcd-cluster-id"]);
  return /^[0-9a-f]{1,16}$/i.test(id)
    ? { type: "member", clusterId: BigInt(`0x${id}`).toString(16) }
    : undefined;
}

async function isKeptOpen(target: DialTarget, signal: AbortSignal): Promise<boolean> {
  const socket = openSocket({ ...target, secure: false }, {}).on("error", ignore);
  await limitWait(socket, CONNECT_TIMEOUT_MS, signal, once(socket, "connect"));
  const end = await limitWait(socket, STAYS_OPEN_MS, signal, once(socket.resume(), "close")).catch(
    toConnectionFailure,
  );
  return end === TIMED_OUT;
}

const ignore = (): void => undefined;
