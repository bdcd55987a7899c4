/** Starts quorate's programs as processes whose memory a test can measure. */

import { join } from "node:path";
import type { ConnectionOptions } from "node:tls";
import { openOperatorTls } from "#agent/api/port-tls.ts";
import { STREAMS_PER_CONNECTION_MAX } from "#discovery/config/limits.ts";
import { requireJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { silentLogger } from "#lib/log/logger.ts";
import type { Issued } from "#test/support/certificates.ts";
import { READY } from "#test/support/lab/etcd.ts";
import type { Lab } from "#test/support/lab/lab.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { Helper } from "#test/support/lab/rig/helper.ts";
import { getFreePort } from "#test/support/ports.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { getStoreFlags } from "#test/support/test-store.ts";
import type { Probe } from "./probe.ts";

const MAIN = join(import.meta.dirname, "../../../src/main.ts");
const PROBE = join(import.meta.dirname, "probe.ts");

export interface Server {
  readonly port: number;
  /** The port for DNS, or an agent's status port. */
  readonly otherPort: number;
  readonly streamsMax?: number;
  readonly tls?: ConnectionOptions;
  /** Returns the memory that is in use after a garbage collection. Default: the heap and the buffers. */
  readonly measureBytes: (scope?: "with native memory") => Promise<number>;
}

/** Starts quorate with the probe, and waits until it logs `ready`. */
async function run(
  lab: Lab,
  args: readonly string[],
  ready: RegExp,
  moreNodeFlags: readonly string[] = [],
): Promise<Server["measureBytes"]> {
  const nodeFlags = ["--expose-gc", "--no-flush-bytecode", "--single-threaded-gc", "--import", PROBE];
  const helper = new Helper<Probe>(lab, `quorate ${args[0]}`, [
    ...nodeFlags,
    ...moreNodeFlags,
    MAIN,
    ...args,
  ]);
  await helper.program.waitForOutput(ready);
  return (scope) => helper.call("measure", scope);
}

interface ServiceOptions {
  readonly certificate?: Issued | undefined;
  readonly memoryMib?: number;
  readonly nodeFlags?: readonly string[];
}

/** The test's own address is a trusted proxy, so that X-Forwarded-For counts. */
export async function startService(lab: Lab, options: ServiceOptions = {}): Promise<Server> {
  const { certificate, memoryMib = 2048, nodeFlags } = options;
  const [port, otherPort] = [await getFreePort(), await getFreePort()];
  const args = [
    "serve",
    ...getStoreFlags(createTemporaryFolder()),
    `--listen-http=${certificate === undefined ? "http" : "https"}://127.0.0.1:${port}`,
    ...(certificate === undefined
      ? []
      : [`--cert-file=${certificate.certFile}`, `--key-file=${certificate.keyFile}`]),
    `--listen-dns=127.0.0.1:${otherPort}`,
    "--trust-proxy=127.0.0.1",
    "--follow=off",
    "--rate-limit=0",
    "--client-limit=0",
    `--memory-limit=${memoryMib}`,
  ];
  const measureBytes = await run(lab, args, /ready to serve discovery requests/, nodeFlags);
  return {
    measureBytes,
    port,
    otherPort,
    streamsMax: STREAMS_PER_CONNECTION_MAX,
    ...(certificate && { tls: { rejectUnauthorized: false } }),
  };
}

async function buildNodeFlags(port: number, scheme = "http"): Promise<string[]> {
  const peerUrl = `${scheme}://127.0.0.1:${await getFreePort()}`;
  return [
    "--name=m",
    `--data-dir=${createTemporaryFolder()}`,
    `--listen-client-urls=${scheme}://127.0.0.1:${port}`,
    `--advertise-client-urls=${scheme}://127.0.0.1:${port}`,
    `--listen-peer-urls=${peerUrl}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
  ];
}

/** `otherPort` is the node's peer port. */
export async function startNode(lab: Lab): Promise<Server> {
  const port = await getFreePort();
  const flags = await buildNodeFlags(port);
  const measureBytes = await run(lab, ["node", ...flags, "--enable-v2", "--bcrypt-cost=4"], READY);
  return { measureBytes, port, otherPort: Number(flags.at(-1)?.split(":").at(-1)) };
}

/** Starts a proxy in front of a node. `otherPort` is the node's client port. */
export async function startProxy(lab: Lab): Promise<Server> {
  const node = await startNode(lab);
  const port = await getFreePort();
  const args = [
    "node",
    "--proxy=on",
    `--data-dir=${createTemporaryFolder()}`,
    `--listen-client-urls=http://127.0.0.1:${port}`,
    `--initial-cluster=m=http://127.0.0.1:${node.otherPort}`,
  ];
  const measureBytes = await run(lab, args, /ready to proxy client requests/);
  return { measureBytes, port, otherPort: node.port };
}

export async function startAgent(lab: Lab): Promise<Server> {
  const service = await Quorate.start(lab);
  const joinUrl = await service.newSignedToken(1);
  const [port, otherPort] = [await getFreePort(), await getFreePort()];
  const args = [
    "join",
    `--join-url=${joinUrl}`,
    `--agent-port=${port}`,
    `--listen-status=127.0.0.1:${otherPort}`,
    "--",
    "quorate",
    "node",
    ...(await buildNodeFlags(await getFreePort(), "https")),
  ];
  const measureBytes = await run(lab, args, READY);
  const tls = await openOperatorTls(undefined, requireJoinUrl(joinUrl).key, silentLogger);
  return { measureBytes, port, otherPort, tls: tls.options() };
}
