/** Two front ends behind HAProxy, with relays on both sides of them that stall the store at a chosen request. */
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { type EtcdBinaries, QUORATE } from "#test/support/lab/binaries.ts";
import { makeAuthority } from "#test/support/lab/certificates.ts";
import { startSingleMember } from "#test/support/lab/etcd.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import type { Lab } from "#test/support/lab/lab.ts";
import { getFreePort } from "#test/support/ports.ts";
import { FRONT_ENDS } from "./balancers.ts";
import { DEPLOY } from "./files.ts";

export interface Stall {
  /** Matches the request at which the store stalls. */
  readonly request: RegExp;
  /** The number of matching requests that pass first. */
  readonly skip?: number;
  /** Delays the stall until the request writes its token, which the store then does or does not receive. */
  readonly commit?: "before" | "after";
  /** Whether only the front end that got the request loses the store. */
  readonly isLocal?: boolean;
  readonly ms: number;
}

interface PlannedStall extends Stall {
  matches: number;
  /** The front end that has received the request, and whose write is awaited. */
  writer?: number;
  readonly onStart: () => void;
}

/** Every token's record has this field, and no other write to the store does. */
const TOKEN_RECORD = '"createdIndex"';

export class StalledStore {
  url = "";
  /** The file of the CA that signed HAProxy's certificate. */
  ca = "";
  readonly #lab: Lab;
  readonly #frontUrls: string[] = [];
  /** For each front end, resolves when bytes may pass between it and the store. */
  readonly #open: Promise<unknown>[] = [Promise.resolve(), Promise.resolve()];
  #planned: PlannedStall | undefined;

  private constructor(lab: Lab) {
    this.#lab = lab;
  }

  static async start(lab: Lab, haproxy: string, etcd: EtcdBinaries): Promise<StalledStore> {
    const site = new StalledStore(lab);
    const port = await getFreePort();
    site.url = `https://127.0.0.1:${port}`;
    const store = await startSingleMember(lab, etcd, "store");
    const ports = [await site.#startFront(0, store.clientPort), await site.#startFront(1, store.clientPort)];
    await site.#startHaproxy(haproxy, port, ports);
    return site;
  }

  /** Plans a stall, and resolves when it begins. */
  stallAt(stall: Stall): Promise<void> {
    return new Promise((onStart) => {
      this.#planned = { ...stall, matches: 0, onStart };
    });
  }

  /** Waits until the stall has ended, and both front ends can write again. */
  async waitUntilHealthy(): Promise<void> {
    await Promise.all(this.#open);
    for (const url of this.#frontUrls)
      await eventually(`${url} is healthy`, async () => (await fetch(`${url}/health`)).ok || undefined);
  }

  /** Runs curl against HAProxy. @param args The last argument is a path or a full URL. */
  curl(...args: readonly string[]): Promise<string> {
    const target = new URL(args.at(-1) ?? "", this.url).href;
    return this.#lab.ok("curl", [
      "-sS",
      "--fail-with-body",
      "--cacert",
      this.ca,
      ...args.slice(0, -1),
      target,
    ]);
  }

  /** Returns the port on which HAProxy reaches the front end. */
  async #startFront(front: number, storePort: number): Promise<number> {
    const storeRelay = await this.#relay(storePort, (client, store) =>
      this.#linkToStore(front, client, store),
    );
    const port = await getFreePort();
    const url = `http://127.0.0.1:${port}`;
    this.#frontUrls.push(url);
    const program = this.#lab.start(`front${front}`, QUORATE, [
      "serve",
      "--store=etcd",
      `--store-endpoints=http://127.0.0.1:${storeRelay}`,
      `--listen-http=${url}`,
      `--listen-dns=127.0.0.1:${await getFreePort()}`,
      "--trust-proxy=127.0.0.1",
      "--follow=off",
      `--public-url=${this.url}`,
    ]);
    await program.waitForOutput(/ready to serve discovery requests/);
    return this.#relay(port, (client, server) => {
      client.on("data", (bytes: Buffer) => this.#onRequest(front, bytes.toString("latin1")));
      client.pipe(server).pipe(client);
      client.on("close", () => server.destroy());
      server.on("close", () => client.end());
    });
  }

  /** A stall delays bytes and loses none, so the store applies a write even if its sender has given up by then. */
  #linkToStore(front: number, client: Socket, store: Socket): void {
    const whenOpen = (pass: () => unknown): void => void this.#open[front]?.then(pass);
    client.on("data", (bytes: Buffer) => {
      const commit = this.#planned?.writer === front && bytes.includes(TOKEN_RECORD) && this.#planned.commit;
      if (commit === "before") this.#beginStall(front);
      whenOpen(() => store.write(bytes));
      if (commit === "after") this.#beginStall(front);
    });
    store.on("data", (bytes: Buffer) => whenOpen(() => client.write(bytes)));
    client.on("close", () => whenOpen(() => store.end()));
    store.on("close", () => whenOpen(() => client.end()));
  }

  #onRequest(front: number, request: string): void {
    const planned = this.#planned;
    if (planned?.request.test(request) !== true || planned.matches++ !== (planned.skip ?? 0)) return;
    if (planned.commit === undefined) this.#beginStall(front);
    else planned.writer = front;
  }

  #beginStall(front: number): void {
    const planned = this.#planned;
    this.#planned = undefined;
    const ended = sleep(planned?.ms);
    for (const each of planned?.isLocal === true ? [front] : [0, 1]) this.#open[each] = ended;
    planned?.onStart();
  }

  /** Starts a TCP relay to a port, and returns its own port. */
  async #relay(target: number, link: (client: Socket, server: Socket) => void): Promise<number> {
    const relay = createServer({ noDelay: true }, (client) => {
      const server = connect({ port: target, host: "127.0.0.1", noDelay: true });
      for (const socket of [client, server]) socket.on("error", () => socket.destroy());
      link(client, server);
    });
    const port = await getFreePort();
    this.#lab.onClose(() => relay.close());
    await once(relay.listen(port, "127.0.0.1"), "listening");
    return port;
  }

  /** Uses the file in deploy/, with other addresses and without its third front end. */
  async #startHaproxy(haproxy: string, port: number, frontPorts: readonly number[]): Promise<void> {
    const lab = this.#lab;
    const authority = await makeAuthority(lab);
    const { cert, key } = await authority.issue("discovery", ["IP:127.0.0.1"]);
    this.ca = authority.ca;
    const pem = join(lab.dir, "haproxy.pem");
    writeFileSync(pem, readFileSync(cert, "utf8") + readFileSync(key, "utf8"));
    let text = readFileSync(join(DEPLOY, "haproxy/discovery.cfg"), "utf8")
      .replace("bind :443", `bind 127.0.0.1:${port}`)
      .replace("/etc/haproxy/discovery.pem", pem)
      .replaceAll(/^ +server (front|any)2 .*\n/gm, "");
    for (const [front, frontPort] of frontPorts.entries())
      text = text.replaceAll(`${FRONT_ENDS[front]}:8087`, `127.0.0.1:${frontPort}`);
    const config = join(lab.dir, "haproxy.cfg");
    writeFileSync(config, text);
    lab.start("haproxy", haproxy, ["-db", "-f", config]);
    await eventually("HAProxy has a front end", () => this.curl("/health"));
  }
}
