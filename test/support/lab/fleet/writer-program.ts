/**
 * Writes new keys through every member that DNS lists, or through a list of URLs, and prints `KEY TIME REVISION` for
 * each acknowledged write.
 * Each member has its own loop, so a gap in the output is the cluster's, and not that of a client's failover.
 * With a value size, the same transaction overwrites one of a few other keys, and the line ends with `KEY BYTES`.
 * SIGUSR2 begins a burst, and ends it again. The credentials are in etcdctl's variables.
 */

import { resolveSrv } from "node:dns/promises";
import { readFileSync } from "node:fs";
import { sendRequest } from "../rig/http.ts";
import { pause } from "../rig/time.ts";

const LOOKUP_MS = 1000;
/** etcd would wait 7 s for a write that it has forwarded to a dead leader. */
const WRITE_TIMEOUT_MS = 500;
const LOGIN_TIMEOUT_MS = 5000;
const OVERWRITTEN_KEYS = 16;
/** A burst of large values is slow enough that a test can end it at a certain size of the database. */
const LARGE_BURST = { pauseMs: 150, bytes: 64 * 1024 };

interface GatewayResponse {
  readonly token?: string;
  readonly header?: { readonly revision: string };
  readonly message?: string;
}

const [records = "", pauseMs, valueBytes] = process.argv.slice(2);
const password = process.env["ETCDCTL_USER"]?.split(":")[1];
const tls = { ca: readNamedFile("CACERT"), cert: readNamedFile("CERT"), key: readNamedFile("KEY") };
const scheme = records.includes("-ssl.") || records.startsWith("https:") ? "https" : "http";
const normal = { pauseMs: Number(pauseMs), bytes: Number(valueBytes) };
const burst = normal.bytes === 0 ? { pauseMs: 0, bytes: 0 } : LARGE_BURST;
const writing = new Set<string>();
let listed: readonly string[] = [];
let count = 0;
let load = normal;
/** Set during a NOSPACE alarm. Members learn of it one after the other, so only a later write proves its end. */
let rejectedUpTo: number | undefined;
process.on("SIGUSR2", () => (load = load === normal ? burst : normal));

function readNamedFile(variable: string): Buffer | undefined {
  const path = process.env[`ETCDCTL_${variable}`];
  return path === undefined ? undefined : readFileSync(path);
}

async function post(url: string, body: object, token: string, timeoutMs: number): Promise<GatewayResponse> {
  const headers = token === "" ? {} : { authorization: token };
  const options = { method: "POST", headers, signal: AbortSignal.timeout(timeoutMs), ...tls };
  return JSON.parse((await sendRequest(url, options, JSON.stringify(body))).body) as GatewayResponse;
}

async function logIn(url: string): Promise<string> {
  const answer = await post(`${url}/v3/auth/authenticate`, { name: "root", password }, "", LOGIN_TIMEOUT_MS);
  return answer.token ?? "";
}

/** Sends one write, and returns whether it was acknowledged. */
async function write(url: string, token: string): Promise<boolean> {
  const { bytes } = load;
  const number = ++count;
  const overwritten = `large/${number % OVERWRITTEN_KEYS}`;
  const key = `written/${number}`;
  const put = { key: btoa(key) };
  const large = { key: btoa(overwritten), value: btoa("".padEnd(bytes, key)) };
  const [method, body] =
    bytes === 0 ? ["put", put] : ["txn", { success: [{ requestPut: put }, { requestPut: large }] }];
  const { header, message } = await post(`${url}/v3/kv/${method}`, body, token, WRITE_TIMEOUT_MS);
  if (message?.includes("database space exceeded")) {
    if (rejectedUpTo === undefined) process.stdout.write("nospace\n");
    rejectedUpTo = count + listed.length;
  }
  if (header === undefined) return false;
  if (rejectedUpTo !== undefined && number > rejectedUpTo) rejectedUpTo = undefined;
  const more = bytes === 0 ? "" : ` ${overwritten} ${bytes}`;
  process.stdout.write(`${key} ${Date.now()} ${header.revision}${more}\n`);
  return true;
}

async function writeThrough(url: string): Promise<void> {
  writing.add(url);
  for (let token = ""; listed.includes(url); await pause(load.pauseMs)) {
    try {
      if (password !== undefined) token ||= await logIn(url);
      if (!(await write(url, token))) token = "";
    } catch {
      // A write without an acknowledgement may be lost.
    }
  }
  writing.delete(url);
}

async function listMembers(): Promise<readonly string[] | undefined> {
  if (records.includes("://")) return records.split(",");
  const found = await resolveSrv(records).catch(() => undefined);
  return found?.map(({ name, port }) => `${scheme}://${name}:${port}`);
}

for (; ; await pause(LOOKUP_MS)) {
  listed = (await listMembers()) ?? listed;
  for (const url of listed) if (!writing.has(url)) void writeThrough(url);
}
