/** Holds ever more long polls at one process, measures a registration beside them, and then wakes them all. */
import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import { connect } from "node:http2";
import type { Readable } from "node:stream";
import { EnvironmentError } from "../../src/lib/errors.ts";
import { withBothStores } from "../both-stores.ts";
import { inParallel } from "../keep-alive-client.ts";
import { cpuSeconds } from "../processes.ts";
import type { Report, Row } from "../report.ts";
import type { Run } from "../run.ts";
import type { Etcd } from "../servers/etcd.ts";
import { residentMebibytes } from "../servers/nodes.ts";
import { startQuorate } from "../servers/quorate.ts";
import { timeRegistrations, viaNew } from "../time-registrations.ts";

const POLLS_PER_TOKEN = 20;
/** The service accepts 20,000 connections. In larger measurements, the polls of a token share one HTTP/2 connection. */
const OWN_CONNECTIONS_MAX = 10_000;
const SAMPLES = 50;
const POLL_QUERY = "?wait=true&recursive=true";

export function measureWaiters(run: Run): Promise<Report> {
  return withBothStores(run, "waiters", grow);
}

async function* grow(run: Run, name: string, etcd?: Etcd): AsyncIterable<Row> {
  const holder = await startQuorate(run, name, etcd);
  // With etcd, the registrations arrive at another front end.
  const writer = etcd === undefined ? holder : await startQuorate(run, name, etcd);
  for (let waiters = 100; waiters <= run.waiters; waiters *= 10) {
    const openPolls = waiters > OWN_CONNECTIONS_MAX ? pollOverHttp2 : pollOverHttp1;
    const tokens = await inParallel(waiters / POLLS_PER_TOKEN, async (client) => {
      const url = await client.newToken(holder.url);
      return { url, polls: await openPolls(url) };
    });
    const memory = Math.max(...holder.pids.map(residentMebibytes));
    const wakeAll = (some: typeof tokens): Promise<unknown> =>
      inParallel(some.length, (client, at) => {
        const { url = "", polls = [] } = some[at] ?? {};
        return Promise.all([client.register(url, 0, writer.url), ...polls.map(expectEvent)]);
      });

    // This makes room for the sample's poll, which would evict another one at the service's limit.
    await wakeAll(tokens.slice(0, 1));
    const { woken } = await timeRegistrations(SAMPLES, viaNew(writer.url), holder.url);
    const [start, cpuBefore] = [performance.now(), cpuSeconds(holder.pids)];
    await wakeAll(tokens.slice(1));
    yield {
      "waiting members": waiters,
      "memory, MiB": memory,
      "one woken, ms": woken,
      "all woken, ms": performance.now() - start,
      "µs CPU each": ((cpuSeconds(holder.pids) - cpuBefore) / (waiters - POLLS_PER_TOKEN)) * 1e6,
    };
  }
}

/** Resolves with the unread responses. The service sends the headers as soon as a poll waits. */
async function pollOverHttp1(discoveryUrl: string): Promise<Readable[]> {
  const polls: Readable[] = [];
  // Connecting in turn keeps the listen queue from overflowing.
  while (polls.length < POLLS_PER_TOKEN) {
    const [response] = (await once(get(discoveryUrl + POLL_QUERY, { agent: false }), "response")) as [
      IncomingMessage,
    ];
    polls.push(response);
  }
  return polls;
}

async function pollOverHttp2(discoveryUrl: string): Promise<Readable[]> {
  const { origin, pathname } = new URL(discoveryUrl);
  // A failed connection also fails its streams, which report it.
  const session = connect(origin).on("error", () => {});
  const polls = Array.from({ length: POLLS_PER_TOKEN }, () =>
    session.request({ ":path": pathname + POLL_QUERY }),
  );
  await Promise.all(polls.map((poll) => once(poll, "response")));
  return polls;
}

async function expectEvent(poll: Readable): Promise<void> {
  const body = (await poll.toArray()).join("");
  if (!body.includes('"action":"create"'))
    throw new EnvironmentError("load_failed", `a long poll ended without its event: ${JSON.stringify(body)}`);
}
