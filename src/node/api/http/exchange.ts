/** A request as the handlers see it, whatever it came by: HTTP/1.1 or one stream of an HTTP/2 connection. */
import type { IncomingMessage } from "node:http";
import type { Http2ServerRequest } from "node:http2";
import type { Socket } from "node:net";
import type { DetailedPeerCertificate, TLSSocket } from "node:tls";
import { BodyBuffer } from "../../../lib/body-buffer.ts";
import type { Answer } from "./answer.ts";

export interface Exchange {
  readonly method: string;
  /** Decoded and clean, as Go's `ServeMux` hands it on. */
  readonly path: string;
  /** As it was sent, without `?`. */
  readonly query: string;
  /** @param name In lower case. @returns empty when it was not sent. */
  header(name: string): string;
  /**
   * Reads the whole body, once.
   * @param done Given it, or undefined when it is longer than `bytesMax`: no more than that is ever kept.
   * @param lost The client went away in the middle of it.
   */
  readBody(
    bytesMax: number,
    done: (body: Buffer | undefined) => void,
    lost: (error: BodyLostError) => void,
  ): void;
  /** The common names of the certificates by which the client has proved who it is, its own first. */
  certificateNames(): readonly string[];
}

export type Handler = (exchange: Exchange) => Answer | Promise<Answer>;

/** The client went away in the middle of its request: nobody reads the answer. */
export class BodyLostError extends Error {
  constructor(options?: ErrorOptions) {
    super("the client went away before its request was complete", options);
    this.name = "BodyLostError";
  }
}

/** After this much of a body, other clients get a turn. libuv would otherwise read 2 MiB at a time. */
const TURN_BYTES = 128 * 1024;
/** A chunk costs at least as much time as this many bytes. */
const CHUNK_COST_MIN = 256;

/** A chain of certificates is not followed further than this. */
const CHAIN_LENGTH_MAX = 16;

export class NodeExchange implements Exchange {
  readonly method: string;
  readonly path: string;
  readonly query: string;
  readonly #incoming: IncomingMessage | Http2ServerRequest;

  constructor(incoming: IncomingMessage | Http2ServerRequest, path: string, query: string) {
    this.method = incoming.method ?? "GET";
    this.path = path;
    this.query = query;
    this.#incoming = incoming;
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
    // Who sends no body need not wait for its end (`optimizeEmptyRequests`).
    if (incoming.readableEnded) {
      done(EMPTY);
      return;
    }
    // Gone before it was asked for, as while a password was being checked: nothing more will be heard of it.
    if (incoming.destroyed) {
      lost(new BodyLostError());
      return;
    }
    const body = new BodyBuffer();
    let bytes = 0;
    let turnBytes = 0;
    let isOver = false;
    incoming.on("data", (chunk: Buffer) => {
      bytes += chunk.length;
      // What still comes is read and thrown away, so that the answer can be taken.
      if (bytes > bytesMax) body.clear();
      else body.push(chunk);
      turnBytes += Math.max(chunk.length, CHUNK_COST_MIN);
      if (turnBytes < TURN_BYTES) return;
      turnBytes = 0;
      incoming.pause();
      setImmediate(() => incoming.resume());
    });
    incoming.on("end", () => {
      isOver = true;
      if (bytes > bytesMax) done(undefined);
      else done(body.take());
    });
    const fail = (cause?: Error): void => {
      if (isOver) return;
      isOver = true;
      lost(new BodyLostError(cause === undefined ? undefined : { cause }));
    };
    incoming.on("error", fail);
    incoming.on("close", fail);
  }

  certificateNames(): readonly string[] {
    const { socket } = this.#incoming;
    if (!isEncrypted(socket) || !socket.authorized) return [];
    const names: string[] = [];
    let certificate: DetailedPeerCertificate | undefined = socket.getPeerCertificate(true);
    while (certificate?.subject !== undefined && names.length < CHAIN_LENGTH_MAX) {
      const name: string | string[] = certificate.subject.CN ?? "";
      // Of several the last one, as in Go.
      names.push(typeof name === "string" ? name : (name.at(-1) ?? ""));
      const issuer: DetailedPeerCertificate | undefined = certificate.issuerCertificate;
      certificate = issuer === certificate ? undefined : issuer;
    }
    return names;
  }
}

/** The host that the client means, with its port; HTTP/2 has a name of its own for that header. */
export function hostOf({ headers }: IncomingMessage | Http2ServerRequest): string {
  const authority = headers[":authority"];
  return typeof authority === "string" ? authority : (headers.host ?? "");
}

/** Over HTTP/2 the socket is a stand-in for the real one. */
export function isEncrypted(socket: Socket | TLSSocket): socket is TLSSocket {
  return "encrypted" in socket && socket.encrypted;
}

const EMPTY: Buffer = Buffer.alloc(0);
