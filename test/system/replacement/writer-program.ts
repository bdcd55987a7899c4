/**
 * Writes new keys through every member that DNS lists, and prints `KEY TIME REVISION` for each acknowledged write.
 * Each member has its own loop, so a gap in the output is the cluster's, and not that of a client's failover.
 * SIGUSR2 turns the pause between two writes off, and on again.
 */
import { resolveSrv } from "node:dns/promises";
import { pause } from "../node-faults/pause.ts";

const LOOKUP_MS = 1000;
/** etcd would wait 7 s for a write that it has forwarded to a dead leader. */
const WRITE_TIMEOUT_MS = 500;
const LOGIN_TIMEOUT_MS = 5000;

const [records = "", pauseMs, password] = process.argv.slice(2);
const scheme = records.includes("-ssl.") ? "https" : "http";
const writing = new Set<string>();
let listed: readonly string[] = [];
let count = 0;
let isBurst = false;
process.on("SIGUSR2", () => (isBurst = !isBurst));

function post(url: string, body: object, token: string, timeoutMs: number): Promise<Response> {
  const headers = token === "" ? {} : { authorization: token };
  return fetch(url, {
    method: "POST",
    headers,
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(timeoutMs),
  });
}

async function logIn(url: string): Promise<string> {
  const response = await post(
    `${url}/v3/auth/authenticate`,
    { name: "root", password },
    "",
    LOGIN_TIMEOUT_MS,
  );
  return ((await response.json()) as { token?: string }).token ?? "";
}

async function writeThrough(url: string): Promise<void> {
  writing.add(url);
  for (let token = ""; listed.includes(url); await pause(isBurst ? 0 : Number(pauseMs))) {
    try {
      if (password !== undefined) token ||= await logIn(url);
      const key = `written/${count++}`;
      const response = await post(`${url}/v3/kv/put`, { key: btoa(key) }, token, WRITE_TIMEOUT_MS);
      const { header } = (await response.json()) as { header?: { revision: string } };
      if (response.ok) process.stdout.write(`${key} ${Date.now()} ${header?.revision}\n`);
      else token = "";
    } catch {
      // A write without an acknowledgement may be lost.
    }
  }
  writing.delete(url);
}

for (; ; await pause(LOOKUP_MS)) {
  const found = await resolveSrv(records).catch(() => undefined);
  listed = found?.map(({ name, port }) => `${scheme}://${name}:${port}`) ?? listed;
  for (const url of listed) if (!writing.has(url)) void writeThrough(url);
}
