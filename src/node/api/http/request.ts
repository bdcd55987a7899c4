/** The handlers' view of a request. The gRPC server passes HTTP/2 requests on as HTTP/1.1. */

import type { IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import type { DetailedPeerCertificate, TLSSocket } from "node:tls";
import { BodyBuffer } from "#lib/bytes/body-buffer.ts";
import { getLane, type Lane } from "#lib/limits/scheduler.ts";
import { getCommonName } from "#net/pki/certificate-names.ts";
import type { ApiResponse } from "./response.ts";

export interface ApiRequest {
  readonly method: string;
  /** The decoded and cleaned path, as Go's `ServeMux` provides it. */
  readonly path: string;
  /** The raw query, without `?`. */
  readonly query: string;
  readonly lane: Lane;
  /** Returns a header by its lower-case name, or "" if it is missing. */
  header(name: string): string;
  /**
   * Reads the whole body. Call it only once.
   * @param done Receives the body, or undefined if it is longer than `bytesMax`. No more than that is buffered.
   * @param lost Called if the client disconnects before the end of the body.
   */
  readBody(
    bytesMax: number,
    done: (body: Buffer | undefined) => void,
    lost: (error: BodyLostError) => void,
  ): void;
  /** Returns the common names in the client's verified certificate chain, leaf first. */
  getCertificateNames(): readonly string[];
}

export type Handler = (request: ApiRequest) => ApiResponse | Promise<ApiResponse>;

/** The client disconnected in the middle of its request, so no response is needed. */
export class BodyLostError extends Error {
  constructor(options?: ErrorOptions) {
    super("the client disconnected before its request was complete", options);
    this.name = "BodyLostError";
  }
}

/** The maximum number of certificates that are read from a client's chain. */
const CHAIN_LENGTH_MAX = 16;

export class IncomingRequest implements ApiRequest {
  readonly method: string;
  readonly path: string;
  readonly query: string;
  readonly #incoming: IncomingMessage;

  constructor(incoming: IncomingMessage, path = "", query = "") {
    this.method = incoming.method ?? "GET";
    this.path = path;
    this.query = query;
    this.#incoming = incoming;
  }

  get lane(): Lane {
    return getLane(this.#incoming);
  }

  header(name: string): string {
    const value = this.#incoming.headers[name];
    return typeof value === "string" ? value : (value?.[0] ?? "");
  }

  readBody(
    bytesMax: number,
    done: (body: Buffer | undefined) => void,
    lost: (error: BodyLostError) => void,
  ): void {
    const incoming = this.#incoming;
    // A request without a body has already ended (`optimizeEmptyRequests`).
    if (incoming.readableEnded) {
      done(EMPTY);
      return;
    }
    // The client has already disconnected, perhaps during a password check, so no more events will fire.
    if (incoming.destroyed) {
      lost(new BodyLostError());
      return;
    }
    const body = new BodyBuffer();
    let bytes = 0;
    const { lane } = this;
    let isFinished = false;
    incoming.on("data", (chunk: Buffer) => {
      bytes += chunk.length;
      // Read and discard the excess, so that the client can receive the response.
      if (bytes > bytesMax) body.clear();
      else body.push(chunk);
      if (lane.takeTurn()) return;
      incoming.pause();
      lane.runLater(() => incoming.resume());
    });
    incoming.on("end", () => {
      isFinished = true;
      lane.run(() => done(bytes > bytesMax ? undefined : body.take()));
    });
    const fail = (cause?: Error): void => {
      if (isFinished) return;
      isFinished = true;
      lost(new BodyLostError(cause === undefined ? undefined : { cause }));
    };
    incoming.on("error", fail);
    incoming.on("close", fail);
  }

  getCertificateNames(): readonly string[] {
    const { socket } = this.#incoming;
    if (!isEncrypted(socket) || !socket.authorized) return [];
    const names: string[] = [];
    let certificate: DetailedPeerCertificate | undefined = socket.getPeerCertificate(true);
    while (certificate?.subject !== undefined && names.length < CHAIN_LENGTH_MAX) {
      names.push(getCommonName(certificate) ?? "");
      const issuer: DetailedPeerCertificate | undefined = certificate.issuerCertificate;
      certificate = issuer === certificate ? undefined : issuer;
    }
    return names;
  }
}

/** The size limit for the JSON bodies of the v2 API: members, users, roles and the log level. */
const JSON_BYTES_MAX = 1024 * 1024;

/**
 * Reads the body of a JSON request.
 * @returns undefined if the body is longer than `JSON_BYTES_MAX`.
 * @throws BodyLostError
 */
export function readJsonBody(request: ApiRequest): Promise<Buffer | undefined> {
  return new Promise((resolve, reject) => {
    request.readBody(JSON_BYTES_MAX, resolve, reject);
  });
}

/**
 * Tests a property instead of using `instanceof`, because the socket of an HTTP/2 request is not a real `TLSSocket`.
 */
export function isEncrypted(socket: Socket | TLSSocket): socket is TLSSocket {
  return "encrypted" in socket && socket.encrypted;
}

const EMPTY: Buffer = Buffer.alloc(0);
