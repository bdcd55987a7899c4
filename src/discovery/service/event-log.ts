/**
 * Logs the lifecycle of each token, with one line per event. The front end that made a change logs it once it is
 * durable.
 */

import { RefusedError } from "#lib/errors.ts";
import type { LogFields, Logger } from "#lib/log/logger.ts";
import { truncate } from "#lib/truncate.ts";
import { type Purpose, sameMembers } from "#wire/signed/messages.ts";
import { type Counts, durationClassOf } from "../rules/activity.ts";
import { type Cluster, isSealed, type Member, type Token } from "../rules/cluster.ts";
import type { Outcome, RegistrationPlan } from "../rules/cluster-rules.ts";
import type { Caller } from "../rules/requests.ts";
import { wantedSizeOf } from "../rules/signed/current-members.ts";
import { reportOf } from "../rules/signed/stored-messages.ts";
import { tokenHash } from "../rules/token-hash.ts";

export type TokenEvent =
  | "token created"
  | "member registered"
  | "token complete"
  | "token extended"
  | "cluster accepted"
  | "members reported"
  | "token resized"
  | "member deleted"
  | "token deleted"
  | "token evicted"
  | "token expired";
export type RefusalEvent =
  | "token refused"
  | "registration refused"
  | "deletion refused"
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
type Subject = Pick<Cluster, "token" | "label">;

/** A request's effect on its token. */
export interface TokenChange extends Pick<Outcome, "plan"> {
  /** Undefined if the request created the token. */
  readonly before: Cluster | undefined;
  /** Undefined after a deletion. */
  readonly after: Cluster | undefined;
  /** The expired cluster that the new one has replaced. */
  readonly ended: Cluster | undefined;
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
    this.#logger = logger.named("discovery/service/event-log");
  }

  write(
    event: TokenEvent | RefusalEvent,
    subject: Subject | undefined,
    caller?: Caller,
    fields?: LogFields,
  ): void {
    this.#logger.info(event, {
      token: subject && tokenHash(subject.token),
      label: subject?.label,
      "key-name": caller?.keyName,
      "remote-addr": caller?.from,
      ...fields,
    });
  }

  created(cluster: Cluster, caller: Caller | undefined): void {
    this.write("token created", cluster, caller, { size: cluster.size, domain: cluster.domain });
    this.#count("created");
    if (isSealed(cluster) && cluster.signed === undefined) this.#completed(cluster);
  }

  #completed(cluster: Cluster): void {
    this.write("token complete", cluster, undefined, progressOf(cluster));
    this.#count("completed");
  }

  #count(name: keyof Counts): void {
    this.counts[name] = (this.counts[name] ?? 0) + 1;
  }

  /** Logs a new member, or the first contact of a declared member. A repeated registration is not logged. */
  registered({ cluster, member, role, created, isFirstContact }: RegistrationPlan): void {
    if (!isFirstContact) return;
    const { name, id, protocol, from } = member;
    const fields = { name: withoutTokens(name, cluster), id, protocol, role, ...progressOf(cluster) };
    this.write("member registered", cluster, { from }, fields);
    if (!created || cluster.sealedIndex !== member.createdIndex) return;
    this.#completed(cluster);
    this.#count(durationClassOf(member.registeredAt - cluster.createdAt));
  }

  removed(cluster: Cluster, { name, id }: Member, caller: Caller | undefined): void {
    const fields = { name: withoutTokens(name, cluster), id, ...progressOf(cluster) };
    this.write("member deleted", cluster, caller, fields);
  }

  expired(cluster: Cluster): void {
    this.write("token expired", cluster, undefined, progressOf(cluster));
  }

  /** Logs an eviction or a purge, which the token's own clients did not ask for. */
  ended(event: "token evicted" | "token deleted", cluster: Cluster, caller?: Caller): void {
    this.write(event, cluster, caller, { ...progressOf(cluster), "created-from": cluster.createdFrom });
  }

  changed({ before, after, ended, plan }: TokenChange, caller: Caller | undefined): void {
    if (ended !== undefined) this.expired(ended);
    if (after === undefined) return this.write("token deleted", before, caller, before && progressOf(before));
    if (before === undefined) this.created(after, caller && { from: caller.from, keyName: after.createdBy });
    if (plan !== undefined) this.registered(plan);
    const last = before && reportOf(before);
    const report = reportOf(after);
    if (report === undefined) return;
    const { clusterId, generation, members, size } = report;
    const fields = { "cluster-id": clusterId };
    if (clusterId !== last?.clusterId || generation !== last.generation)
      this.write("cluster accepted", after, caller, { ...fields, generation });
    if (!sameMembers(members, last?.members ?? []))
      this.write("members reported", after, caller, { ...fields, ids: members.map(({ id }) => id) });
    if (size !== wantedSizeOf(before ?? after)) this.write("token resized", after, caller, { size });
  }

  keyRefused(caller: Caller, reason: string): void {
    this.refused("key refused", undefined, caller, { reason });
  }

  /** Logs the error if it is a refusal, and throws it. */
  rethrow(event: RefusalEvent, token: Token | undefined, caller: Caller | undefined, error: unknown): never {
    if (error instanceof RefusedError)
      this.refused(event, token && { token }, caller, { code: error.code, reason: error.message });
    throw error;
  }

  refused(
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
      truncate(withoutTokens(value, subject), TEXT_LENGTH_MAX),
    ]);
    this.write(event, subject, caller, {
      ...Object.fromEntries(texts),
      skipped: skipped > 0 ? skipped : undefined,
    });
  }
}

function progressOf({ members, size }: Cluster): LogFields {
  return { registered: members.length, size };
}

/**
 * Hides tokens in a text. A reason can quote discovery URLs in any spelling, and peer URLs that contain the token's DNS
 * name.
 */
function withoutTokens(text: string, subject: Subject | undefined): string {
  const hidden = text.replaceAll(/(:\/\/[^\s/"]*\/)[^\s",;]+/g, "$1…").replaceAll(/[0-9a-f]{32,}/gi, "TOKEN");
  const name = subject?.token.slice(subject.token.lastIndexOf("/") + 1) ?? "";
  // A short name is no secret, and replacing it would garble ordinary words.
  return name.length < 8 ? hidden : hidden.replaceAll(name, "TOKEN");
}
