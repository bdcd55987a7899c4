/** The files of the certificates that a machine issues for itself. */
import { join } from "node:path";

/** A certificate shares its file with its key, so that one rename replaces both. */
export type TlsPaths = Readonly<Record<"peerCa" | "clientCa" | "peer" | "server" | "root", string>>;

export function getTlsPaths(folder: string): TlsPaths {
  return {
    peerCa: join(folder, "peer-ca.pem"),
    clientCa: join(folder, "client-ca.pem"),
    peer: join(folder, "peer.pem"),
    server: join(folder, "server.pem"),
    root: join(folder, "root.pem"),
  };
}
