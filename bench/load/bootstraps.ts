/**
 * Plays whole bootstraps: `/new`, and then three members that send the requests of etcd's v2 discovery client.
 * Source: etcd server/etcdserver/api/v2discovery/discovery.go.
 *
 * `/new` and every member open a connection of their own, as separate machines do. A member starts when the previous one
 * has begun to wait. Every bootstrap therefore has the same 22 requests on every server, and three of them are polls for a
 * member that has not registered yet.
 */
import { must } from "#lib/assert.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { computeQuantile } from "../rounds.ts";
import { computeMemberId, MEMBERS } from "../zone.ts";
import { Http1Connection } from "./http1-connection.ts";

export interface BootstrapLoad {
  /** The front ends of one service. The connections of a bootstrap take turns, as behind a load balancer. */
  readonly urls: readonly string[];
  /** The number of bootstraps that are in progress at any time. */
  readonly concurrency: number;
  readonly seconds: number;
}

export interface BootstrapResult {
  readonly bootstraps: number;
  readonly perSecond: number;
  /** The time from `/new` until every member knows the others, in milliseconds. */
  readonly p50: number;
  readonly p99: number;
  /** The part of one core that this load generator has used, from 0 to 1. */
  readonly cpuShare: number;
}

interface V2Node {
  readonly value: string;
  readonly createdIndex: number;
  readonly modifiedIndex: number;
  readonly nodes?: readonly V2Node[];
}

const READ_QUERY = "?quorum=false&recursive=false&sorted=false";
/** A bootstrap that takes longer has missed an event. */
const BOOTSTRAP_MS_MAX = 30_000;
const PEER_URLS = Array.from({ length: MEMBERS }, (_, at) => `http://10.0.0.${10 + at}:2380`);
const VALUES = PEER_URLS.map((url, at) => `infra${at}=${url}`);
const FORMS = VALUES.map((value) => new URLSearchParams({ value }).toString());

/** Repeats `bootstrap`, and fails as soon as one of them does. */
export async function repeatBootstraps({
  urls,
  concurrency,
  seconds,
}: BootstrapLoad): Promise<BootstrapResult> {
  const frontEnds = urls.map((url) => new URL(url));
  const times: number[] = [];
  const cpuBefore = process.cpuUsage();
  const startedAt = performance.now();
  let started = 0;
  const repeat = async (): Promise<void> => {
    do {
      const bootstrapStartedAt = performance.now();
      await bootstrap(frontEnds, started++);
      times.push(performance.now() - bootstrapStartedAt);
    } while (performance.now() - startedAt < seconds * 1000);
  };
  await Promise.all(Array.from({ length: concurrency }, repeat));
  const elapsedMs = performance.now() - startedAt;
  const { user, system } = process.cpuUsage(cpuBefore);
  return {
    bootstraps: times.length,
    perSecond: (times.length / elapsedMs) * 1000,
    p50: computeQuantile(times, 0.5),
    p99: computeQuantile(times, 0.99),
    cpuShare: (user + system) / 1000 / elapsedMs,
  };
}

/**
 * Plays one bootstrap.
 * @param turn Selects the front end that gets `/new`.
 * @throws EnvironmentError if a request fails or hangs, or if a member sees anything but the three that registered.
 */
export async function bootstrap(frontEnds: readonly URL[], turn: number): Promise<void> {
  const stuck = Promise.withResolvers<never>();
  const progress = { step: "the response to /new" };
  const giveUp = (): void =>
    stuck.reject(
      new EnvironmentError(
        "benchmark_failed",
        `a bootstrap did not finish in ${BOOTSTRAP_MS_MAX / 1000} s: still waiting for ${progress.step}`,
      ),
    );
  const timer = setTimeout(giveUp, BOOTSTRAP_MS_MAX);
  await Promise.race([sendRequests(frontEnds, turn, progress), stuck.promise]).finally(() =>
    clearTimeout(timer),
  );
}

async function sendRequests(
  frontEnds: readonly URL[],
  turn: number,
  progress: { step: string },
): Promise<void> {
  const connectTo = (at: number): Http1Connection =>
    new Http1Connection(must(frontEnds[(turn + at) % frontEnds.length], () => "there are no front ends"));
  const creator = connectTo(0);
  const { body: discoveryUrl } = await creator.get(`/new?size=${MEMBERS}`);
  creator.close();

  const startMember = async (at: number): Promise<void> => {
    const member = new Member(connectTo(at), discoveryUrl);
    progress.step = `the registration of member ${at + 1} at ${discoveryUrl}`;
    await member.register(at);
    progress.step = `the member list of ${discoveryUrl}`;
    await member.readCluster();
    await Promise.all([member.waitForOthers(), at + 1 < MEMBERS ? startMember(at + 1) : undefined]);
  };
  await startMember(0);
}

class Member {
  readonly #connection: Http1Connection;
  readonly #discoveryUrl: string;
  readonly #path: string;
  #values: string[] = [];
  #index = 0;

  constructor(connection: Http1Connection, discoveryUrl: string) {
    this.#connection = connection;
    this.#discoveryUrl = discoveryUrl;
    this.#path = discoveryUrl.slice(discoveryUrl.lastIndexOf("/"));
  }

  /** etcd checks that the cluster has room, creates its key, and then waits for that key's event. */
  async register(at: number): Promise<void> {
    await this.readCluster();
    const key = `${this.#path}/${computeMemberId(PEER_URLS[at] ?? "", this.#discoveryUrl)}`;
    const { body } = await this.#connection.put(`${key}?prevExist=false`, FORMS[at] ?? "");
    const { value } = await this.#poll(`${key}?recursive=false`, parseNode(body).createdIndex);
    this.#check("its own registration as", value, VALUES[at] ?? "");
  }

  async readCluster(): Promise<void> {
    const size = await this.#connection.get(`${this.#path}/_config/size${READ_QUERY}`);
    this.#check("the size", parseNode(size.body).value, String(MEMBERS));
    const { body, index } = await this.#connection.get(`${this.#path}${READ_QUERY}`);
    const { nodes = [] } = parseNode(body);
    this.#values = nodes.toSorted((a, b) => a.createdIndex - b.createdIndex).map(({ value }) => value);
    this.#index = index;
  }

  async waitForOthers(): Promise<void> {
    while (this.#values.length < MEMBERS) {
      const { value, modifiedIndex } = await this.#poll(`${this.#path}?recursive=true`, this.#index + 1);
      this.#values.push(value);
      this.#index = modifiedIndex;
    }
    this.#connection.close();
    this.#check("the members", this.#values.join(), VALUES.join());
  }

  async #poll(target: string, waitIndex: number): Promise<V2Node> {
    for (;;) {
      const { body } = await this.#connection.get(`${target}&wait=true&waitIndex=${waitIndex}`);
      // A poll that times out has an empty body.
      if (body !== "") return parseNode(body);
    }
  }

  #check(what: string, seen: string, expected: string): void {
    if (seen === expected) return;
    const problem = `a member of ${this.#discoveryUrl} saw ${what} ${seen} instead of ${expected}`;
    throw new EnvironmentError("benchmark_failed", problem);
  }
}

function parseNode(body: string): V2Node {
  return (JSON.parse(body) as { readonly node: V2Node }).node;
}
