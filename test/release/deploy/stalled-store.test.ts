/**
 * Stalls the store at each step of a bootstrap behind HAProxy. A founder that exits must get its place back, and a
 * founder that has run must not.
 */

import { rmSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, test } from "vitest";
import {
  type EtcdBinaries,
  etcd35,
  findProgram,
  quorateNode,
  requireBoth,
} from "#test/support/lab/binaries.ts";
import { DUPLICATE, type Member, READY, startMember, WAITING } from "#test/support/lab/etcd.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";
import { getFreePort } from "#test/support/ports.ts";
import { type Stall, StalledStore } from "./stalled-store.ts";

/** Longer than etcd's 5 s for a request, and than HAProxy's three tries. */
const STALL_MS = 7000;
/** The pause before a founder that has exited is started again, like systemd's RestartSec. */
const RESTART_MS = 1000;
const TIMEOUT_MS = 600_000;

const SIZE = /^GET \S+\/_config\/size\?/;
const LIST = /^GET \S+(?<!size)\?quorum=/;
const PUT = /^PUT \S+\?prevExist=/;
const OWN_WATCH = /^GET \S+recursive=false&wait=true/;
const PEER_WATCH = /^GET \S+recursive=true&wait=true/;

interface Step extends Omit<Stall, "ms"> {
  readonly ms?: number;
  /** The founder whose request meets the stall. The default is the last one, whose registration completes the token. */
  readonly founder?: "first";
  readonly token?: "custom";
}

const STEPS: Readonly<Record<string, Step>> = {
  "the size": { request: SIZE },
  "the list": { request: LIST },
  "the PUT, before its commit": { request: PUT, commit: "before" },
  "the PUT, after its commit": { request: PUT, commit: "after" },
  "the PUT to a custom token, after its commit": { request: PUT, commit: "after", token: "custom" },
  // HAProxy's second try succeeds and is confirmed, and only then does the first try reach the store.
  "the PUT, at one front end": { request: PUT, commit: "before", founder: "first", isLocal: true, ms: 2500 },
  "the own watch": { request: OWN_WATCH },
  "the own watch, before its commit": { request: OWN_WATCH, commit: "before" },
  "the own watch, after its commit": { request: OWN_WATCH, commit: "after" },
  "the second size": { request: SIZE, skip: 1 },
  "the second list": { request: LIST, skip: 1 },
  "the watch for peers": { request: PEER_WATCH, founder: "first" },
};

/** A founder with a supervisor that restarts it. */
class Founder {
  exits = 0;
  readonly #start: (discoveryUrl: string) => Promise<Member>;
  #member: Member | undefined;

  constructor(lab: Lab, etcd: EtcdBinaries, site: StalledStore, name: string, peerPort: number) {
    const trust = etcd.version === "quorate" ? [`--discovery-cacert=${site.ca}`] : [];
    const env = { SSL_CERT_FILE: site.ca };
    this.#start = (url) =>
      startMember(lab, etcd, { name, peerPort, env, flags: ["--discovery", url, ...trust] });
  }

  get isWaiting(): boolean {
    return WAITING.test(this.#member?.program.output ?? "");
  }

  /** Restarts the founder until it serves, or until the token rejects it. */
  async run(discoveryUrl: string): Promise<"serves" | "duplicate id"> {
    for (; ; this.exits++) {
      this.#member = await this.#start(discoveryUrl);
      const { program } = this.#member;
      try {
        await program.waitForOutput(READY);
        return "serves";
      } catch (error) {
        if (program.running) throw error;
        if (DUPLICATE.test(program.output)) return "duplicate id";
      }
      await sleep(RESTART_MS);
    }
  }

  async loseData(): Promise<void> {
    if (this.#member === undefined) return;
    await this.#member.program.stop("SIGKILL");
    rmSync(this.#member.dataDir, { recursive: true, force: true });
  }

  /** Starts the founder once more, and returns whether the token has rejected it. */
  async isRejected(discoveryUrl: string): Promise<boolean> {
    const { program } = await this.#start(discoveryUrl);
    await program.waitForOutput(new RegExp(`${DUPLICATE.source}|added member|starting (local )?member`));
    await program.stop("SIGKILL");
    return DUPLICATE.test(program.output);
  }
}

async function createToken(site: StalledStore, { token }: Step): Promise<string> {
  if (token !== "custom") return site.curl("/new?size=2");
  const url = `${site.url}/v2/keys/discovery/cafe`;
  await site.curl("-XPUT", "-d", "value=2", `${url}/_config/size`);
  return url;
}

// etcd exits during an outage and the node waits, so these are two stories.
test.concurrent.for([...selectPrograms("etcd 3.5", "etcd 3.4"), ...selectPrograms("quorate node")])(
  "%s forms its cluster wherever the store stalls, and is rejected once it has lost its data",
  { timeout: TIMEOUT_MS },
  async ([kind, found], context) => {
    const [lab, [etcd, [haproxy, store]]] = openLab(
      context,
      requireBoth(found, requireBoth(findProgram("haproxy"), etcd35)),
    );
    const site = await StalledStore.start(lab, haproxy, store);
    for (const [name, step] of Object.entries(STEPS)) {
      // A node never exits during an outage, so only a lost response can mislead it.
      if (found === quorateNode && step.commit !== "after") continue;
      const first = new Founder(lab, etcd, site, "first", await getFreePort());
      const last = new Founder(lab, etcd, site, "last", await getFreePort());
      const url = await createToken(site, step);
      const stall = { ms: STALL_MS, ...step };

      const stalledFirst = step.founder === "first" ? site.stallAt(stall) : undefined;
      const firstRun = first.run(url);
      await stalledFirst;
      await eventually("the first founder is confirmed", () => Promise.resolve(first.isWaiting || undefined));
      if (step.isLocal === true) await site.waitUntilHealthy();
      const stalled = stalledFirst ?? site.stallAt(stall);
      expect([name, await last.run(url), await firstRun]).toEqual([name, "serves", "serves"]);
      await stalled;
      await site.waitUntilHealthy();

      await Promise.all([first.loseData(), last.loseData()]);
      expect([name, await first.isRejected(url), await last.isRejected(url)]).toEqual([name, true, true]);
      console.log(`${kind}, stalled at ${name}: ${first.exits + last.exits} restarts`);
    }
  },
);
