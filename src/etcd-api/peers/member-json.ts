/**
 * etcd's JSON encoding of members, used in membership changes, the v2 store and `/members` on the peer port. Ids are
 * unquoted 64-bit numbers. Pure. Source: etcd `server/etcdserver/api/membership/{member,cluster}.go`.
 */

import * as v from "valibot";
import { utf8Decode, utf8Encode } from "#lib/bytes/utf8.ts";
import { toGoJsonString } from "#lib/go/json.ts";
import type { Attributes, Member } from "./member.ts";

const ID_MAX = 0xffff_ffff_ffff_ffffn;

/** Go reads a lone surrogate as U+FFFD. */
const TEXT = v.pipe(
  v.string(),
  v.transform((text) => text.toWellFormed()),
);
const URLS = v.nullish(v.array(TEXT), () => []);
/** Skips unknown fields and treats null as absent, because Go does the same. */
const CONTEXT = v.pipe(
  v.unknown(),
  v.check((input) => !Array.isArray(input)),
  v.object({
    id: v.nullish(v.pipe(v.bigint(), v.maxValue(ID_MAX)), 0n),
    peerURLs: URLS,
    isLearner: v.nullish(v.boolean(), false),
    name: v.nullish(TEXT, ""),
    clientURLs: URLS,
    isPromote: v.nullish(v.boolean(), false),
  }),
  v.transform(
    ({ id, peerURLs, isLearner, name, clientURLs, isPromote }): ChangeContext => ({
      member: { id, peerUrls: peerURLs, isLearner, name, clientUrls: clientURLs },
      isPromote,
    }),
  ),
);

/** The payload of a membership change (etcd `ConfigChangeContext`). */
export interface ChangeContext {
  readonly member: Member;
  /** If set, the change only promotes a learner. */
  readonly isPromote: boolean;
}

/** The value of `/0/members/<id>/raftAttributes`. */
export type RaftAttributes = Pick<Member, "peerUrls" | "isLearner">;

/**
 * Renders a member list, sorted by id:
 * `[{"id":10501334649042878790,"peerURLs":["http://a:2380"],"name":"m1","clientURLs":["http://a:2379"]}]`
 */
export function renderMembers(members: readonly Member[]): string {
  return `[${members.toSorted(compareMembers).map(renderMember).join(",")}]`;
}

/** The order in which members are listed everywhere. */
export function compareMembers(a: Member, b: Member): number {
  return Number(a.id - b.id);
}

function renderMember(member: Member): string {
  const own = renderAttributeFields(member);
  return `{"id":${member.id},${renderRaftAttributeFields(member)}${own === "" ? "" : `,${own}`}}`;
}

/** Encodes the context of a change that adds a member or updates its peer URLs. */
export function encodeMemberContext(member: Member): Uint8Array {
  return utf8Encode(renderMember(member));
}

/** Encodes the context of a change that promotes a learner to a voter. */
export function encodePromoteContext(id: bigint): Uint8Array {
  return utf8Encode(`{"id":${id},"peerURLs":null,"isPromote":true}`);
}

export function renderRaftAttributes(attributes: RaftAttributes): string {
  return `{${renderRaftAttributeFields(attributes)}}`;
}

/** Renders the value that a member publishes at `/0/members/<id>/attributes`. */
export function renderAttributes(attributes: Attributes): string {
  return `{${renderAttributeFields(attributes)}}`;
}

function renderRaftAttributeFields({ peerUrls, isLearner }: RaftAttributes): string {
  return `"peerURLs":${renderStrings(peerUrls)}${isLearner ? ',"isLearner":true' : ""}`;
}

function renderAttributeFields({ name, clientUrls }: Attributes): string {
  const fields: string[] = [];
  if (name !== "") fields.push(`"name":${toGoJsonString(name)}`);
  if (clientUrls.length > 0) fields.push(`"clientURLs":${renderStrings(clientUrls)}`);
  return fields.join(",");
}

const renderStrings = (texts: readonly string[]): string => `[${texts.map(toGoJsonString).join(",")}]`;

/** Returns undefined for malformed input. */
export function parseMembers(text: string): Member[] | undefined {
  return parse(v.array(CONTEXT), text)?.map(({ member }) => member);
}

/**
 * Decodes the context of a membership change. Returns undefined for malformed input, which would crash every etcd
 * member.
 */
export function decodeContext(context: Uint8Array): ChangeContext | undefined {
  return parse(CONTEXT, utf8Decode(context));
}

/** Returns undefined for malformed input. */
export function parseRaftAttributes(text: string): RaftAttributes | undefined {
  return parse(CONTEXT, text)?.member;
}

/** Returns undefined for malformed input. */
export function parseAttributes(text: string): Attributes | undefined {
  return parse(CONTEXT, text)?.member;
}

function parse<T>(schema: v.GenericSchema<unknown, T>, text: string): T | undefined {
  try {
    return v.parse(schema, JSON.parse(text, reviveId));
  } catch {
    // This includes a stack overflow, which deep nesting causes in a reviver.
    return undefined;
  }
}

/** Reads an ID from its digits, because a number would round it. */
function reviveId(key: string, value: unknown, { source = "" }: { source?: string } = {}): unknown {
  return key === "id" && /^\d{1,20}$/.test(source) ? BigInt(source) : value;
}
