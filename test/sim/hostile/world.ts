/** The state of one simulated signed token: its service, which may lie, its machines and the clusters that they found. */
import type { ReportMemory } from "#agent/token/report-memory.ts";
import { SignedToken } from "#client/signed/signed-token.ts";
import { HostileService, LIES, type Lie, TERMINAL_ESCAPE } from "#test/support/hostile/hostile-service.ts";
import type { HttpClient } from "#wire/client/http-client.ts";
import { isNewer } from "#wire/signed/messages.ts";
import { TokenKey } from "#wire/signed/token-key.ts";
import { EventCounts } from "../coverage.ts";
import { fail, type ModelMember } from "../join/model-cluster.ts";
import { Random } from "../random.ts";
import { check } from "../registry/ledger.ts";
import { VirtualTime } from "../registry/virtual-time.ts";
import { Trace } from "../trace.ts";
import { HonestService } from "./honest-service.ts";
import type { Site } from "./site.ts";

const ACCIDENTS = [
  "crash",
  "diskLost",
  "cut",
  "isolated",
  "paused",
  "lostResponse",
  "registryLost",
  "registryRestored",
] as const;
export const HOSTILE_FAULTS = [...ACCIDENTS, ...LIES] as const;
export const HOSTILE_STATES = [
  "founded",
  "splitInsideWindow",
  "joinedInsideWindow",
  "joinedAfterWindow",
  "joinedAtOldAddress",
  "full",
  "forgeryRefused",
  "windowEnded",
  "resized",
  "tokenCreatedAgain",
  "healed",
] as const;

type Accident = (typeof ACCIDENTS)[number];
export type HostileState = (typeof HOSTILE_STATES)[number];

/** The time of day at which a run and its founding window begin. */
export const START = Date.UTC(2026, 0);
export const WINDOW_MS = 60_000;
/** After this time, the service is honest and nothing fails. */
export const FAULTY_MS = 180_000;
/** After this time, every member has restarted and every reporter has read the token. */
export const SETTLED_MS = FAULTY_MS + 90_000;
const SERVICE = "http://discovery.example";

export interface Started {
  readonly site: Site;
  readonly member: ModelMember;
}

export class HostileWorld {
  readonly time = new VirtualTime();
  readonly faults: EventCounts<(typeof HOSTILE_FAULTS)[number]> = new EventCounts(HOSTILE_FAULTS);
  readonly states: EventCounts<HostileState> = new EventCounts(HOSTILE_STATES);
  readonly random: Random;
  readonly trace: Trace;
  readonly key = new TokenKey("5".repeat(64));
  readonly size: number;
  /** How often a member fails inside the founding window, in thousandths of its reporter's steps. */
  readonly earlyPermille: number;
  readonly honest = new HonestService();
  readonly sites = new Map<bigint, Site>();
  /** Every peer URL that a machine has had, and the member that has it now. */
  readonly addresses = new Map<string, Started | undefined>();
  /** What each member's reporter keeps on its disk. */
  readonly memories = new Map<ModelMember, ReportMemory>();
  /** Whether the service has neither lied nor lost anything so far. */
  isFaithful = true;
  readonly #hostile: HostileService;
  readonly #accidents: readonly Accident[];
  readonly #lies: readonly Lie[];
  readonly #hasPlan: boolean;
  /** The clients that the service has told that the token was deleted, which is always a lie here. */
  readonly #toldDeleted = new Set<string>();
  #liePermille = 0;
  #backup: HonestService["state"];

  constructor(seed: number, keptLines: number) {
    const random = new Random(seed);
    this.random = random;
    this.trace = new Trace(keptLines);
    this.size = random.pick([1, 3, 3, 3, 3, 5]);
    this.earlyPermille = random.pick([0, 10, 200]);
    this.#hostile = new HostileService(random, "http://trap:2380");
    this.#accidents = ACCIDENTS.filter(() => random.chance(600));
    const permille = random.pick([0, 100, 300, 1000]);
    // Most attacks need several lies in a row, so half of the services keep to a plan.
    const plan = [random.pick(LIES), random.pick(["oldPartners", "split"] as const)].filter(() =>
      random.chance(700),
    );
    this.#hasPlan = random.chance(500);
    this.#lies = this.#hasPlan ? plan : LIES.filter(() => random.chance(permille));
    this.#chooseHonesty();
  }

  /** The cluster that the honest service's report names. */
  get followed(): Site | undefined {
    const { report } = this.honest;
    return report && this.sites.get(BigInt(`0x${report.clusterId}`));
  }

  /** Whether every running voter believes the service's claim that the token was deleted. */
  believesDeletion({ cluster }: Site): boolean {
    const running = cluster.voters.filter(({ runs }) => runs);
    const believes = (member: ModelMember): boolean =>
      this.memories.get(member)?.isDeleted === true &&
      member.peerUrls.some((url) => this.#toldDeleted.has(url));
    return cluster.hasQuorum && running.every(believes);
  }

  note(text: string): void {
    check(!text.includes(TERMINAL_ESCAPE), "plain-text", "a machine prints the service's terminal escape");
    this.trace.event(this.time.now, 0, text.length, 0, () => text);
  }

  strikes(fault: Accident, permille: number): boolean {
    if (this.time.now >= FAULTY_MS || !this.#accidents.includes(fault) || !this.random.chance(permille))
      return false;
    this.faults.add(fault);
    this.note(`fault: ${fault}`);
    return true;
  }

  /** Called for every tick. */
  injectFault(): void {
    const { random, honest } = this;
    if (random.chance(10)) this.#chooseHonesty();
    if (random.chance(this.time.now < 5000 ? 200 : 2)) this.#backup = honest.state;
    const isLost = this.strikes("registryLost", 2);
    if (!isLost && !this.strikes("registryRestored", 3)) return;
    honest.state = isLost ? undefined : this.#backup;
    this.isFaithful = false;
  }

  /** The real client, connected to the service. @param travel Passes the time of a request or response. */
  connect(client: string, travel: () => Promise<void>): SignedToken {
    const request: HttpClient["request"] = async (url, content) => {
      const sent = url.href + JSON.stringify(content);
      check(!sent.includes(this.key.reveal()), "secret-stays", `${client} sends the secret to the service`);
      await travel();
      const isLying = this.time.now < FAULTY_MS && this.#lies.length > 0;
      const lie = isLying && this.random.chance(this.#liePermille) ? this.random.pick(this.#lies) : undefined;
      if (lie !== undefined) {
        this.isFaithful = false;
        this.faults.add(lie);
      }
      const answer = await this.#hostile.answer(lie, client, content.body?.toString(), (body) =>
        Promise.resolve(this.#upstream(body)),
      );
      if (answer.status === 410) this.#toldDeleted.add(client);
      this.note(`${client}: ${content.method} gets ${answer.status}, ${lie ?? "the truth"}`);
      await travel();
      if (this.strikes("lostResponse", 20)) fail("no response");
      return { ...answer, bytes: new Uint8Array() };
    };
    return new SignedToken({ url: new URL(`${SERVICE}/${this.key.token}`), http: { request } }, this.key);
  }

  #upstream(body: string | undefined): ReturnType<HonestService["answer"]> {
    const { honest } = this;
    const [wasLost, before] = [honest.state === undefined, honest.report];
    const answer = honest.answer(body);
    const after = honest.report;
    if (wasLost && after !== undefined) this.states.add("tokenCreatedAgain");
    if (before === undefined || JSON.stringify(after) === JSON.stringify(before)) return answer;
    check(after !== undefined && isNewer(after, before), "reports-advance", "the token has an older report");
    const site = this.sites.get(BigInt(`0x${before.clusterId}`));
    const isOutdated = this.isFaithful && site?.isBefore(after?.members ?? [], before.members) === true;
    check(!isOutdated, "reports-advance", "a newer report has older members");
    return answer;
  }

  #chooseHonesty(): void {
    this.#liePermille = this.random.pick(this.#hasPlan ? [0, 1000, 1000] : [0, 300, 900, 1000]);
  }
}
