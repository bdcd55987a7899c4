/** Proxies of every kind with their default intervals, and the checks of what their clients were told. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import type { ExpectStatic } from "vitest";
import { etcd35, previousNode, QUORATE } from "#test/support/lab/binaries.ts";
import { PROXY_READY } from "#test/support/lab/etcd.ts";
import { CLIENT_ADDRESS } from "#test/support/lab/machine.ts";
import type { Program } from "#test/support/lab/program.ts";
import { formatSeconds, pause } from "#test/support/lab/rig/time.ts";
import type { Acknowledgement, Api } from "./clients-program.ts";
import { DOMAIN, formatList, type Host, type Network } from "./network.ts";

/** How long a row waits for writes. etcd's proxy refreshes its members every 30 s. */
const PATIENCE_MS = 40_000;

export interface Proxy {
  readonly name: string;
  readonly url: string;
  /** The program and the flags that say how it finds its cluster. */
  command: readonly string[];
  readonly clients: string[];
  /** Whether it is only measured, for comparison. */
  readonly isObserver: boolean;
  program?: Program;
}

interface Expectation {
  /** The longest time for which a client may go without an acknowledgement. */
  readonly gapMs?: number;
  /** The clients that must go on writing, if not all. */
  readonly clients?: RegExp;
}

export class Proxies {
  readonly all: Proxy[] = [];
  readonly #network: Network;
  readonly #expect: ExpectStatic;
  /** These match the writes that the operator has given up, and those that an earlier row has reported. */
  readonly #excuses: ((write: Acknowledgement) => boolean)[] = [];
  /** The observers that the last row has left without the right cluster. */
  readonly #broken = new Set<Proxy>();

  constructor(network: Network, expect: ExpectStatic) {
    this.#network = network;
    this.#expect = expect;
    const { token, setup, members } = network;
    const srv = [`--discovery-srv=${DOMAIN}`, "--proxy=on"];
    const list = ["--proxy=on", formatList(members)];
    if (token !== undefined) {
      this.add("token", [QUORATE, "node", `--discovery=${token}`]);
      const flags = [`--discovery=${token}`, "--discovery-fallback=proxy"];
      this.add("join-token", [QUORATE, "join", ...flags, "--", setup.etcd.etcd]);
    }
    this.add("srv", [QUORATE, "node", ...srv]);
    this.add("join-srv", [QUORATE, "join", "--", setup.etcd.etcd, ...srv]);
    this.add("static", [QUORATE, "node", ...list]);
    if (process.env["TEST_COMPARE_PROXIES"] !== "true") return;
    if (previousNode.type === "found") this.add("previous", [previousNode.value.etcd, "node", ...srv], true);
    if (etcd35.type === "found") this.add("etcd", [etcd35.value.etcd, ...list], true);
  }

  get tested(): readonly Proxy[] {
    return this.all.filter(({ isObserver }) => !isObserver);
  }

  /** Prepares a proxy, and does not start it. */
  add(name: string, command: readonly string[], isObserver = false): Proxy {
    const url = `${this.#network.setup.scheme}://${CLIENT_ADDRESS}:${3000 + this.all.length}`;
    const proxy = { name, url, command, clients: [], isObserver };
    this.all.push(proxy);
    return proxy;
  }

  /** Starts or restarts proxies. Their clients start with them, and never stop. */
  async start(proxies: readonly Proxy[] = this.all): Promise<void> {
    await this.stop(proxies);
    await Promise.all(proxies.map((proxy) => this.#start(proxy)));
  }

  async stop(proxies: readonly Proxy[] = this.all): Promise<void> {
    await Promise.all(proxies.map(async ({ program }) => program?.stop()));
  }

  /** Returns what a proxy says about itself. It uses the first of its endpoints. */
  async getConfig({ url }: Proxy): Promise<{ endpoints?: string[]; advice?: string }> {
    const { body } = await this.#network.clients.call("request", `${url}/v2/config/local/proxy`);
    return JSON.parse(body) as object;
  }

  /** Accepts the loss of all v2 keys, or of none, and of the writes that were acknowledged since that time. */
  giveUpWrites(sinceMs: number, v2: "all" | "recent"): void {
    const nowMs = Date.now();
    const isLost = ({ atMs, client }: Acknowledgement): boolean =>
      atMs >= sinceMs || (v2 === "all" && client.includes("/v2/"));
    this.#excuses.push((write) => write.sentAtMs <= nowMs && isLost(write));
  }

  /** Returns the tested proxies' clients that got an acknowledgement for a write that they sent since that time. */
  async listWriting(sinceMs: number): Promise<readonly string[]> {
    const writing = await this.#listWriting(sinceMs);
    return this.tested.flatMap(({ clients }) => clients).filter((client) => writing.has(client));
  }

  /** Waits until these clients write. Returns those that still do not. */
  async awaitWrites(clients = this.tested.flatMap((proxy) => proxy.clients)): Promise<readonly string[]> {
    const sinceMs = Date.now();
    for (;;) {
      await pause(250);
      const writing = await this.#listWriting(sinceMs);
      const stalled = clients.filter((client) => !writing.has(client));
      if (stalled.length === 0 || Date.now() > sinceMs + PATIENCE_MS) return stalled;
    }
  }

  /**
   * Causes an event, and checks both halves of the promise: the writes go on, and each acknowledged write is in the right
   * cluster, once. A failure does not end the test. Prints each proxy's longest gap, which `--silent=false` shows.
   */
  async check(
    row: string,
    { gapMs, clients = /./ }: Expectation,
    act: () => Promise<unknown>,
  ): Promise<void> {
    await this.#resetObservers();
    // A gap begins with the last write before the event.
    await pause(1000);
    const startMs = Date.now() - 1000;
    await act();
    const select = (proxy: Proxy): string[] => proxy.clients.filter((client) => clients.test(client));
    const stalled = await this.awaitWrites(this.all.flatMap(select));
    const endMs = Date.now();
    const { writes, lost, repeated } = await this.#compare();
    const cells = this.all.map((proxy) => {
      const gap = Math.max(0, ...select(proxy).map((client) => measureGap(writes, client, startMs, endMs)));
      const keepOwn = (keys: readonly string[]): string[] =>
        keys.filter((key) => key.startsWith(`${proxy.name}/`));
      const faults = { stalled: keepOwn(stalled), lost: keepOwn(lost), repeated: keepOwn(repeated) };
      const notes = Object.entries(faults).flatMap(([name, { length }]) =>
        length > 0 ? `${length} ${name}` : [],
      );
      if (proxy.isObserver && notes.length > 0) this.#broken.add(proxy);
      if (!proxy.isObserver) {
        this.#expect.soft(faults, `${row}: ${proxy.name}`).toEqual({ stalled: [], lost: [], repeated: [] });
        this.#expect.soft(gap, `${row}: the gap of ${proxy.name}`).toBeLessThanOrEqual(gapMs ?? Infinity);
      }
      return `${proxy.name} ${gap === 0 ? "-" : formatSeconds(gap)}${notes.length > 0 ? ` (${notes.join(", ")})` : ""}`;
    });
    console.info(`${row}: ${cells.join(", ")}`);
  }

  /** Checks that no tested proxy has written to a stray cluster, even without an acknowledgement. */
  async expectUntouched(stray: Host): Promise<void> {
    const keys = await this.#network.listWritten(stray);
    const isTested = (key: string): boolean => this.tested.some(({ name }) => key.startsWith(`${name}/`));
    this.#expect.soft(keys.filter(isTested), `the keys of the stray ${stray.name}`).toEqual([]);
  }

  async #compare() {
    const network = this.#network;
    const writes = await network.clients.call("listAcknowledgements", 0);
    // One member may still be hanging.
    const keys = await Promise.any(network.members.map((host) => network.listWritten(host)));
    const stored = Map.groupBy(keys, (key) => key);
    const expected = writes.filter((write) => !this.#excuses.some((isExcused) => isExcused(write)));
    const lost = expected.map(({ key }) => key).filter((key) => !stored.has(key));
    const reported = new Set(lost);
    this.#excuses.push(({ key }) => reported.has(key));
    return { writes, lost, repeated: [...stored].flatMap(([key, { length }]) => (length > 1 ? key : [])) };
  }

  async #listWriting(sinceMs: number): Promise<ReadonlySet<string>> {
    const writes = await this.#network.clients.call("listAcknowledgements", sinceMs);
    return new Set(writes.filter(({ sentAtMs }) => sentAtMs >= sinceMs).map(({ client }) => client));
  }

  /** Gives an observer that has failed a fresh start, so that each row measures only itself. */
  async #resetObservers(): Promise<void> {
    const { lab, members } = this.#network;
    for (const proxy of this.#broken) {
      await this.stop([proxy]);
      const nowMs = Date.now();
      this.#excuses.push(({ client, sentAtMs }) => proxy.clients.includes(client) && sentAtMs <= nowMs);
      rmSync(join(lab.dir, proxy.name), { recursive: true });
      proxy.command = proxy.command.map((arg) => arg.replace(/^--initial-cluster=.*/, formatList(members)));
      await this.#start(proxy);
      await this.awaitWrites(proxy.clients);
    }
    this.#broken.clear();
  }

  async #start(proxy: Proxy): Promise<void> {
    const { lab, hub, clients, hasV2 } = this.#network;
    const { name, url } = proxy;
    const [file = "", ...args] = proxy.command;
    const flags = [
      `--name=${name}`,
      `--data-dir=${join(lab.dir, name)}`,
      ...["listen", "advertise"].map((verb) => `--${verb}-client-urls=${url}`),
      ...["listen", "initial-advertise"].map((verb) => `--${verb}-peer-urls=${url.replace(":3", ":4")}`),
      ...this.#network.listServerFlags("proxy-peer"),
    ];
    proxy.program = lab.start(name, file, [...args, ...flags], { place: hub });
    await proxy.program.waitForOutput(PROXY_READY);
    if (proxy.clients.length > 0) return;
    const apis: Api[] = ["gateway"];
    if (hasV2) apis.push("v2");
    if (name !== "etcd") apis.push("grpc");
    for (const api of apis)
      for (const connection of ["kept", "new"] as const) {
        const client = `${name}/${api}/${connection}`;
        proxy.clients.push(client);
        await clients.call("startClient", client, url, api, connection);
      }
  }
}

function measureGap(
  writes: readonly Acknowledgement[],
  client: string,
  startMs: number,
  endMs: number,
): number {
  const own = writes.filter((write) => write.client === client && write.atMs > startMs && write.atMs < endMs);
  const times = [startMs, ...own.map(({ atMs }) => atMs), endMs];
  return times.reduce((gap, atMs, at) => Math.max(gap, atMs - (times[at - 1] ?? atMs)), 0);
}
