/** Starts the server that all tests of a vitest project share as their store: etcd if it is installed, or else a quorate node. */
import { join } from "node:path";
import type { TestProject } from "vitest/node";
import { findProgram, QUORATE } from "./lab/binaries.ts";
import { Lab } from "./lab/lab.ts";
import { getFreePort } from "./ports.ts";

/** A Unix socket is reachable from every network namespace. etcd requires a name with a port. */
const SOCKET = "store:0";

export async function setup(project: TestProject): Promise<() => Promise<void>> {
  const lab = new Lab();
  const etcd = findProgram("etcd");
  const flags = [
    `--listen-client-urls=unix://${SOCKET}`,
    `--advertise-client-urls=unix://${SOCKET}`,
    `--listen-peer-urls=http://127.0.0.1:${await getFreePort()}`,
    "--unsafe-no-fsync",
  ];
  const server =
    etcd.type === "found" && process.env["TEST_STORE_SERVER"] !== "quorate"
      ? lab.start("store", etcd.value, flags, { env: { GOGC: "400", GOMAXPROCS: "1" } })
      : lab.start("store", QUORATE, ["node", ...flags]);
  process.once("exit", () => server.kill("SIGKILL"));
  await server.waitForOutput(/ready to serve client requests/);
  project.config.env["TEST_STORE_ENDPOINT"] = `unix://${join(lab.dir, SOCKET)}`;
  return () => lab.close();
}
