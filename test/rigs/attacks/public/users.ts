/** The service's real users: clusters that boot from open tokens, and a signed cluster that replaces members. */
import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { rmSync } from "node:fs";
import { toPageUrl } from "#discovery-api/client/signed/join-url.ts";
import { must } from "#lib/assert.ts";
import { type EtcdBinaries, QUORATE } from "#test/support/lab/binaries.ts";
import { type Member, startMember, waitUntilReady } from "#test/support/lab/etcd.ts";
import { eventually, SLOW_POLL_MS } from "#test/support/lab/eventually.ts";
import { Host } from "#test/support/lab/fleet/host.ts";
import type { Lab, Place } from "#test/support/lab/lab.ts";
import { Machine } from "#test/support/lab/machine.ts";
import type { Program } from "#test/support/lab/program.ts";
import type { Status } from "#test/support/lab/quorate.ts";
import { HOST } from "./addresses.ts";

const SERVICE_URL = `https://${HOST}`;
/** etcd's random election timeout and its disk writes would otherwise take much of the allowed delay. */
const STEADY = ["--heartbeat-interval=50", "--election-timeout=500", "--unsafe-no-fsync"];
/** Machine numbers wrap around after this many, because they are part of an address. */
const NUMBERS = 250;
/** A token that expires about now may give either answer. */
const EXPIRY_MARGIN_MS = 30_000;

export interface Bootstrap {
  readonly protocol: "v2" | "v3";
  readonly etcd: EtcdBinaries;
}

export class Users {
  readonly #lab: Lab;
  readonly #hub: Place;
  readonly #etcd: EtcdBinaries;
  /** The URL of each complete token, and a time shortly before its creation. */
  readonly #completeUrls = new Map<string, number>();
  #joinUrl = "";
  #hosts: readonly Host[] = [];
  #hostCount = 0;
  #bootCount = 0;

  /** @param etcd The members of the signed cluster. */
  constructor(lab: Lab, hub: Place, etcd: EtcdBinaries) {
    this.#lab = lab;
    this.#hub = hub;
    this.#etcd = etcd;
  }

  createToken(place = this.#hub): Promise<string> {
    return this.#curl(place, `${SERVICE_URL}/new?size=3`);
  }

  /** Starts a bystander, which polls a token as a waiting member does. It only ends if a poll fails or is reset. */
  async startBystander(): Promise<Program> {
    const polls = `${await this.createToken()}?wait=true&poll=[1-100000]`;
    return this.#lab.start("bystander", "curl", ["-fsS", "--fail-early", "--http1.1", polls], {
      place: this.#hub,
    });
  }

  /** Returns a machine in a network that the service has not seen yet. `boot` unplugs it. */
  async plugInMachine(): Promise<Machine> {
    const number = this.#bootCount++;
    const machine = new Machine(this.#lab, `boot${number}`, `10.0.${2 + (number % NUMBERS)}.1`, this.#hub);
    await machine.plugIn();
    return machine;
  }

  /** Makes the machines' networks regular users, which have spent the credit that the scheduler gives a newcomer. */
  async spendCredit(machines: readonly Machine[]): Promise<void> {
    await Promise.all(machines.map((machine) => this.#curl(machine, `${SERVICE_URL}/readyz?[1-5000]`)));
  }

  /**
   * Boots three members, and looks them up in DNS.
   * @param given A token and a machine to use instead of new ones. @returns the milliseconds that this took.
   */
  async boot(
    { protocol, etcd }: Bootstrap,
    given: { url?: string; machine?: Machine | undefined } = {},
  ): Promise<number> {
    const place = given.machine ?? (await this.plugInMachine());
    const members: Member[] = [];
    try {
      const startMs = performance.now();
      const url = given.url ?? (await this.createToken(place));
      const v3 = [
        `--discovery-token=${new URL(url).pathname.slice(1)}`,
        `--discovery-endpoints=${SERVICE_URL}:443`,
        "--discovery-insecure-transport=false",
      ];
      const flags = [...STEADY, ...(protocol === "v2" ? [`--discovery=${url}`] : v3)];
      for (const at of [1, 2, 3]) {
        const where = { place, host: place.address, clientPort: 2370 + at, peerPort: 2380 + at };
        members.push(await startMember(this.#lab, etcd, { name: `${place.name}-${at}`, flags, ...where }));
      }
      await waitUntilReady(members);
      const name = `_etcd-server._tcp.${await this.#curl(place, `${url}?domain`)}`;
      const records = await this.#lab.ok("dig", ["+short", "SRV", name], { place });
      strictEqual(records.match(/^\d+ \d+ 238\d /gm)?.length, 3, `the SRV records are: ${records}`);
      this.#completeUrls.set(url, startMs);
      return performance.now() - startMs;
    } finally {
      await Promise.all(members.map(({ program }) => program.stop("SIGKILL")));
      for (const { dataDir } of members) rmSync(dataDir, { recursive: true, force: true });
      await place.unplug();
    }
  }

  async foundSignedCluster(): Promise<void> {
    const args = ["new", "--signed", `--server=${SERVICE_URL}`];
    const output = await this.#lab.ok(QUORATE, args, { place: this.#hub });
    this.#joinUrl = must(/^quorate:\/\/\S+$/m.exec(output)?.[0], () => `no join URL in: ${output}`);
    this.#hosts = await Promise.all([1, 2, 3].map(() => this.#provision()));
    await Promise.all(
      this.#hosts.map((host) => host.start().waitForOutput(/ready to serve client requests/)),
    );
    await this.#awaitReport();
  }

  /**
   * Destroys the newest follower, which causes no election, and starts a new machine. The old address refuses
   * connections until the end, so that the newcomer's surveys do not run into timeouts.
   * @returns the milliseconds from the newcomer's start until it votes.
   */
  async replaceMember(): Promise<number> {
    const metrics = await Promise.all(
      this.#hosts.map(({ address }) => this.#curl(this.#hub, `http://${address}:2379/metrics`)),
    );
    const follower = this.#hosts.findLast((_, at) => metrics[at]?.includes("\netcd_server_is_leader 0"));
    const victim = must(follower, () => "the signed cluster has no follower");
    await victim.crash();
    rmSync(victim.dataDir, { recursive: true });
    const newcomer = await this.#provision();
    const startMs = performance.now();
    await newcomer.start().waitForOutput(/promoted the learner/);
    const tookMs = performance.now() - startMs;
    await victim.unplug();
    this.#hosts = [...this.#hosts.filter((host) => host !== victim), newcomer];
    await this.#awaitReport();
    return tookMs;
  }

  /** @throws Error unless every token still lists its members, or is gone because it is older than `ttlMs`. */
  async checkTokens(ttlMs: number): Promise<void> {
    for (const [url, createdMs] of [[toPageUrl(this.#joinUrl), Infinity] as const, ...this.#completeUrls]) {
      const leftMs = createdMs + ttlMs - performance.now();
      if (leftMs > EXPIRY_MARGIN_MS)
        strictEqual((await this.#listMembers(url)).length, 3, `${url} has lost members`);
      else if (leftMs < -EXPIRY_MARGIN_MS)
        await rejects(this.#listMembers(url), /error: 4(?:04|10)/, `${url} has not expired`);
    }
  }

  async #provision(): Promise<Host> {
    // The founders keep the first three addresses, because two of them are never replaced.
    const count = ++this.#hostCount;
    const number = count <= 3 ? count : 4 + (count % NUMBERS);
    const host = new Host(this.#lab, this.#hub, `10.0.1.${number}`, {
      name: `infra${count}`,
      kind: this.#etcd,
      scheme: "http",
      flags: [`--join-url=${this.#joinUrl}`, "--replace-after=1s"],
      etcdFlags: STEADY,
    });
    await host.plugIn();
    return host;
  }

  async #awaitReport(): Promise<void> {
    const names = this.#hosts.map(({ name }) => name).toSorted();
    const check = async (): Promise<true> => {
      deepStrictEqual(await this.#listMembers(toPageUrl(this.#joinUrl)), names);
      return true;
    };
    await eventually(`the signed token lists ${names.join(", ")}`, check, SLOW_POLL_MS);
  }

  async #listMembers(url: string): Promise<readonly string[]> {
    const { members } = JSON.parse(await this.#curl(this.#hub, `${url}?status`)) as Status;
    return members.map(({ name }) => name).toSorted();
  }

  #curl(place: Place, url: string): Promise<string> {
    return this.#lab.ok("curl", ["-sS", "--fail-with-body", "--max-time", "30", url], { place });
  }
}
