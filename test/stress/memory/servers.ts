/** Starts quorate's programs as processes whose memory a test can measure. */
import { fork } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import type { ConnectionOptions } from "node:tls";
import { openOperatorTls } from "#agent/api/port-tls.ts";
import { requireJoinUrl } from "#client/signed/join-url.ts";
import { silentLogger } from "#lib/log/logger.ts";
import type { Issued } from "#test/support/certificates.ts";
import { eventually, observe } from "#test/support/lab/eventually.ts";
import { getFreePort } from "#test/support/ports.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { getStoreFlags } from "#test/support/test-store.ts";

const MAIN = join(import.meta.dirname, "../../../src/main.ts");
const PROBE = join(import.meta.dirname, "probe.ts");

export interface Server {
  readonly port: number;
  /** The port for DNS, or an agent's status port. */
  readonly otherPort: number;
  readonly tls?: ConnectionOptions;
  /** Returns the memory that is in use after a garbage collection. Default: the heap and the buffers. */
  readonly measureBytes: (scope?: "with native memory") => Promise<number>;
}

const stoppers: (() => Promise<void>)[] = [];

export async function stopServers(): Promise<void> {
  for (const stop of stoppers.splice(0).toReversed()) await stop();
}

function run(args: readonly string[]) {
  const execArgv = ["--expose-gc", "--no-flush-bytecode", "--single-threaded-gc", "--import", PROBE];
  const child = fork(MAIN, args, { execArgv, silent: true });
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream?.on("data", (text) => (output += String(text)));
  const exited = once(child, "exit");
  stoppers.push(async () => {
    // An agent must pass the signal on to its member. The probe keeps every process alive until it is disconnected.
    child.kill();
    if (child.connected) child.disconnect();
    await exited;
  });
  const readOutput = (): string => output;
  return {
    readOutput,
    waitForOutput: (text: string) =>
      eventually(text, () => Promise.resolve(observe(output).includes(text) || undefined)),
    async measureBytes(scope = "with buffers"): Promise<number> {
      child.send(scope);
      const [bytes] = await once(child, "message");
      return bytes as number;
    },
  };
}

/** The test's own address is a trusted proxy, so that X-Forwarded-For counts. */
export async function startService(certificate?: Issued): Promise<Server> {
  const [port, otherPort] = [await getFreePort(), await getFreePort()];
  const program = run([
    "serve",
    ...getStoreFlags(createTemporaryFolder()),
    `--listen-http=${certificate === undefined ? "http" : "https"}://127.0.0.1:${port}`,
    ...(certificate === undefined
      ? []
      : [`--cert-file=${certificate.certFile}`, `--key-file=${certificate.keyFile}`]),
    `--listen-dns=127.0.0.1:${otherPort}`,
    "--trust-proxy=127.0.0.1",
    "--rate-limit=0",
    "--client-limit=0",
    "--memory-limit=2048",
  ]);
  await program.waitForOutput("ready to serve discovery requests");
  return { ...program, port, otherPort, ...(certificate && { tls: { rejectUnauthorized: false } }) };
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
export async function startNode(): Promise<Server> {
  const port = await getFreePort();
  const flags = await buildNodeFlags(port);
  const program = run(["node", ...flags, "--enable-v2", "--bcrypt-cost=4"]);
  await program.waitForOutput("ready to serve client requests");
  return { ...program, port, otherPort: Number(flags.at(-1)?.split(":").at(-1)) };
}

/** Starts a proxy in front of a node. `otherPort` is the node's client port. */
export async function startProxy(): Promise<Server> {
  const node = await startNode();
  const port = await getFreePort();
  const program = run([
    "node",
    "--proxy=on",
    `--data-dir=${createTemporaryFolder()}`,
    `--listen-client-urls=http://127.0.0.1:${port}`,
    `--initial-cluster=m=http://127.0.0.1:${node.otherPort}`,
  ]);
  await program.waitForOutput("ready to proxy client requests");
  return { ...program, port, otherPort: node.port };
}

export async function startAgent(): Promise<Server> {
  const service = await startService();
  const creation = run(["new", "--signed", "--size=1", `--server=http://127.0.0.1:${service.port}`]);
  await creation.waitForOutput("quorate+http://");
  const [joinUrl = ""] = /quorate\+http:\/\/\S+/.exec(creation.readOutput()) ?? [];
  const [port, otherPort] = [await getFreePort(), await getFreePort()];
  const program = run([
    "join",
    `--join-url=${joinUrl}`,
    `--agent-port=${port}`,
    `--listen-status=127.0.0.1:${otherPort}`,
    "--",
    "quorate",
    "node",
    ...(await buildNodeFlags(await getFreePort(), "https")),
  ]);
  await program.waitForOutput("ready to serve client requests");
  const tls = await openOperatorTls(undefined, requireJoinUrl(joinUrl).key, silentLogger);
  return { ...program, port, otherPort, tls: tls.options() };
}
