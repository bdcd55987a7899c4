/** Starts a victim, and measures an ordinary client before and during an attack. */
import { createSocket } from "node:dgram";
import { EventEmitter, once } from "node:events";
import { readFileSync, symlinkSync } from "node:fs";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Lab } from "#test/support/lab/lab.ts";
import type { Program } from "#test/support/lab/program.ts";
import { freePort } from "#test/support/ports.ts";
import { ATTACKS, domainOf, newToken, srvQuery } from "./attacks.ts";
import { FORM, HOST, sendOk } from "./traffic.ts";

export interface Latency {
  readonly medianMs: number;
  readonly worstMs: number;
  /** The errors of the requests that failed. */
  readonly failures: readonly string[];
}

export interface Measurement {
  readonly quiet: Latency;
  readonly attacked: Latency;
  /** The peak resident memory of the largest process; NaN if a process has ended. */
  readonly peakMegabytes: number;
}

export interface MeasureOptions {
  readonly seconds: number;
  readonly nodes: number;
  /** The built checkout to attack. The default is this one. */
  readonly checkout?: string | undefined;
}

interface Target {
  readonly programs: readonly Program[];
  readonly port: number;
  readonly dnsPort: number;
  /** One operation of the ordinary client. */
  readonly probe: (signal: AbortSignal) => Promise<unknown>;
}

const RECOMMENDED_FLAGS =
  "--rate-limit 2 --registration-limit 100 --client-limit 200 --token-ttl 24h --report-ttl 720h --max-size 9 --allow-custom-tokens=false --dns-rate-limit 200";
const PACKAGE = ["bin", "dist", "docs", "migrations", "public", "src", "package.json", "README.md"];
const PROBE_INTERVAL_MS = 17;
const PROBE_TIMEOUT_MS = 20_000;

export async function measureAttack(name: string, options: MeasureOptions): Promise<Measurement> {
  const lab = new Lab();
  try {
    return await measureIn(lab, name, options);
  } finally {
    await lab.close();
  }
}

async function measureIn(lab: Lab, name: string, options: MeasureOptions): Promise<Measurement> {
  const { seconds, nodes, checkout = join(import.meta.dirname, "../../..") } = options;
  const root = ATTACKS[name]?.needsCopy === true ? await copyPackage(lab, checkout) : checkout;
  const quorate = resolve(root, "bin/quorate");
  const kind = ATTACKS[name]?.target;
  const { programs, port, dnsPort, probe } =
    kind === "node"
      ? await startCluster(lab, quorate, nodes)
      : await startService(lab, quorate, kind === "service" ? RECOMMENDED_FLAGS.split(" ") : []);

  // Code that has not warmed up would make the quiet period look slow, and the attack harmless.
  await measureLatency(probe, sleep((seconds * 1000) / 8));
  const quiet = await measureLatency(probe, sleep((seconds * 1000) / 4));
  const victim = JSON.stringify({ port, dnsPort, installation: lab.dir });
  const attacker = lab.start("attacker", process.execPath, [
    join(import.meta.dirname, "attacker.ts"),
    name,
    victim,
    String(seconds),
  ]);
  await attacker.says(/^attacking$/m);
  const attacked = await measureLatency(probe, attacker.exited);
  if ((await attacker.exited).code !== 0) throw new Error(attacker.tail());
  return { quiet, attacked, peakMegabytes: Math.max(...programs.map(peakMegabytesOf)) };
}

/** @returns the folder of the copy. */
async function copyPackage(lab: Lab, checkout: string): Promise<string> {
  await lab.ok("cp", ["-a", ...PACKAGE.map((file) => join(checkout, file)), lab.dir]);
  symlinkSync(join(checkout, "node_modules"), join(lab.dir, "node_modules"));
  return lab.dir;
}

/** Probes on a fixed schedule. A client that waited for each response would record a long stall as one slow request. */
async function measureLatency(probe: Target["probe"], until: Promise<unknown>): Promise<Latency> {
  const failures: string[] = [];
  const time = async (): Promise<number> => {
    const start = performance.now();
    await probe(AbortSignal.timeout(PROBE_TIMEOUT_MS)).catch((error: unknown) =>
      failures.push(String(error)),
    );
    return performance.now() - start;
  };
  const probes = [time()];
  const timer = setInterval(() => probes.push(time()), PROBE_INTERVAL_MS);
  await until;
  clearInterval(timer);
  const times = (await Promise.all(probes)).toSorted((a, b) => a - b);
  return { medianMs: times[times.length >> 1] ?? 0, worstMs: times.at(-1) ?? 0, failures };
}

/** The ordinary client reads its own token over HTTP and DNS. */
async function startService(lab: Lab, quorate: string, flags: readonly string[]): Promise<Target> {
  const [port, dnsPort] = [await freePort(), await freePort()];
  const listen = [`--listen-http=${urlOf(port)}`, `--listen-dns=${HOST}:${dnsPort}`];
  const program = lab.start("service", quorate, ["serve", ...listen, ...flags]);
  await program.says(/ready to serve discovery requests/);
  const token = await newToken(port, 1);
  await sendOk({ port, method: "PUT", path: `/${token}/1`, headers: FORM }, "value=a=http://a.test:2380");
  const domain = await domainOf(port, token);
  const replies = new EventEmitter().setMaxListeners(0);
  const socket = createSocket("udp4", (reply) => replies.emit(String(reply.readUInt16BE())));
  lab.onClose(() => socket.close());
  let id = 0;
  const probe = (signal: AbortSignal): Promise<unknown> => {
    id = (id + 1) % 65_536;
    socket.send(srvQuery(domain, id), dnsPort, HOST);
    return Promise.all([once(replies, String(id), { signal }), sendOk({ port, path: `/${token}`, signal })]);
  };
  return { programs: [program], port, dnsPort, probe };
}

/** The leader is attacked, and the ordinary client writes a key to it. */
async function startCluster(lab: Lab, quorate: string, size: number): Promise<Target> {
  const members = await Promise.all(
    Array.from({ length: size }, async (_, at) => ({
      name: `n${at}`,
      port: await freePort(),
      peer: urlOf(await freePort()),
    })),
  );
  const programs = members.map(({ name, port, peer }) =>
    lab.start(name, quorate, [
      "node",
      `--name=${name}`,
      `--listen-client-urls=${urlOf(port)}`,
      `--advertise-client-urls=${urlOf(port)}`,
      `--listen-peer-urls=${peer}`,
      `--initial-advertise-peer-urls=${peer}`,
      `--initial-cluster=${members.map((member) => `${member.name}=${member.peer}`).join(",")}`,
    ]),
  );
  await Promise.all(programs.map((program) => program.says(/ready to serve client requests/)));
  for (const { port } of members) {
    if (!(await sendOk({ port, path: "/metrics" })).includes("\netcd_server_is_leader 1")) continue;
    const probe = (signal: AbortSignal): Promise<unknown> =>
      sendOk({ port, method: "POST", path: "/v3/kv/put", signal }, '{"key":"YQ==","value":"Yg=="}');
    return { programs, port, dnsPort: 0, probe };
  }
  throw new Error("the cluster has no leader");
}

const urlOf = (port: number): string => `http://${HOST}:${port}`;

function peakMegabytesOf({ pid, running }: Program): number {
  const status = running ? readFileSync(`/proc/${pid}/status`, "utf8") : "";
  return (Number(/VmHWM:\s*(\d+)/.exec(status)?.[1]) * 1024) / 1e6;
}
