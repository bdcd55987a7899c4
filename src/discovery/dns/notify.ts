/**
 * Notifies secondaries of zone changes (RFC 1996), so that they need not wait for their refresh interval. Changes in
 * quick succession share one NOTIFY. An unanswered NOTIFY is retried with exponential backoff.
 *
 * A secondary only accepts a NOTIFY from the address that it knows us by, and we cannot tell which of ours that is. So
 * after a refusal or a timeout we try the next one, and stay with the one that works.
 *
 * dns2 reads the responses. We use our own socket, because dns2's client can set neither the opcode nor the
 * source address.
 */

import { randomInt } from "node:crypto";
import { createSocket, type Socket } from "node:dgram";
import { isIPv6 } from "node:net";
import { Packet } from "dns2";
import type { Logger } from "pino";
import { type HostPort, joinHostPort } from "#lib/host-port.ts";
import { computeBackoffMs } from "#lib/limits/backoff.ts";
import { isLoopbackHost } from "#lib/local-host.ts";
import type { RRset } from "../rules/dns/dns-records.ts";
import { MessageWriter } from "./message.ts";
import { FLAG, MESSAGE_BYTES_MAX, OPCODE, RCODE, TYPE } from "./protocol.ts";

export interface NotifyTimes {
  /** The minimum time between NOTIFY messages for the same secondary and zone. */
  readonly intervalMs: number;
  /** The delay before the first retry. It doubles with each retry. */
  readonly retryMs: number;
  readonly retryMaxMs: number;
}

export const NOTIFY_TIMES: NotifyTimes = { intervalMs: 250, retryMs: 1_000, retryMaxMs: 60_000 };

/** The number of unanswered attempts after which a warning is logged. */
const WARN_AFTER_ATTEMPTS = 3;

export interface NotifyOptions {
  /** Our listen addresses. A NOTIFY is sent from one of them, because secondaries check its source. */
  readonly sources: readonly string[];
  /** Encodes a NOTIFY with the zone's current serial. */
  readonly write: (zone: string, id: number) => Uint8Array;
  readonly logger: Logger;
  readonly times?: NotifyTimes;
}

/** The notification state of one zone at one secondary. */
interface ZoneState {
  id: number;
  /** When the last NOTIFY was sent, by `performance.now()`. */
  sentAt: number;
  /** The number of unanswered attempts for the latest change. */
  attempts: number;
  /** The index of the socket to send from. */
  source: number;
  /** The number of our addresses that the secondary has refused in a row. */
  refusals: number;
  /** The timer for the next NOTIFY. Undefined once the secondary has acknowledged the latest change. */
  timer: NodeJS.Timeout | undefined;
}

/** Notifies one secondary, which is given by IP address. */
export class Notifier {
  readonly #target: HostPort;
  readonly #options: NotifyOptions;
  readonly #times: NotifyTimes;
  readonly #name: string;
  readonly #zones = new Map<string, ZoneState>();
  readonly #sockets: readonly Socket[];
  #hasWarned = false;
  #lastRcode = 0;

  constructor(target: HostPort, options: NotifyOptions) {
    const { logger } = options;
    this.#target = target;
    this.#options = options;
    this.#times = options.times ?? NOTIFY_TIMES;
    this.#name = joinHostPort(target.host, target.port);
    this.#sockets = listSourceAddresses(target.host, options.sources).map((address, source) =>
      createSocket(isIPv6(target.host) ? "udp6" : "udp4")
        .on("error", (error) => logger.warn({ secondary: this.#name, error }, "cannot send NOTIFY"))
        .on("message", (answer) => this.#handleAnswer(answer, source))
        .bind(0, address),
    );
  }

  notifyZones(zones: readonly string[]): void {
    for (const zone of zones) this.#notify(zone);
  }

  #notify(zone: string): void {
    const state = this.#zones.getOrInsert(zone, {
      id: 0,
      sentAt: Number.NEGATIVE_INFINITY,
      attempts: 0,
      source: 0,
      refusals: 0,
      timer: undefined,
    });
    // A first attempt is already scheduled and will cover this change.
    if (state.timer !== undefined && state.attempts === 0) return;
    state.attempts = 0;
    const waitMs = state.sentAt + this.#times.intervalMs - performance.now();
    if (waitMs > 0) this.#schedule(zone, state, waitMs);
    else this.#send(zone, state);
  }

  #schedule(zone: string, state: ZoneState, ms: number): void {
    clearTimeout(state.timer);
    state.timer = setTimeout(() => this.#send(zone, state), ms);
  }

  #send(zone: string, state: ZoneState): void {
    if (state.attempts === 0) state.id = randomInt(0x1_0000);
    else state.source = (state.source + 1) % this.#sockets.length;
    state.attempts++;
    state.sentAt = performance.now();
    // No callback is needed, because a failed send is retried like a lost datagram.
    this.#sockets[state.source]?.send(
      this.#options.write(zone, state.id),
      this.#target.port,
      this.#target.host,
    );
    const { retryMs, retryMaxMs } = this.#times;
    this.#schedule(zone, state, computeBackoffMs(state.attempts, { minMs: retryMs, maxMs: retryMaxMs }));
    if (state.attempts === WARN_AFTER_ATTEMPTS && !this.#hasWarned) {
      this.#hasWarned = true;
      const cure =
        "check --dns-secondary, the firewall and the secondary; see `quorate docs reference/dns add-a-secondary-name-server`";
      this.#options.logger.warn({ secondary: this.#name, zone, cure }, "a secondary does not answer NOTIFY");
    }
  }

  #handleAnswer(answer: Buffer, source: number): void {
    if (answer.length < Packet.HEADER_SIZE) return;
    const { id, qr, opcode, rcode } = Packet.Header.parse(answer);
    if (qr === 0 || opcode !== OPCODE.NOTIFY) return;
    for (const [zone, state] of this.#zones) {
      if (state.id !== id || state.attempts === 0) continue;
      clearTimeout(state.timer);
      state.timer = undefined;
      state.attempts = 0;
      this.#hasWarned = false;
      if (rcode !== 0 && ++state.refusals < this.#sockets.length) {
        state.source = (source + 1) % this.#sockets.length;
        this.#send(zone, state);
        continue;
      }
      state.source = source;
      state.refusals = 0;
      if (rcode !== 0 && rcode !== this.#lastRcode) {
        const cure = "check that the secondary has the zone, with this server as its primary";
        this.#options.logger.warn({ secondary: this.#name, zone, rcode, cure }, "a secondary refused NOTIFY");
      }
      this.#lastRcode = rcode;
    }
  }

  close(): void {
    for (const state of this.#zones.values()) clearTimeout(state.timer);
    this.#zones.clear();
    for (const socket of this.#sockets) socket.close();
  }
}

/** Returns the listen addresses to send from. If none fits, it returns one undefined, which lets the kernel choose. */
export function listSourceAddresses(target: string, sources: readonly string[]): (string | undefined)[] {
  const fitting = sources.filter(
    (source) =>
      isIPv6(source) === isIPv6(target) &&
      isLoopbackHost(source) === isLoopbackHost(target) &&
      source !== "0.0.0.0" &&
      source !== "::",
  );
  return fitting.length > 0 ? fitting : [undefined];
}

/** Encodes a NOTIFY. It includes the SOA record, which saves an up-to-date secondary a query (RFC 1996 §3.7). */
export function encodeNotify(zone: string, soa: RRset, id: number): Uint8Array {
  const header = { id, flags: FLAG.AA, opcode: OPCODE.NOTIFY, rcode: RCODE.NOERROR };
  const writer = new MessageWriter(header, MESSAGE_BYTES_MAX);
  writer.writeQuestion(zone, TYPE.SOA);
  writer.add("answer", soa);
  return writer.finish();
}
