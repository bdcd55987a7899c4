/** Runs one member's discovery, simulated or with a real etcd. */
import { rmSync } from "node:fs";
import type { EtcdBinaries } from "#test/support/lab/binaries.ts";
import { type Member, READY, startMember } from "#test/support/lab/etcd.ts";
import type { Lab } from "#test/support/lab/lab.ts";
import { CLIENT_ADDRESS } from "#test/support/lab/machine.ts";
import { discover } from "#test/unit/discovery/http/etcd-client.ts";
import {
  type MemberHistory,
  type Outcome,
  parsePeerUrl,
  parseToken,
  type TokenHistory,
  toEntry,
} from "./history.ts";
import { V3Member } from "./v3-member.ts";

/** The members of one cluster. */
export interface Members {
  /** Starts a new member and adds it to the token's history. Resolves when its discovery has ended. */
  add(): Promise<Outcome>;
  close?(): Promise<void>;
}

function record(token: TokenHistory, url: string): MemberHistory {
  const member: MemberHistory = { url, listings: [], outcome: { type: "waiting" } };
  token.members.push(member);
  return member;
}

/**
 * Returns members whose discovery runs in this process.
 * @param latencyMs The delay before each v2 request.
 */
export function createSimulatedMembers(token: TokenHistory, latencyMs: number): Members {
  return {
    async add() {
      const name = `m${token.members.length}`;
      const member = record(token, `http://${name}.${parseToken(token.url).slice(-8)}.test:2380`);
      member.outcome = await (token.protocol === "v2"
        ? discoverV2(token.url, name, member, latencyMs)
        : new V3Member(token.url, member, token.members.length % 2 === 0).discover(name));
      return member.outcome;
    },
  };
}

async function discoverV2(
  discoveryUrl: string,
  name: string,
  member: MemberHistory,
  latencyMs: number,
): Promise<Outcome> {
  let request = "";
  const outcome = await discover({
    discoveryUrl,
    name,
    latencyMs,
    peerUrls: [member.url],
    onRequest(line) {
      request = line;
    },
    onList: (nodes, index, sentAt) => member.listings.push({ sentAt, index, entries: nodes.map(toEntry) }),
    onRegistered(index) {
      member.acknowledged = { at: performance.now(), index };
    },
  });
  if (outcome.type === "exit")
    return { type: "failed", at: performance.now(), message: `${request}: ${outcome.message}` };
  return outcome.type === "proxy"
    ? { type: "full" }
    : { type: "joined", urls: outcome.initialCluster.split(",").map(parsePeerUrl) };
}

/** etcd logs each initial member, even without a quorum. The first form is that of 3.4. */
const ADDED = /(?<=added member \w+ \[|"added-peer-peer-urls":\[")[^\]"]+/g;

export function createRealMembers(lab: Lab, etcd: EtcdBinaries, token: TokenHistory): Members {
  const started: Member[] = [];
  let count = 0;
  const flags =
    token.protocol === "v2"
      ? [`--discovery=${token.url}`, "--discovery-fallback=exit"]
      : [
          `--discovery-token=${parseToken(token.url)}`,
          `--discovery-endpoints=${new URL(token.url).origin}:443`,
          "--discovery-insecure-transport=false",
          "--discovery-fallback=exit",
        ];
  return {
    async add() {
      const real = await startMember(lab, etcd, { name: `m${count++}`, host: CLIENT_ADDRESS, flags });
      started.push(real);
      const member = record(token, real.peerUrl);
      member.outcome = await waitForOutcome(real, token.size);
      return member.outcome;
    },
    async close() {
      const running = started.filter(({ program }) => program.running);
      if (running.length > token.size / 2)
        for (const { program } of running) await program.waitForOutput(READY);
      for (const { program, dataDir } of started) {
        await program.stop("SIGKILL");
        rmSync(dataDir, { recursive: true, force: true });
      }
    },
  };
}

function waitForOutcome({ program }: Member, size: number): Promise<Outcome> {
  const joined = new Promise<Outcome>((resolve) => {
    program.follow(() => {
      const urls = program.output.slice(0, program.output.lastIndexOf("\n")).match(ADDED) ?? [];
      if (urls.length >= size) resolve({ type: "joined", urls });
    });
  });
  const exited = program.exited.then(
    (): Outcome =>
      program.output.includes("cluster is full")
        ? { type: "full" }
        : { type: "failed", at: findLastLogTime(program.output), message: program.tail() },
  );
  return Promise.race([joined, exited]);
}

/** The time of a log line, in the format of etcd 3.4 or of zap. */
const LOG_TIME = /(?<=^|"ts":")\d{4}-\d\d-\d\d[ T][\d:.]+(?:Z|[+-]\d{4})?/gm;

/**
 * Returns the time of the last log line, on the scale of `performance.now()`. On a busy machine, this process only
 * notices an exit up to seconds later.
 */
function findLastLogTime(output: string): number {
  const time = output.match(LOG_TIME)?.at(-1);
  return time === undefined ? performance.now() : Date.parse(time) - performance.timeOrigin;
}
