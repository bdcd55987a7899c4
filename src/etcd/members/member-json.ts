/**
 * etcd's JSON encoding of members, used in membership changes, the v2 store and `/members` on the peer port. Ids are
 * unquoted 64-bit numbers. Pure. Source: etcd `server/etcdserver/api/membership/{member,cluster}.go`.
 */

import { utf8Encode } from "#lib/bytes/utf8.ts";
import { catchRejection, RefusedError } from "#lib/errors.ts";
import { toGoJsonString } from "#lib/go/json.ts";
import { JsonReader } from "#lib/json-reader.ts";
import { compareIds } from "#raft/conf.ts";
import type { Attributes, Member } from "./member.ts";

const ID_MAX = 0xffff_ffff_ffff_ffffn;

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
  return compareIds(a.id, b.id);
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
  return parse(utf8Encode(text), (json) => json.list(() => readContext(json).member));
}

/**
 * Decodes the context of a membership change. Returns undefined for malformed input, which would crash every etcd
 * member.
 */
export function decodeContext(context: Uint8Array): ChangeContext | undefined {
  return parse(context, readContext);
}

/** Returns undefined for malformed input. */
export function parseRaftAttributes(text: string): RaftAttributes | undefined {
  return decodeContext(utf8Encode(text))?.member;
}

/** Returns undefined for malformed input. */
export function parseAttributes(text: string): Attributes | undefined {
  return decodeContext(utf8Encode(text))?.member;
}

function parse<T>(bytes: Uint8Array, read: (json: JsonReader) => T): T | undefined {
  const json = new JsonReader(bytes);
  const result = catchRejection(() => {
    const value = read(json);
    json.end();
    return value;
  });
  return result instanceof RefusedError ? undefined : result;
}

/** Accepts fields in any order, skips unknown ones, and treats null as absent. */
function readContext(json: JsonReader): ChangeContext {
  let id = 0n;
  let peerUrls: string[] = [];
  let isLearner = false;
  let name = "";
  let clientUrls: string[] = [];
  let isPromote = false;
  for (const key of json.keys()) {
    if (json.skipNull()) continue;
    if (key === "id") id = readId(json);
    else if (key === "peerURLs") peerUrls = json.list(() => json.string());
    else if (key === "isLearner") isLearner = json.boolean();
    else if (key === "name") name = json.string();
    else if (key === "clientURLs") clientUrls = json.list(() => json.string());
    else if (key === "isPromote") isPromote = json.boolean();
    else json.skip();
  }
  return { member: { id, peerUrls, isLearner, name, clientUrls }, isPromote };
}

function readId(json: JsonReader): bigint {
  const id = json.integer();
  if (id < 0n || id > ID_MAX)
    throw new RefusedError("json", `${id} is not a valid member ID: it must fit in 64 bits`);
  return id;
}
