/** Who is at the other end of a connection: asked for seldom, and then often. */
import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { joinHostPort } from "../../lib/host-port.ts";

export class ClientIdentity {
  readonly #socket: Socket;
  #address: string | undefined;
  /** `null`: the client has shown no certificate that was verified. */
  #commonName: string | null | undefined;

  constructor(socket: Socket) {
    this.#socket = socket;
  }

  /** `127.0.0.1:51234`; empty for a socket file, and for one that had gone when this was first asked. */
  get address(): string {
    this.#address ??= addressOf(this.#socket);
    return this.#address;
  }

  /** Of the certificate; the first, where it has several. */
  get commonName(): string | undefined {
    if (this.#commonName === undefined) this.#commonName = commonNameOf(this.#socket) ?? null;
    return this.#commonName ?? undefined;
  }
}

function addressOf({ remoteAddress: host, remotePort: port }: Socket): string {
  if (host === undefined) return "";
  return joinHostPort(host, port ?? 0);
}

function commonNameOf(socket: Socket | TLSSocket): string | undefined {
  if (!("getPeerX509Certificate" in socket) || !socket.authorized) return undefined;
  const subject = socket.getPeerCertificate().subject as { readonly CN?: string | string[] } | undefined;
  const name = subject?.CN;
  return typeof name === "string" ? name : name?.[0];
}
