/**
 * Logs the lifecycle of each token, with one line per event. The front end that made a change logs it once it is
 * durable.
 */

import type { Logger } from "pino";
import { RefusedError } from "#lib/errors.ts";
import type { LogFields } from "#lib/log/log-entry.ts";
import { truncate } from "#lib/truncate.ts";
import { hasSameMembers, type Purpose } from "#wire/signed/messages.ts";
import { type Counts, toDurationClass } from "../rules/activity.ts";
import { type Token, type TokenCluster, type TokenMember } from "../rules/cluster.ts";
import type { RegistrationPlan, RuleOutcome } from "../rules/cluster-rules.ts";
import type { EditedList } from "../rules/dns-token.ts";
import { hashToken } from "../rules/hash-token.ts";
import type { Caller } from "../rules/requests.ts";
import { getWantedSize } from "../rules/signed/current-members.ts";
import { getStoredReport } from "../rules/signed/stored-messages.ts";

export type TokenEvent =
  | "token created"
  | "member registered"
  | "token complete"
  | "token extended"
  | "cluster accepted"
  | "members reported"
  | "token resized"
  | "member added"
  | "member moved"
  | "member removed"
  | "member deleted"
  | "token deleted"
  | "tokens purged"
  | "token expired";
export type RefusalEvent =
  | "token refused"
  | "registration refused"
  | "deletion refused"
  | "edit refused"
  | "key refused"
  | "report refused";

/** The event that logs the refusal of each kind of signed message. */
export const REFUSAL_EVENTS: Readonly<Record<Purpose, RefusalEvent>> = {
  descriptor: "token refused",
  registration: "registration refused",
  report: "report refused",
  deletion: "deletion refused",
  announcement: "report refused",
};
type Subject = Pick<TokenCluster, "token" | "label">;

/** A request's effect on its token. */
export interface TokenChange extends Pick<RuleOutcome, "plan"> {
  /** Undefined if the request created the token. */
  readonly before: TokenCluster | undefined;
  /** Undefined after a deletion. */
  readonly after: TokenCluster | undefined;
  /** If the request created the token again, the expired cluster that the new one has replaced. */
  readonly ended: TokenCluster | undefined;
}

/**
 * The maximum number of log lines per second for each kind of refusal, because anybody can cause refusals. Further
 * refusals are only counted, and appear as `skipped` in the next line.
 */
const REFUSALS_PER_SECOND_MAX = 100;
/** Longer text is cut, because a reason can quote a whole request. */
const TEXT_LENGTH_MAX = 1000;

export class EventLog {
  /** The number of events of each kind since the start. */
  readonly counts: Counts = {};
  readonly #logger: Logger;
  readonly #seconds = new Map<RefusalEvent, { readonly beganAt: number; refusals: number }>();

  constructor(logger: Logger) {
    this.#logger = logger.child({ caller: "discovery/service/event-log" });
  }

  write(
    event: TokenEvent | RefusalEvent,
    subject: Subject | undefined,
    caller?: Caller,
    fields?: LogFields,
  ): void {
    this.#logger.info(
      {
        token: subject && hashToken(subject.token),
        label: subject?.label,
        "key-name": caller?.keyName,
        "remote-addr": caller?.from,
        ...fields,
      },
      event,
    );
  }

  logCreation(cluster: TokenCluster, caller: Caller | undefined): void {
    this.write("token created", cluster, caller, { size: cluster.size, domain: cluster.domain });
    this.#count("created");
  }

  #count(name: keyof Counts): void {
    this.counts[name] = (this.counts[name] ?? 0) + 1;
  }

  /** Logs a new member. A repeated registration is not logged. */
  logRegistration({ cluster, member, role, created }: RegistrationPlan): void {
    if (!created) return;
    const { name, id, protocol, from } = member;
    const fields = { name: redactTokens(name, cluster), id, protocol, role, ...getProgressFields(cluster) };
    this.write("member registered", cluster, { from }, fields);
    if (cluster.sealedIndex !== member.createdIndex) return;
    this.write("token complete", cluster, undefined, getProgressFields(cluster));
    this.#count("completed");
    this.#count(toDurationClass(member.registeredAt - cluster.createdAt));
  }

  logMemberRemoval(cluster: TokenCluster, { name, id }: TokenMember, caller: Caller | undefined): void {
    const fields = { name: redactTokens(name, cluster), id, ...getProgressFields(cluster) };
    this.write("member deleted", cluster, caller, fields);
  }

  logEdit({ change, cluster, member }: EditedList, caller: Caller | undefined): void {
    if (change === "unchanged") return;
    const fields = { member: redactTokens(member.value, cluster), size: cluster.size };
    this.write(`member ${change}`, cluster, caller, fields);
  }

  logExpiry(cluster: TokenCluster): void {
    this.write("token expired", cluster, undefined, getProgressFields(cluster));
  }

  logChange({ before, after, ended, plan }: TokenChange, caller: Caller | undefined): void {
    if (ended !== undefined) this.logExpiry(ended);
    if (after === undefined)
      return this.write("token deleted", before, caller, before && getProgressFields(before));
    if (before === undefined)
      this.logCreation(after, caller && { from: caller.from, keyName: after.createdBy });
    if (plan !== undefined) this.logRegistration(plan);
    const last = before && getStoredReport(before);
    const report = getStoredReport(after);
    if (report === undefined) return;
    const { clusterId, generation, members, size } = report;
    const fields = { "cluster-id": clusterId };
    if (clusterId !== last?.clusterId || generation !== last.generation)
      this.write("cluster accepted", after, caller, { ...fields, generation });
    if (!hasSameMembers(members, last?.members ?? []))
      this.write("members reported", after, caller, { ...fields, ids: members.map(({ id }) => id) });
    if (size !== getWantedSize(before ?? after)) this.write("token resized", after, caller, { size });
  }

  keyRejected(caller: Caller, reason: string): void {
    this.logRefusal("key refused", undefined, caller, { reason });
  }

  /** Logs the error if it is a RefusedError, and then throws it in any case. */
  logAndRethrow(
    event: RefusalEvent,
    token: Token | undefined,
    caller: Caller | undefined,
    error: unknown,
  ): never {
    if (error instanceof RefusedError)
      this.logRefusal(event, token && { token }, caller, { code: error.code, reason: error.message });
    throw error;
  }

  logRefusal(
    event: RefusalEvent,
    subject: Subject | undefined,
    caller: Caller | undefined,
    fields: Readonly<Record<string, string>>,
  ): void {
    this.#count("refused");
    const now = performance.now();
    const last = this.#seconds.get(event);
    const second = last !== undefined && now - last.beganAt < 1000 ? last : { beganAt: now, refusals: 0 };
    this.#seconds.set(event, second);
    if (++second.refusals > REFUSALS_PER_SECOND_MAX) return;
    const skipped = (last?.refusals ?? 0) - REFUSALS_PER_SECOND_MAX;
    const texts = Object.entries(fields).map(([name, value]) => [
      name,
      truncate(redactTokens(value, subject), TEXT_LENGTH_MAX),
    ]);
    this.write(event, subject, caller, {
      ...Object.fromEntries(texts),
      skipped: skipped > 0 ? skipped : undefined,
    });
  }
}

function getProgressFields({ members, size }: TokenCluster): LogFields {
  return { registered: members.length, size };
}

/**
 * Hides tokens in a text. A reason can quote discovery URLs in any spelling, and peer URLs that contain the token's DNS
 * name.
 */
function redactTokens(text: string, subject: Subject | undefined): string {
  const hidden = text.replaceAll(/(:\/\/[^\s/"]*\/)[^\s",;]+/g, "$1…").replaceAll(/[0-9a-f]{32,}/gi, "TOKEN");
  const name = subject?.token.slice(subject.token.lastIndexOf("/") + 1) ?? "";
  // A short name is no secret, and replacing it would garble ordinary words.
  return name.length < 8 ? hidden : hidden.replaceAll(name, "TOKEN");
}
