/**
 * The server and client TLS interfaces. Both check the certificate files for every new connection, so renewed
 * certificates take effect without a restart (etcd `client/pkg/transport/listener.go`).
 */
import type { ConnectionOptions, SecureContextOptions, TLSSocket } from "node:tls";

export interface ServerTls {
  /** Whether clients must present a certificate from a trusted CA. */
  readonly clientCertAuth: boolean;
  /** Returns the options for a new connection: the same object until the files change. */
  material(): SecureContextOptions;
  /**
   * Checks a verified client for revocation, allowed names and its address. Call it once, right after the handshake.
   * @returns undefined if no checks are configured, and otherwise a promise that rejects with etcd's error message if
   * the client is not admitted.
   * @throws Error synchronously in the cases where etcd rejects the client during the handshake, and therefore sends an
   * alert.
   */
  admit(socket: TLSSocket): Promise<void> | undefined;
}

export interface ClientTls {
  /** Returns options for `tls.connect` or `https.request`. Call it for each connection. */
  readonly options: () => Pick<
    ConnectionOptions,
    "secureContext" | "rejectUnauthorized" | "checkServerIdentity"
  >;
}

/** A node's TLS setup for either clients (`--cert-file` and related flags) or peers (`--peer-cert-file`). */
export interface TlsSide {
  /** Undefined without a certificate, in which case the node cannot listen on https. */
  readonly server: ServerTls | undefined;
  readonly client: ClientTls;
}

/** Paths of PEM files; empty for none. */
export interface TlsFiles {
  /** Replaces the system's certificate authorities. */
  readonly caFile: string;
  readonly certFile: string;
  readonly keyFile: string;
}

export const NO_TLS: TlsFiles = { caFile: "", certFile: "", keyFile: "" };
