/** The address and certificate name of a connection's client, computed on first use. */
import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { formatRemoteAddress } from "#lib/host-port.ts";
import { getCommonName } from "#net/pki/certificate-names.ts";

export class ClientIdentity {
  readonly #socket: Socket;
  #address: string | undefined;
  /** `null` if the client has no verified certificate. */
  #commonName: string | null | undefined;

  constructor(socket: Socket) {
    this.#socket = socket;
  }

  /** For example `127.0.0.1:51234`. Empty for a Unix socket, or if the socket closed before the first use. */
  get address(): string {
    this.#address ??= formatRemoteAddress(this.#socket);
    return this.#address;
  }

  /** The certificate's common name, or the last one if it has several. */
  get commonName(): string | undefined {
    if (this.#commonName === undefined) this.#commonName = getVerifiedCommonName(this.#socket) ?? null;
    return this.#commonName ?? undefined;
  }
}

function getVerifiedCommonName(socket: Socket | TLSSocket): string | undefined {
  if (!("getPeerX509Certificate" in socket) || !socket.authorized) return undefined;
  return getCommonName(socket.getPeerCertificate());
}
