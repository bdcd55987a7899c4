/**
 * What this room gives to the rooms above: TLS as a server and as a client. Both look at the certificate files whenever
 * a connection begins, so that renewed ones count for new connections, without a restart (etcd
 * `client/pkg/transport/listener.go`).
 */
import type { ConnectionOptions, SecureContextOptions, TLSSocket } from "node:tls";

export interface ServerTls {
  /** Whether clients must show a certificate of a trusted authority. */
  readonly clientCertAuth: boolean;
  /** What a connection that begins now is served with: the same object until the files change. */
  material(): SecureContextOptions;
  /**
   * What a client must fulfil besides having shown a certificate that its authority signed: revocation, allowed names,
   * its address. Asked once, when the handshake has ended and before anything is served.
   * @returns undefined when there is nothing to ask. Rejects with the reason, in etcd's words.
   * @throws Error with the reason, where etcd refuses in the midst of the handshake, and so with an alert.
   */
  admit(socket: TLSSocket): Promise<void> | undefined;
}

export interface ClientTls {
  /** To be spread into what `tls.connect` or `https.request` is told, anew for each connection. */
  readonly options: () => Pick<
    ConnectionOptions,
    "secureContext" | "rejectUnauthorized" | "checkServerIdentity"
  >;
}

/** One side of a node, towards its clients or its peers: `--cert-file` and its family, or `--peer-cert-file` and its. */
export interface TlsSide {
  /** undefined: no certificate was given, so nothing can be listened to on https. */
  readonly server: ServerTls | undefined;
  readonly client: ClientTls;
}
