/** A cluster whose members speak TLS to each other and to clients. */
import { join } from "node:path";
import { getFreePort } from "../ports.ts";
import type { Lab } from "./lab.ts";
import type { Program } from "./program.ts";

export interface TlsMember {
  readonly program: Program;
  readonly port: number;
  readonly peerPort: number;
  /** Starts it again on its data, with other flags for TLS. */
  readonly restart: (flags: readonly string[]) => Promise<TlsMember>;
}

/** Starts members that serve https. Our nodes also serve http on the same address. @param flags Each member's TLS flags. */
export async function startTlsCluster(
  lab: Lab,
  commands: readonly (readonly string[])[],
  flags: (at: number) => readonly string[],
): Promise<TlsMember[]> {
  const ports = await Promise.all(
    commands.map(async () => [await getFreePort(), await getFreePort()] as const),
  );
  const all = ports.map(([, peerPort], at) => `m${at}=https://127.0.0.1:${peerPort}`).join(",");
  const start = (at: number, own: readonly string[]): TlsMember => {
    const [command = "", ...first] = commands[at] ?? [];
    const [port, peerPort] = ports[at] ?? [0, 0];
    const clients = `127.0.0.1:${port}`;
    const peers = `https://127.0.0.1:${peerPort}`;
    // With both schemes on one address, etcd 3.4 sometimes exits with "RegisterService after Server.Serve".
    const plain = first[0] === "node" ? `,http://${clients}` : "";
    const listen = ["--listen-client-urls", `https://${clients}${plain}`, "--listen-peer-urls", peers];
    const told = ["--advertise-client-urls", `https://${clients}`, "--initial-advertise-peer-urls", peers];
    const name = ["--name", `m${at}`, "--data-dir", join(lab.dir, `m${at}`), "--initial-cluster", all];
    const program = lab.start(`m${at}`, command, [
      ...first,
      ...name,
      ...listen,
      ...told,
      "--enable-v2",
      ...own,
    ]);
    const again = async (others: readonly string[]): Promise<TlsMember> => {
      await program.stop("SIGKILL");
      return start(at, others);
    };
    return { program, port, peerPort, restart: again };
  };
  return commands.map((_command, at) => start(at, flags(at)));
}
