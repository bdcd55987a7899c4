/** Asks peer URLs which cluster they belong to, for a proxy and for doctor. */

import { setTimeout as sleep } from "node:timers/promises";
import {
  type Choice,
  chooseCluster,
  isSameView,
  listPeerUrls,
  type PeerAnswer,
  type Survey,
  type TokenPeers,
} from "#etcd-api/peers/choose-cluster.ts";
import { getMembers } from "#etcd-api/peers/peer-requests.ts";
import { formatProblem, toProblem } from "#lib/errors.ts";
import { parseUrl } from "#lib/flags/go-url.ts";
import { joinHostPort } from "#lib/host-port.ts";
import { isMajority } from "#lib/quorum.ts";
import { lastingResolver } from "#lib/resolver.ts";
import { type MemberRequestOptions, PeerUnreachableError } from "#net/client/http-client.ts";
import type { ClusterSource } from "../bootstrap/cluster-source.ts";
import type { KnownCluster } from "./cluster-file.ts";
import { adviseOnPeerTls } from "./member-tls.ts";

/** A name server that does not answer must not keep the proxy from asking its saved peers again. */
const LOOKUP_MS = 3000;

export class Peers {
  /** Called with every answer, including those that arrive after a survey has ended. */
  onAnswer: (answer: PeerAnswer) => void = () => undefined;
  readonly #options: MemberRequestOptions;
  /** For each URL, the request in flight, and the one that starts after it. */
  readonly #running = new Map<string, Promise<PeerAnswer>>();
  readonly #queued = new Map<string, Promise<PeerAnswer>>();

  /** @param options They must have no pool, because an old connection may lead to a machine that a name has left. */
  constructor(options: MemberRequestOptions) {
    this.#options = options;
  }

  /**
   * Resolves with the answer to a request that begins after this call, because an earlier one may have reached the
   * previous program at that address. Callers share requests, so each peer gets only one at a time.
   */
  ask(url: string): Promise<PeerAnswer> {
    const queued = this.#queued.get(url);
    if (queued !== undefined) return queued;
    const running = this.#running.get(url);
    const start = (): Promise<PeerAnswer> => {
      const answer = this.#request(url).finally(() => this.#running.delete(url));
      this.#queued.delete(url);
      this.#running.set(url, answer);
      return answer;
    };
    if (running === undefined) return start();
    const next = running.then(start, start);
    this.#queued.set(url, next);
    return next;
  }

  /** Asks all known peers at once and chooses a cluster. It turns to DNS only if that fails. */
  async survey(
    known: KnownCluster,
    { lookUpSrv, readReport }: Omit<ClusterSource, "findPeers">,
  ): Promise<Choice> {
    const facts = { ...known, isReported: readReport !== undefined };
    const saved = await this.#askUntilConfirmed(facts);
    const choice = chooseCluster({ ...facts, saved });
    if (choice.type === "follow" && known.clusterId === choice.cluster.clusterId) return choice;

    const addresses = new Map<string, string>();
    await addAddresses(addresses, saved);
    const resolved = chooseCluster({ ...facts, saved, addresses });
    if (resolved.type === "follow" || lookUpSrv === undefined) return resolved;

    let urls: readonly string[];
    try {
      urls = await limitLookup(lookUpSrv());
    } catch (error) {
      return { ...resolved, problem: `${resolved.problem}, and DNS failed (${toProblem(error).problem})` };
    }
    const listed = await Promise.all(
      urls.map(async (url) => saved.find((each) => each.url === url) ?? this.ask(url)),
    );
    await addAddresses(addresses, listed);
    return chooseCluster({ ...facts, saved, listed, addresses });
  }

  /**
   * Returns what a proxy without a cluster knows after it has read its token. If it has had a cluster, it only takes
   * addresses at which that cluster answers, because an open token is not signed.
   */
  async applyToken(known: KnownCluster, found: TokenPeers): Promise<KnownCluster> {
    if (known.isFirstStart) return { ...known, ...found };
    if (known.clusterId === undefined || known.clusterId !== found.foundersId) return known;
    const moved = { ...known, peerUrls: found.peerUrls };
    const choice = await this.survey({ ...moved, isFirstStart: true }, {});
    return choice.type === "follow" ? moved : known;
  }

  /** Stops waiting as soon as a majority agrees, so that a silent member does not delay the proxy. */
  async #askUntilConfirmed(facts: KnownCluster & Pick<Survey, "isReported">): Promise<readonly PeerAnswer[]> {
    const urls = [...new Set(facts.peerUrls)];
    const saved: PeerAnswer[] = [];
    const listAnswers = (): readonly PeerAnswer[] =>
      urls.map((url) => saved.find((each) => each.url === url) ?? { url, failure: "no answer yet" });
    const confirmed = Promise.withResolvers<void>();
    const all = urls.map(async (url) => {
      saved.push(await this.ask(url));
      const choice = chooseCluster({ ...facts, saved: listAnswers() });
      if (choice.type === "refuse") return;
      const agreeing = saved.filter(({ cluster }) => cluster && isSameView(cluster, choice.cluster));
      if (isMajority(agreeing.length, urls.length)) confirmed.resolve();
    });
    await Promise.race([Promise.all(all), confirmed.promise]);
    return listAnswers();
  }

  async #request(url: string): Promise<PeerAnswer> {
    let answer: PeerAnswer;
    try {
      answer = { url, cluster: await getMembers(url, this.#options) };
    } catch (error) {
      const problem = error instanceof PeerUnreachableError ? error.reason : toProblem(error).problem;
      answer = { url, failure: formatProblem({ problem, advice: adviseOnPeerTls(error) }) };
    }
    this.onAnswer(answer);
    return answer;
  }
}

/** Resolves the URLs that were asked, and those in the answers. A URL that does not resolve stands for itself. */
async function addAddresses(addresses: Map<string, string>, answers: readonly PeerAnswer[]): Promise<void> {
  const urls = answers.flatMap(({ url, cluster }) => [url, ...(cluster ? listPeerUrls(cluster) : [])]);
  const lookups = [...new Set(urls)]
    .filter((url) => !addresses.has(url))
    .map(async (url) => addresses.set(url, await resolveUrl(url).catch(() => url)));
  await Promise.all(lookups);
}

async function resolveUrl(url: string): Promise<string> {
  const { scheme, host, port } = parseUrl(url);
  const [address = host] = (await resolveHost(host)).toSorted();
  return `${scheme}://${joinHostPort(address, port)}`;
}

/** @throws if the host does not resolve in time. */
export function resolveHost(host: string): Promise<readonly string[]> {
  return limitLookup(lastingResolver.addresses(host));
}

function limitLookup<T>(lookup: Promise<T>): Promise<T> {
  const timeout = sleep(LOOKUP_MS, undefined, { ref: false }).then(() => {
    throw new Error(`no answer within ${LOOKUP_MS / 1000} s`);
  });
  return Promise.race([lookup, timeout]);
}
