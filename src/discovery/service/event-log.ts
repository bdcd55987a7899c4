/**
 * Logs the lifecycle of each token, with one line per event. The front end that made a change logs it once it is
 * durable.
 */

import type { Logger } from "pino";
import { hasSameMembers, type Purpose } from "#discovery-api/signed/messages.ts";
import { identifyClient } from "#lib/limits/client.ts";
import type { LogFields } from "#lib/log/log-entry.ts";
import { truncate } from "#lib/truncate.ts";
import { type Counts, toDurationClass } from "../rules/admin/activity.ts";
import type { Token, TokenCluster, TokenMember } from "../rules/cluster.ts";
import { getWantedSize } from "../rules/current-members.ts";
import type { EditedMember } from "../rules/dns/dns-token.ts";
import { listMembers } from "../rules/follow/condition.ts";
import { judgeObservation } from "../rules/follow/judge-observation.ts";
import { type Followed, getFollowedId, isFollowable } from "../rules/follow/known-members.ts";
import { hashToken } from "../rules/hash-token.ts";
import type { RegistrationPlan } from "../rules/registration/register-member.ts";
import type { Caller } from "../rules/requests.ts";
import type { TokenSettings } from "../rules/settings.ts";
import { getStoredReport } from "../rules/signed/stored-messages.ts";

export type TokenEvent =
  | "token created"
  | "member registered"
  | "token complete"
  | "token extended"
  | "cluster observed"
  | "cluster adopted"
  | "cluster confirmed"
  | "cluster accepted"
  | "members reported"
  | "token resized"
  | "member added"
  | "member moved"
  | "member removed"
  | "setting changed"
  | "owner key issued"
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
export const REFUSAL_EVENTS: Readonly<Record<Exclude<Purpose, "registration">, RefusalEvent>> = {
  descriptor: "token refused",
  report: "report refused",
  deletion: "deletion refused",
  announcement: "report refused",
};
type Subject = { readonly token: Token; readonly settings?: TokenSettings };

/** A request's effect on its token. */
export interface TokenChange {
  /** Undefined if the request created the token. */
  readonly before: TokenCluster | undefined;
  /** Undefined after a deletion. */
  readonly after: TokenCluster | undefined;
  /** If the request created the token again, the expired cluster that the new one has replaced. */
  readonly ended: TokenCluster | undefined;
  readonly plan: RegistrationPlan | undefined;
}

/**
 * Anybody can cause refusals, so each kind gets only this many log lines in a minute. Further refusals are counted, and
 * appear in a summary at the end of that minute.
 */
const REFUSAL_LINES_MAX = { network: 20, total: 200 };
const MINUTE_MS = 60_000;
/** Longer text is cut, because a reason can quote a whole request. */
const TEXT_LENGTH_MAX = 1000;

/** The refusals of one kind in the current minute. */
interface RefusalCounts {
  logged: number;
  skipped: number;
  /** The number of refusals of each network that has a line in the log. */
  readonly networks: Map<string, number>;
}

export class EventLog {
  /** The number of events of each kind since the start. */
  readonly counts: Counts = {};
  readonly #logger: Logger;
  readonly #refusals = new Map<RefusalEvent, RefusalCounts>();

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
        label: subject?.settings?.label,
        "key-name": caller?.keyName,
        "remote-addr": caller?.from,
        ...fields,
      },
      event,
    );
  }

  logCreation(cluster: TokenCluster, caller: Caller | undefined): void {
    this.write("token created", cluster, caller, {
      size: getWantedSize(cluster),
      domain: cluster.settings.domain,
    });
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

  logEdit(cluster: TokenCluster, { change, member }: EditedMember, caller: Caller | undefined): void {
    if (change === "unchanged") return;
    const fields = {
      member: redactTokens(`${member.name}=${member.peerUrl}`, cluster),
      size: getWantedSize(cluster),
    };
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
    if (isFollowable(before) && isFollowable(after)) this.#logObservation(before, after, caller);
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

  #logObservation(before: Followed, after: Followed, caller: Caller | undefined): void {
    if (after.observation === before.observation || after.observation === undefined) return;
    const describe = (cluster: Followed): LogFields => ({
      state: judgeObservation(cluster, cluster.observation?.seenAt ?? 0).state,
      "cluster-id": cluster.observation?.clusterId,
      members: listMembers(cluster).map(
        ({ name, condition }) => `${redactTokens(truncate(name, 64), cluster)}: ${condition}`,
      ),
      alarms: cluster.observation?.alarms?.map(({ type }) => type),
    });
    const { adoptedAt, clusterId } = after.observation;
    if (adoptedAt !== before.observation?.adoptedAt)
      this.write("cluster adopted", after, caller, {
        "cluster-id": clusterId,
        "old-cluster-id": getFollowedId(before),
      });
    const fields = describe(after);
    if (JSON.stringify(fields) !== JSON.stringify(describe(before)))
      this.write("cluster observed", after, caller, fields);
  }

  keyRejected(caller: Caller, reason: string): void {
    this.logRefusal("key refused", undefined, caller, { reason });
  }

  logRefusal(
    event: RefusalEvent,
    subject: Subject | undefined,
    caller: Caller | undefined,
    fields: Readonly<Record<string, string>>,
  ): void {
    this.#count("refused");
    const counts = this.#refusals.get(event) ?? this.#startMinute(event);
    const { network } = identifyClient(caller?.from ?? "");
    const earlier = counts.networks.get(network) ?? 0;
    const isLogged = earlier < REFUSAL_LINES_MAX.network && counts.logged < REFUSAL_LINES_MAX.total;
    if (isLogged || earlier > 0) counts.networks.set(network, earlier + 1);
    counts[isLogged ? "logged" : "skipped"]++;
    if (!isLogged) return;
    const texts = Object.entries(fields).map(([name, value]) => [
      name,
      truncate(redactTokens(value, subject), TEXT_LENGTH_MAX),
    ]);
    this.write(event, subject, caller, Object.fromEntries(texts));
  }

  #startMinute(event: RefusalEvent): RefusalCounts {
    const counts: RefusalCounts = { logged: 0, skipped: 0, networks: new Map() };
    this.#refusals.set(event, counts);
    setTimeout(() => this.#endMinute(event, counts), MINUTE_MS).unref();
    return counts;
  }

  #endMinute(event: RefusalEvent, { skipped, networks }: RefusalCounts): void {
    this.#refusals.delete(event);
    if (skipped === 0) return;
    const [network] = [...networks].reduce((most, each) => (each[1] > most[1] ? each : most));
    this.#logger.info({ event, skipped, network }, "more requests were rejected");
  }
}

function getProgressFields(cluster: TokenCluster): LogFields {
  const registered = cluster.members.length;
  return { registered, size: cluster.kind === "dns" ? registered : cluster.size };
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
