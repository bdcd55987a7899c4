/** The checks and errors that the v2 and v3 discovery clients share. Pure. */
import { CHECK_TOKEN } from "#discovery-api/messages/boot-advice.ts";
import { RefusedError, UsageError } from "#lib/errors.ts";
import { plural } from "#lib/plural.ts";
import { createDuplicateNameError, createDuplicateUrlError, readMemberValue } from "./initial-cluster.ts";

export interface Registrant {
  readonly name: string;
  readonly peerUrls: readonly string[];
}

interface Registration {
  /** `NAME=URL[,NAME=URL…]` */
  readonly value: string;
}

export const SEE_REPLACEMENT = "see `quorate docs bootstrap/members replace-a-failed-member`";
export const SEE_START_OVER = "see `quorate docs troubleshoot/repair start-over`";

/**
 * A member without data cannot tell whether its cluster has formed. If it has, and its owner follows the advice for a new
 * cluster, the result is an empty cluster. So this advice always comes first.
 */
const REPLACE_IF_RUNNING = `if the cluster is running, replace this member (${SEE_REPLACEMENT})`;
export const MISSING_TOKEN_ADVICE = `${CHECK_TOKEN}; ${REPLACE_IF_RUNNING}; only for a new cluster, get a new token with \`quorate new\``;
export const LOST_DATA_ADVICE = `${REPLACE_IF_RUNNING}; only if it never had a quorum, start over with a new token (${SEE_START_OVER})`;

/** Other members have filled the cluster. */
export class ClusterFullError extends RefusedError {
  /** The members' values in registration order: `NAME=URL[,NAME=URL…]`. */
  readonly values: readonly string[];

  constructor(voters: readonly Registration[]) {
    const values = voters.map(({ value }) => value);
    super(
      "cluster_full",
      `discovery: cluster is full: the token is for ${plural(values.length, "member")}, and ${values.join(",")} registered first`,
      {
        advice: `to grow the running cluster, use \`etcdctl member add\`; to replace a member, ${SEE_REPLACEMENT}; only for a new cluster, get a new token with \`quorate new\``,
      },
    );
    this.values = values;
  }
}

export interface RegistrationProgress {
  /** The number of voting members that complete the cluster. */
  readonly size: number;
  /** Names of the members registered so far, in order. */
  readonly names: readonly string[];
}

/**
 * Returns the size and the names of the voters so far.
 * @param members In the order of registration. Those beyond `size` are proxies, and are left out.
 */
export function toRegistrationProgress(size: number, members: readonly Registration[]): RegistrationProgress {
  return {
    size,
    names: members.slice(0, size).map(({ value }) => value.slice(0, Math.max(0, value.indexOf("=")))),
  };
}

/**
 * Returns an error if another member has this member's name or URL. Most services would store such a registration, which
 * makes the token unusable for all members. quorate's rejects it and shows it on the token's page, so there it is sent.
 */
export function findConflict(self: Registrant, members: readonly Registration[]): RefusedError | undefined {
  for (const { value } of members) {
    for (const { name, url } of readMemberValue(value)) {
      if (name === self.name) return createDuplicateNameError(name, [url], self.peerUrls);
      if (self.peerUrls.includes(url)) return createDuplicateUrlError(url, name, self.name);
    }
  }
  return undefined;
}

/** Returns a conflict's error with the service's text, whose advice is better because it knows both registrations. */
export function withServiceReason({ code }: RefusedError, reason: string): RefusedError {
  const found = code === "duplicate_name" ? "found duplicate name" : "cluster has duplicate url";
  return new RefusedError(code, `discovery: ${found}: ${reason}`);
}

export function createMemberRemovedError(name: string): RefusedError {
  return new RefusedError(
    "member_removed",
    `the registration of ${JSON.stringify(name)} was deleted from the token`,
    { advice: "restart the member to register again" },
  );
}

export function createDuplicateIdError(id: string, cause: string): RefusedError {
  return new RefusedError(
    "duplicate_id",
    `discovery: found duplicate id: ${id} is already registered: ${cause}`,
    { advice: `check --data-dir, and that the peer URL is unique; ${LOST_DATA_ADVICE}` },
  );
}

const PROBLEMS = [
  [/,/, "a comma, which separates the members in etcd's member list"],
  [/=/, `"=", which separates a name from its URL in etcd's member list`],
  [/\p{C}/u, "a control or invisible character"],
] as const;

/**
 * Checks `--name` before it becomes part of a member list, `NAME=URL,NAME=URL`, which has no escapes.
 * Throws UsageError if the name is empty or would break the list. Spaces are allowed, as in etcd.
 */
export function checkMemberName(name: string): void {
  if (name === "") throw new UsageError("--name is missing: give this member a unique name");
  const [, problem] = PROBLEMS.find(([pattern]) => pattern.test(name)) ?? [];
  if (problem !== undefined)
    throw new UsageError(`--name ${JSON.stringify(name)} contains ${problem}`, {
      advice: "choose a name such as infra1",
    });
}
