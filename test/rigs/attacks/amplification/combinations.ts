/**
 * Looks for a small request that buys work, memory or writes in proportion to a token's size or its waiters. It combines
 * every grown token with every kind of waiter and every flood of the catalogue, and compares with an ordinary token.
 */
import { formatBinarySize } from "#lib/bytes/binary-size.ts";
import type { Facts } from "../attack.ts";
import { buildHttpFloods, type Flood } from "../floods/flood.ts";
import type { Intensity } from "../floods/send-flood.ts";
import { SERVICE_FLOODS } from "../floods/service-floods.ts";
import type { Cost, Site } from "./site.ts";
import { type GrownToken, SHAPES, type ShapeName, type TokenFactory } from "./tokens.ts";
import { attachWaiters, WAITERS } from "./waiters.ts";

export interface Finding {
  readonly combination: string;
  readonly figure: string;
  /** False for a request that is expensive, but that the scheduler charges to its sender. */
  readonly isFault: boolean;
}

export type Report = (finding: Finding) => void;

const MIB = 1024 * 1024;
const CPU_RATIO_MAX = 5;
/**
 * A request above that ratio is only listed if it is charged this part of its cost, and takes no longer than one of the
 * scheduler's turns. A change that wakes waiters may take four, because the write quota also limits how often it can be
 * sent, and a deletion, which ends them all and works only once, twelve.
 * Cheap requests are left out, because a single garbage collection would decide their ratio.
 */
const TOLERATED = { chargedPart: 1 / 2, cpuMs: 5, wakingCpuMs: 20, deletingCpuMs: 60, cheapMs: 1 };
/**
 * A request only fails if it costs too much this often in a row. Code that only a large token reaches is compiled during
 * the first few measurements, and a virtual machine's neighbours can add half to any of them.
 */
const MEASUREMENTS_MAX = 5;
/** Beyond an ordinary token's growth. The caches of tokens and of DNS answers may still be filling, and hold 28 MiB. */
export const HEAP_BYTES_MAX = 48 * MIB;
/** A network's quota is 6 MiB in SQLite and 19 MiB in etcd. Each store writes a change about three times. */
export const WRITTEN_BYTES_MAX = 96 * MIB;
/** Enough large tokens to overflow the caches, unless they take too many requests to create. */
const COPIES = { max: 1000, requestsMax: 3000, ordinary: 50 };
/** The scheduler divides its time differently when many networks wait. */
const FROM_MANY: Intensity = { connections: 50, networks: 50, depth: 2, requests: 150 };
const ONE_BY_ONE: Intensity = { connections: 1, depth: 1, requests: 10 };

/** The floods by name. Those that only read come first, because the others may make a token smaller. */
const CATALOGUE = Object.entries(SERVICE_FLOODS)
  .filter(([, { target }]) => target === "filled-service")
  .map(([name, flood]) => [name.replace("service ", ""), flood] as const)
  .toSorted(([a], [b]) => Number(mayWrite(a)) - Number(mayWrite(b)));

const namesToken = ([name]: readonly [string, Flood]): boolean =>
  /\{(?!n\})\w+\}|^grpc (?:KV\/(?:Range|Put)|Watch)|^(?:udp|tcp) (?!SOA|NS|.XFR|unknown)/.test(name);
/** The catalogue has some requests for several kinds of token, and here they all go to the same one. */
const toRoute = (name: string): string => name.replace(/\{(?!n\})\w+\}/, "TOKEN");
export const TOKEN_FLOODS = [
  ...new Map(CATALOGUE.filter(namesToken).map(([name, flood]) => [toRoute(name), flood])),
];

function mayWrite(name: string): boolean {
  return /^(?:http (?!GET)|grpc KV\/Put)/.test(name);
}

/** A stranger has no admin key. */
const isForOperator = ({ route, rejection }: Flood): boolean =>
  route.includes(" /admin") && rejection !== 401;

/** This only works once, so the catalogue cannot have it, and each measurement needs a new token. */
const DELETIONS = Object.values(buildHttpFloods("filled-service", "", [["DELETE /{token}"]]));

/** One grown token, and its copies at a site. */
export class Combinations {
  readonly #site: Site;
  readonly #name: ShapeName;
  readonly #token: GrownToken;
  readonly #large: readonly Facts[];
  readonly #ordinary: readonly Facts[];

  private constructor(site: Site, name: ShapeName, token: GrownToken, large: Facts[], ordinary: Facts[]) {
    this.#site = site;
    this.#name = name;
    this.#token = token;
    this.#large = large;
    this.#ordinary = ordinary;
  }

  static async grow(site: Site, name: ShapeName): Promise<Combinations> {
    const token = await SHAPES[name](site.port);
    const copies = Math.min(COPIES.max, Math.ceil(COPIES.requestsMax / token.requests));
    const large = await createCopies(token.createLarge, copies);
    return new Combinations(
      site,
      name,
      token,
      large,
      await createCopies(token.createOrdinary, COPIES.ordinary),
    );
  }

  get sentBytes(): number {
    return this.#token.bytes;
  }

  /** Runs every combination. */
  async checkAll(report: Report): Promise<void> {
    const site = this.#site;
    // A store writes whole pages, so the smallest token may get the most written for what it is charged.
    const written = Math.max(
      await this.measureWrites(),
      await this.measureWrites(this.#token.createOrdinary),
    );
    if (written > WRITTEN_BYTES_MAX)
      report(this.#toFault("every request in turn", `still writes after ${formatBinarySize(written)}`));

    for (const [name, flood] of TOKEN_FLOODS) {
      const measure = (tokens: readonly Facts[]) => () =>
        site.measureCost(site.aim(flood, tokens), FROM_MANY);
      const ratio = await compareCosts(
        `${this.#name}, ${name}`,
        measure(this.#ordinary),
        measure(this.#large),
        report,
        getTolerated(flood),
      );
      // A request that costs no more than with an ordinary token has not even read the large one.
      const growth = ratio > 1.5 ? await this.measureHeapGrowth(flood) : 0;
      if (growth > HEAP_BYTES_MAX)
        report(this.#toFault(name, `the heap still grows after ${formatBinarySize(growth)}`));
    }

    for (const kind of Object.keys(WAITERS) as (keyof typeof WAITERS)[])
      await this.withWaiters(kind, async (count, large) => {
        const ordinary = await this.#token.createOrdinary();
        for (const [name, flood] of count === 0 ? [] : TOKEN_FLOODS) {
          const measure = (token: Facts) => {
            let sent = 0;
            const aimed = site.aim(flood, [token]);
            // A second measurement must not just repeat the registrations of the first.
            const request: Flood["request"] = (victim) => aimed.request(victim, sent++);
            return () => site.measureCost({ ...aimed, request }, ONE_BY_ONE);
          };
          await compareCosts(
            `${this.#name}, ${count} ${kind}, ${name}`,
            measure(ordinary),
            measure(large),
            report,
            getTolerated(flood, mayWrite(name)),
          );
        }
      });
    await this.#checkDeletion(report);
  }

  async #checkDeletion(report: Report): Promise<void> {
    const site = this.#site;
    for (const deletion of DELETIONS)
      for (const kind of Object.keys(WAITERS) as (keyof typeof WAITERS)[]) {
        const measure = (token: Facts) =>
          site.measureCost(site.aim(deletion, [token]), { ...ONE_BY_ONE, requests: 1 });
        await compareCosts(
          `${this.#name}, ${kind}, deletion`,
          async () => measure(await this.#token.createOrdinary()),
          () => this.withWaiters(kind, (_, token) => measure(token)),
          report,
          TOLERATED.deletingCpuMs,
        );
      }
  }

  #toFault(request: string, figure: string): Finding {
    return { combination: `${this.#name}, ${request}`, figure, isFault: true };
  }

  /** Returns how much more the heap grows than with ordinary tokens, while the requests of a flood are queued. */
  async measureHeapGrowth(flood: Flood): Promise<number> {
    const site = this.#site;
    const growth = await site.measureHeapGrowth(site.aim(flood, this.#large), 2 * HEAP_BYTES_MAX);
    if (growth <= HEAP_BYTES_MAX) return growth;
    return growth - (await site.measureHeapGrowth(site.aim(flood, this.#ordinary), 2 * HEAP_BYTES_MAX));
  }

  /**
   * Returns the most bytes that one network can get written before they level off. One request may only write after
   * another has, so this finds the requests that write when they are sent in turn, and then repeats those.
   */
  async measureWrites(create = this.#token.createLarge): Promise<number> {
    const site = this.#site;
    const sample = [await create()];
    const writers = new Set<Flood>();
    const candidates = TOKEN_FLOODS.filter(
      ([, it]) => !isForOperator(it) && it.isOpenEnded !== true && /^(?:http|grpc)$/.test(it.protocol),
    );
    for (const round of [0, 1])
      for (const [, flood] of candidates) {
        const aimed = site.aim(flood, sample);
        if (await site.checkWrites({ ...aimed, request: (victim) => aimed.request(victim, round) }))
          writers.add(flood);
      }
    let most = 0;
    // A writer may also end the writes of others, as the last founder does, so the pairs are tried on their own.
    for (const [first, second] of listPairs([...writers])) {
      const token = [await create()];
      const aimed = [first, second].map((flood) => site.aim(flood, token));
      const request: Flood["request"] = (victim, n) => (aimed[n % 2] ?? first).request(victim, n);
      most = Math.max(most, await site.measureWrites({ ...first, request }, WRITTEN_BYTES_MAX));
      if (most > WRITTEN_BYTES_MAX) break;
    }
    return most;
  }

  /** Attaches as many waiters to a new large token as the service takes, for as long as `use` runs. */
  async withWaiters<T>(
    kind: keyof typeof WAITERS,
    use: (count: number, token: Facts) => Promise<T>,
  ): Promise<T> {
    const token = await this.#token.createLarge();
    const { count, close } = await attachWaiters(WAITERS[kind], this.#site.port, token["token"] ?? "");
    return use(count, token).finally(close);
  }
}

/**
 * Measures the requests that name no token while the registry is small.
 * @returns A function that compares them again, once the registry is full of grown tokens.
 */
export async function prepareOtherRequests(site: Site): Promise<(report: Report) => Promise<void>> {
  const floods = CATALOGUE.filter((entry) => !namesToken(entry)).map(
    ([name, flood]) => [name, site.aim(flood, [{}])] as const,
  );
  const before = new Map<string, Cost>();
  for (const [name, flood] of floods) before.set(name, await site.measureCost(flood, FROM_MANY));
  return async (report) => {
    for (const [name, flood] of floods) {
      const small = (): Promise<Cost> => Promise.resolve(before.get(name) ?? { cpuMs: 0, chargedMs: 0 });
      await compareCosts(
        `all grown tokens, ${name}`,
        small,
        () => site.measureCost(flood, FROM_MANY),
        report,
        getTolerated(flood),
      );
    }
  };
}

/** Returns the milliseconds up to which an expensive request is only listed, or undefined if it always is. */
function getTolerated(flood: Flood, wakesWaiters = false): number | undefined {
  if (isForOperator(flood)) return undefined;
  return wakesWaiters ? TOLERATED.wakingCpuMs : TOLERATED.cpuMs;
}

/** Reports a request that costs too much, and returns its ratio. */
async function compareCosts(
  combination: string,
  measureOrdinary: () => Promise<Cost>,
  measureLarge: () => Promise<Cost>,
  report: Report,
  cpuMsMax: number | undefined,
): Promise<number> {
  const ordinary = await measureOrdinary();
  const isExpensive = ({ cpuMs }: Cost): boolean =>
    cpuMs > Math.max(TOLERATED.cheapMs, CPU_RATIO_MAX * ordinary.cpuMs);
  const isFault = (cost: Cost): boolean =>
    isExpensive(cost) &&
    (cost.cpuMs > (cpuMsMax ?? 0) || cost.chargedMs < cost.cpuMs * TOLERATED.chargedPart) &&
    cpuMsMax !== undefined;
  let large = await measureLarge();
  for (let count = 1; count < MEASUREMENTS_MAX && isFault(large); count++) large = await measureLarge();
  const ratio = large.cpuMs / ordinary.cpuMs;
  const figure = `${large.cpuMs.toFixed(1)} ms, ${ratio.toFixed(0)} times the ordinary; charged ${large.chargedMs.toFixed(1)} ms`;
  if (isExpensive(large)) report({ combination, figure, isFault: isFault(large) });
  return ratio;
}

/** Returns the pairs of floods that can share a connection, including each flood with itself. */
function listPairs(floods: readonly Flood[]): (readonly [Flood, Flood])[] {
  return floods.flatMap((first, at) =>
    floods
      .slice(at)
      .filter((second) => second === first || (first.protocol === "http" && second.protocol === "http"))
      .map((second) => [first, second] as const),
  );
}

async function createCopies(create: TokenFactory, count: number): Promise<Facts[]> {
  const copies: Facts[] = [];
  while (copies.length < count)
    copies.push(...(await Promise.all(Array.from({ length: Math.min(10, count - copies.length) }, create))));
  return copies;
}
