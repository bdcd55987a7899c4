/**
 * Lets a real etcd look up the cluster's SRV records itself. Its resolver queries only port 53 of the servers in
 * /etc/resolv.conf, and an ordinary user can change neither. So the members run in a network namespace with their own
 * resolv.conf. Two relays forward DNS queries out of the namespace to the service, and connections into it to the
 * members' ports.
 */
import { writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { EnvironmentError } from "#lib/errors.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { IS_BUILT, PACKAGE_FOLDER } from "#lib/files/package-folder.ts";
import { NO_DEBUGGER_FLAG } from "#lib/start-thread.ts";
import type { Plan } from "./plan.ts";
import { type Reaper, SYSTEM_PATH } from "./reaper.ts";

const RELAY = resolve(PACKAGE_FOLDER, IS_BUILT ? "dist/relay.js" : "src/local-cluster/relay.ts");
/** `use-vc` selects TCP, which the relays forward. */
const RESOLV_CONF = "nameserver 127.0.0.1\noptions use-vc\n";
const ENVIRONMENT = { PATH: `${process.env["PATH"] ?? ""}:${SYSTEM_PATH}:/usr/sbin:/sbin` };

/**
 * Creates the namespace and starts the relays. The reaper ends the relays, and with them the namespace.
 * @param folder Receives the sockets and the resolver's settings.
 * @returns the start of a command line that runs a program inside the namespace.
 * @throws EnvironmentError cannot_form
 */
export async function openPrivateNetwork(
  plan: Plan,
  folder: string,
  reaper: Reaper,
): Promise<readonly string[]> {
  makeDirectory(folder);
  const resolvConf = resolve(folder, "resolv.conf");
  writeFileSync(resolvConf, RESOLV_CONF);
  const withResolver = [
    "unshare",
    "--mount",
    "sh",
    "-c",
    'mount --bind "$0" /etc/resolv.conf && exec "$@"',
    resolvConf,
  ];
  const withLoopback = ["sh", "-c", 'ip link set lo up && exec "$@"', "sh"];
  const ports = plan.members.flatMap(({ clientPort, peerPort }) => [clientPort, peerPort]);
  const relay = [process.execPath, NO_DEBUGGER_FLAG, RELAY, folder];
  const inside = [...relay, "53=dns.sock", ...ports.map((port) => `${port}.sock=${port}`)];
  const outside = [...relay, `dns.sock=${plan.dnsPort}`, ...ports.map((port) => `${port}=${port}.sock`)];

  const isRoot = process.getuid?.() === 0;
  const unshare = ["unshare", "--net", ...(isRoot ? [] : ["--user", "--map-root-user"])];
  const pid = await startRelay(
    [...unshare, ...withResolver, ...withLoopback, ...inside],
    reaper,
    (why) =>
      `etcd needs a network namespace to resolve this cluster's DNS records, and none can be created here (${why}). ` +
      "That takes Linux with user namespaces, unshare and ip. Leave out --dns or --etcd, or start each etcd with " +
      "`quorate join --name-server`",
  );
  await startRelay(outside, reaper, (why) => `cannot forward the members' ports: ${why}`);
  const user = isRoot ? [] : ["--user", "--preserve-credentials"];
  return ["nsenter", `--target=${pid}`, "--net", ...user, ...withResolver];
}

/** Starts a relay, and resolves to its process ID once it listens. */
function startRelay(
  command: readonly string[],
  reaper: Reaper,
  explain: (why: string) => string,
): Promise<number> {
  const child = reaper.spawn(command, ["ignore", "pipe", "pipe"], ENVIRONMENT);
  let errors = "";
  child.stderr?.setEncoding("utf8").on("data", (text: string) => {
    errors += text;
  });
  return new Promise((ready, failed) => {
    child.stdout?.once("data", () => {
      // Neither the relay nor its pipes may keep this process alive.
      child.unref();
      child.stdout?.destroy();
      child.stderr?.destroy();
      ready(child.pid ?? 0);
    });
    child.once("close", () => {
      const why = /^Error: .*/m.exec(errors)?.[0] ?? errors.trim().split("\n")[0];
      failed(new EnvironmentError("cannot_form", explain(why || "no reason given")));
    });
  });
}
