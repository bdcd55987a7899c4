/** Starts clusters at a fixed rate, so that slow clusters do not reduce the load during a fault. */

import type { EtcdBinaries } from "#test/support/lab/binaries.ts";
import type { Lab } from "#test/support/lab/lab.ts";
import { count, type Tally } from "#test/support/lab/rig/measure.ts";
import { pause, startEvery } from "#test/support/lab/rig/time.ts";
import type { Random } from "#test/support/random.ts";
import type { TokenHistory } from "./history.ts";
import { createRealMembers, createSimulatedMembers, type Members } from "./members.ts";
import { BALANCER_ADDRESSES, DOMAIN } from "./site.ts";

const SIMULATED_EVERY_MS = 250;
const REAL_EVERY_MS = 12_000;
/** Members either race, or start up to this far apart and wait for each other. */
const SPREAD_MS = 3000;
/** Without latency, a fault stops nearly every member at its first read, and hardly ever at its registration. */
const LATENCIES_MS = [0, 200, 600];
const RETRY_MS = 1000;
const NEW_TIMEOUT_MS = 15_000;

type Wanted = Pick<TokenHistory, "size" | "protocol" | "domain" | "isReal">;

export class Load {
  readonly tokens: TokenHistory[] = [];
  readonly failedCreations: number[] = [];
  /** The responses of `/new` by status. 0 means that there was none. */
  readonly statuses: Tally = new Map();
  /** No cluster starts while this is true. */
  isSuspended = false;
  readonly #lab: Lab;
  readonly #random: Random;

  constructor(lab: Lab, random: Random) {
    this.#lab = lab;
    this.#random = random;
  }

  /** Starts clusters until `end`, and then waits for them. */
  async run(etcds: readonly EtcdBinaries[], end: Promise<unknown>): Promise<void> {
    let simulated = 0;
    const formEvery = (ms: number, form: () => Promise<unknown>): Promise<unknown> =>
      startEvery(ms, end, () => (this.isSuspended ? Promise.resolve() : form()));
    await Promise.all([
      formEvery(SIMULATED_EVERY_MS, () => this.#formSimulatedCluster(simulated++)),
      formEvery(REAL_EVERY_MS, () => this.#formRealCluster(this.#random.pick(etcds))),
    ]);
  }

  /** For every fifth cluster, three clients claim the same domain at once. */
  #formSimulatedCluster(n: number): Promise<unknown> {
    const domain = n % 5 === 0 ? `c${n}.${DOMAIN}` : undefined;
    const claims = Array.from({ length: domain === undefined ? 1 : 3 }, async () => {
      const size = this.#random.pick([1, 3, 3, 5]);
      const token = await this.#create({ size, domain, protocol: n % 3 === 0 ? "v3" : "v2", isReal: false });
      if (token !== undefined)
        await this.#form(
          createSimulatedMembers(token, this.#random.pick(LATENCIES_MS)),
          size + this.#random.below(3),
        );
    });
    return Promise.all(claims);
  }

  async #formRealCluster(etcd: EtcdBinaries): Promise<void> {
    const protocol = /^3\.[45]\./.test(etcd.version) ? "v2" : "v3";
    const token = await this.#create({ size: 3, domain: undefined, protocol, isReal: true });
    if (token !== undefined) await this.#form(createRealMembers(this.#lab, etcd, token), token.size);
  }

  async #form(members: Members, length: number): Promise<void> {
    const spreadMs = this.#random.pick([0, SPREAD_MS]);
    const starts = Array.from({ length }, async () => {
      await pause(this.#random.below(spreadMs + 1));
      // A failed member is replaced, so that the others have no reason to keep waiting.
      while ((await members.add()).type === "failed") await pause(RETRY_MS);
    });
    await Promise.all(starts);
    await members.close?.();
  }

  async #create(wanted: Wanted): Promise<TokenHistory | undefined> {
    const query = `size=${wanted.size}${wanted.domain === undefined ? "" : `&domain=${wanted.domain}`}`;
    const [status, url] = await get(`https://${this.#random.pick(BALANCER_ADDRESSES)}/new?${query}`);
    count(this.statuses, status);
    if (status !== 200 && wanted.domain === undefined) this.failedCreations.push(performance.now());
    if (status !== 200) return undefined;
    const token = { ...wanted, url, members: [], finals: [] };
    this.tokens.push(token);
    return token;
  }
}

async function get(url: string): Promise<[status: number, body: string]> {
  try {
    const response = await fetch(url, { signal: AbortSignal.timeout(NEW_TIMEOUT_MS) });
    return [response.status, await response.text()];
  } catch {
    return [0, ""];
  }
}
