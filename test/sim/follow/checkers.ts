/** The promises to users. Each checker compares what clients, the status and the alerts get with the truth of the world. */
import { readFileSync } from "node:fs";
import { parse } from "yaml";
import { isMajority } from "#lib/quorum.ts";
import { Client, Resolver, SHARED_NAME } from "./clients.ts";
import type { Undecidable } from "./coverage.ts";
import {
  countVoters,
  DOMAIN,
  type Endpoint,
  format,
  getListenAddress,
  getMachine,
  getMemberMachine,
  isVoter,
  type Process,
  serves,
} from "./etcd.ts";
import type { Evidence } from "./evidence.ts";
import type { World } from "./world.ts";

/** A change is in DNS within this time. */
const CHANGE_MS = 45_000;
/** Resolvers may keep a client record for this long. */
const CACHE_MS = 30_000;

/** Something that is wrong at this step. It fails the run if it lasts too long without an excuse. */
export interface Problem {
  /** It counts as the same problem for as long as this text stays the same. */
  readonly text: string;
  /** The time that the service has to notice it. Without one, it may not happen at all. */
  readonly noticeMs?: number;
  readonly excuse?: Undecidable | undefined;
}

/** Returns the function that checks each step. */
export type Checker = (world: World, evidence: Evidence) => () => Iterable<Problem>;

/** An address that is known to be another cluster's is never in the SRV records, in `client.DOMAIN` or behind an unlisted name. */
const noStranger: Checker = (world, evidence) => {
  const resolvers = [0, CACHE_MS].map((cacheMs) => ({ cacheMs, resolver: new Resolver(world, cacheMs > 0) }));
  const names = new Set([SHARED_NAME]);
  const listed = new Set<string>();
  return function* () {
    const { machines, own, time, states } = world;
    for (const { cacheMs, resolver } of resolvers) {
      const records = resolver.listSrv();
      if (cacheMs === 0 && records.length > 0 && world.service.status.state === "superseded")
        yield { text: "a superseded token has client records" };
      for (const { target } of resolver.listSrv("_etcd-server")) listed.add(target);
      for (const { target } of records) if (target.endsWith(DOMAIN) && !listed.has(target)) names.add(target);
      const behindNames = [...names].flatMap((name) =>
        resolver.listAddresses(name).map((address) => ({ target: name, address })),
      );
      for (const { target, address } of [...records, ...behindNames]) {
        const process = machines.processes.get(getMachine(address));
        if (process === undefined || process.cluster === own) continue;
        states.add("strangers at a published address");
        const text = `${target} leads to ${address}, which another cluster has`;
        if (
          time.now - (evidence.exposedAt.get(process) ?? Infinity) >= cacheMs &&
          evidence.findLikeness(process.cluster) === undefined
        )
          yield { text: `${text} shown to be its own` };
        const hidden = evidence.isTelling(process) ? undefined : "hidden stranger";
        const excuse = evidence.findOutage() ?? evidence.findLikeness(process.cluster) ?? hidden;
        if (cacheMs === 0) yield { text, noticeMs: CHANGE_MS, excuse };
      }
    }
  };
};

/** A cluster is only healthy if every voter is known to answer. */
const healthyMeansAllAnswer: Checker = (world, evidence) =>
  function* () {
    const { machines, own, service, settings } = world;
    if (service.status.state !== "healthy") return;
    if (settings.follow === false) yield { text: "the token is healthy, although nobody looks" };
    for (const member of own.members.filter(({ isLearner }) => !isLearner)) {
      const machine = getMemberMachine(member);
      const process = machines.listVoters(own).find(({ id }) => id === member.id);
      const text = `the token is healthy, although the voter on machine ${machine}`;
      const stranger = machines.processes.get(machine)?.cluster;
      const unknown = evidence.findOutage() ?? evidence.findUnknown(machine);
      if (process === undefined || !evidence.answers(process)) {
        const hidden =
          stranger !== undefined && stranger !== own ? evidence.findMistaken(machine) : undefined;
        yield { text: `${text} does not answer`, noticeMs: CHANGE_MS, excuse: unknown ?? hidden };
      } else if (!serves(process))
        yield {
          text: `${text} has no leader`,
          noticeMs: CHANGE_MS,
          excuse: unknown ?? evidence.findFailureDoubt(process),
        };
    }
  };

/** No change of one member takes a working name from the clients of the others. */
const namesKeepWorking: Checker = (world, evidence) => {
  const resolver = new Resolver(world, true);
  const fresh = new Resolver(world, false);
  const clients = new Map(["SRV", SHARED_NAME].map((name) => [name, new Client(name, resolver)]));
  /** Since when each member has served in the same way, for all to see. */
  let steadySince = new Map<string, number>();
  /** The members on which each client relies. */
  const anchors = new Map<Client, readonly string[]>();
  let lastRecords = world.service.records;
  const describe = (process: Process): string =>
    `${process.name} (${process.id}) at ${format(world.getEndpoint(process))} with ${JSON.stringify(world.settings)}`;
  return function* () {
    const { machines, own, time, states, service } = world;
    const working = machines
      .listVoters(own)
      .filter((it) => world.isListed(it.machine) && machines.findServing(world.getEndpoint(it)) === it);
    const alive = working.filter((it) => evidence.looksAlive(it) && evidence.findNameDoubt(it) === undefined);
    const seen = evidence.findListDoubt() === undefined ? alive.map(describe) : [];
    steadySince = new Map(seen.map((member) => [member, steadySince.get(member) ?? time.now]));
    const isSteady = (member: string) => time.now - (steadySince.get(member) ?? Infinity) > 60_000 + CACHE_MS;
    const records = fresh.listSrv();
    for (const { target } of records) clients.getOrInsertComputed(target, () => new Client(target, resolver));
    if (records.map(format).join() !== resolver.listSrv().map(format).join())
      states.add("cached records that were outdated");

    for (const client of clients.values()) {
      const relied = working.filter((it) => anchors.get(client)?.includes(describe(it)));
      if (relied.length === 0) client.configure(records);
      const reached = client
        .listEndpoints()
        .flatMap((it) => machines.findServing(it) ?? [])
        .filter((it) => it.cluster === own);
      if (reached.length > 0) states.add("requests served");
      if (relied.length > 0 && service.records !== lastRecords)
        states.add("names that had to last through a change");
      const trusted = relied.filter((it) => alive.includes(it));
      if (relied[0] !== undefined && reached.length === 0) {
        const excuse = trusted.length === 0 ? "looks dead" : evidence.findIdentityDoubt();
        yield {
          text: `the clients of ${client.name} have lost ${describe(trusted[0] ?? relied[0])}, which still serves`,
          excuse,
        };
      }
      const kept = reached.filter((it) => trusted.includes(it) || isSteady(describe(it)));
      anchors.set(client, kept.map(describe));
    }
    lastRecords = service.records;
  };
};

/** Clients get every voter that serves, unless it has another scheme than those that they get. */
const servingMembersArePublished: Checker = (world, evidence) => {
  const resolver = new Resolver(world, true);
  return function* () {
    const { machines, own } = world;
    const records = resolver.listSrv();
    for (const process of machines.listVoters(own)) {
      const endpoint = world.getEndpoint(process);
      if (!world.isListed(process.machine) || machines.findServing(endpoint) !== process) continue;
      const isOtherScheme = records.length > 0 && records.every(({ scheme }) => scheme !== endpoint.scheme);
      if (isOtherScheme && records.some((it) => machines.findServing(it)?.cluster === own)) continue;
      if (records.some((it) => format(it) === format(endpoint))) continue;
      const dead = evidence.looksAlive(process) ? undefined : "looks dead";
      const rival = isOtherScheme ? findRivalDoubt(world, evidence, records) : undefined;
      const excuse = evidence.findListDoubt() ?? dead ?? evidence.findNameDoubt(process) ?? rival;
      yield {
        text: `clients do not get ${format(endpoint)}, which serves`,
        noticeMs: CHANGE_MS + CACHE_MS,
        excuse,
      };
    }
  };
};

/** The records keep their scheme while they have a member that cannot be left out. */
function findRivalDoubt(
  world: World,
  evidence: Evidence,
  records: readonly Endpoint[],
): Undecidable | undefined {
  return records
    .map((record) => findDeadEndDoubt(world, evidence, record))
    .find((doubt) => doubt !== undefined);
}

/** While a majority serves, clients are not sent to a member that has left or fails. */
const failingMembersLeave: Checker = (world, evidence) => {
  const resolver = new Resolver(world, true);
  return function* () {
    const { machines, own, states } = world;
    if (!machines.hasQuorum(own)) return;
    for (const record of resolver.listSrv()) {
      const process = machines.processes.get(getMachine(record.address));
      if (machines.findServing(record) !== undefined || (process !== undefined && process.cluster !== own))
        continue;
      states.add("failures of a published member");
      const excuse = findDeadEndDoubt(world, evidence, record);
      yield {
        text: `clients get ${format(record)}, which does not serve`,
        noticeMs: CHANGE_MS + CACHE_MS,
        excuse,
      };
    }
  };
};

function findDeadEndDoubt(world: World, evidence: Evidence, record: Endpoint): Undecidable | undefined {
  const { machines, own } = world;
  const machine = getMachine(record.address);
  const doubt = evidence.findListDoubt();
  if (doubt !== undefined) return doubt;
  if (!own.members.every((member) => world.isListed(getMemberMachine(member)))) return "unlisted member";
  const member = own.members.find((it) => getMemberMachine(it) === machine);
  if (member === undefined || member.isLearner || member.clientUrls.length === 0) return undefined;
  const process = machines.processes.get(machine);
  if (process?.cluster !== own || !isVoter(process)) return "hidden member";
  if (serves(process) && format(world.getEndpoint(process)) !== format(record))
    return getListenAddress(process) === world.getEndpoint(process).address
      ? evidence.findNameDoubt(process)
      : "other network";
  const alive = machines.listVoters(own).filter((it) => evidence.isSeenServing(it));
  if (!isMajority(alive.length, countVoters(own))) return "looks dead";
  return evidence.findFailureDoubt(process);
}

/** Returns how long each fault of an observed cluster lasts before it pages somebody. */
function readPagingFaults(): ReadonlyMap<string | undefined, number> {
  const file = new URL("../../../deploy/prometheus/alerts.yml", import.meta.url);
  const { groups } = parse(readFileSync(file, "utf8")) as {
    groups: { rules: { expr: string; for?: string; labels: { severity: string } }[] }[];
  };
  const pages = groups.flatMap(({ rules }) => rules).filter(({ labels }) => labels.severity === "page");
  return new Map(
    pages.flatMap(({ expr, for: minutes = "0m" }) => {
      const faults = /quorate_observed_faults\{fault=~?"([^"]+)"/.exec(expr)?.[1]?.split("|") ?? [];
      return faults.map((fault) => [fault, Number.parseInt(minutes, 10) * 60_000] as const);
    }),
  );
}

let pagingFaults: ReturnType<typeof readPagingFaults> | undefined;

/** Nobody is paged for a cluster that serves. */
const noFalsePage: Checker = (world, evidence) =>
  function* () {
    const { machines, own, service, states } = world;
    const { fault } = service.status;
    pagingFaults ??= readPagingFaults();
    const delayMs = pagingFaults.get(fault);
    if (delayMs === undefined || !service.isRunning) return;
    if (!machines.hasQuorum(own)) return states.add("pages for a lost majority");
    const outage = world.settings.follow === false ? undefined : evidence.findOutage();
    const excuse = outage ?? (evidence.looksLost() ? "looks dead" : undefined);
    // An alert's delay already covers the pause between two looks.
    yield {
      text: `${fault} pages somebody, although the cluster serves`,
      noticeMs: delayMs - 60_000,
      excuse,
    };
  };

/** Looking never changes a server record, or the address of a listed host name. */
const serversStay: Checker = (world) => {
  const resolver = new Resolver(world, false);
  const byList = new Map<string, string>();
  return function* () {
    const servers = resolver
      .listSrv("_etcd-server")
      .map((it) => `${it.target} ${format(it)}`)
      .toSorted()
      .join();
    const first = byList.getOrInsert([...world.listed].toSorted((a, b) => a - b).join(), servers);
    if (servers !== first) yield { text: `the server records have changed from ${first} to ${servers}` };
  };
};

export const CHECKERS: Readonly<Record<string, Checker>> = {
  "no-stranger": noStranger,
  "healthy-means-all-answer": healthyMeansAllAnswer,
  "names-keep-working": namesKeepWorking,
  "serving-members-are-published": servingMembersArePublished,
  "failing-members-leave": failingMembersLeave,
  "no-false-page": noFalsePage,
  "servers-stay": serversStay,
};
