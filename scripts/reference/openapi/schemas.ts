/**
 * The JSON Schemas of the service's bodies. Those of `?status` and the admin API are derived from their interfaces. For the
 * others, the compiler compares the fields with the types that the service sends.
 */
import { DISCOVERY_V2_ERRORS } from "#discovery/http/v2-error.ts";
import type { V2Node } from "#discovery/http/v2-node.ts";
import { must } from "#lib/assert.ts";
import { ANNOUNCEMENT_KINDS, type Envelope, type SignedState } from "#wire/signed/messages.ts";
import { DECLARED_OBJECTS, type FieldType } from "./declared-objects.ts";

export interface Schema {
  readonly type?: string;
  readonly description?: string;
  readonly $ref?: string;
  readonly enum?: readonly (string | number)[];
  readonly format?: string;
  readonly pattern?: string;
  readonly default?: unknown;
  readonly minimum?: number;
  readonly maximum?: number;
  readonly items?: Schema;
  readonly anyOf?: readonly Schema[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
}

interface Optional {
  readonly optional: Schema;
}

type Fields<T> = { readonly [K in keyof T & string]-?: undefined extends T[K] ? Optional : Schema };

export const text = (description: string): Schema => ({ type: "string", description });
export const integer = (description: string): Schema => ({ type: "integer", description });
export const boolean = (description: string): Schema => ({ type: "boolean", description });
export const ref = (name: string): Schema => ({ $ref: `#/components/schemas/${name}` });
const list = (items: Schema, description: string): Schema => ({ type: "array", items, description });
const optional = (schema: Schema): Optional => ({ optional: schema });

function object<T>(fields: Fields<T>): Schema {
  const entries = Object.entries<Schema | Optional>(fields);
  return {
    type: "object",
    properties: Object.fromEntries(entries.map(([name, it]) => [name, "optional" in it ? it.optional : it])),
    required: entries.filter(([, it]) => !("optional" in it)).map(([name]) => name),
  };
}

/** The interfaces that have another name in the API's description. */
const PUBLISHED_NAMES: Readonly<Record<string, string>> = {
  TokenStatus: "Status",
  StatusMember: "Member",
  StatusRefusal: "Refusal",
  StatusAnnouncement: "Announcement",
  StatusSigned: "SignedStatus",
};

const SCALARS = {
  text: { type: "string" },
  time: { type: "string", format: "date-time" },
  integer: { type: "integer" },
  boolean: { type: "boolean" },
};

function describeType(type: FieldType): Schema {
  if (type.kind === "choice") return { type: "string", enum: type.values };
  if (type.kind === "list") return { type: "array", items: describeType(type.item) };
  return type.kind === "object" ? ref(PUBLISHED_NAMES[type.name] ?? type.name) : SCALARS[type.kind];
}

/** @param extras Additions to the schemas of single fields. */
function describeInterface(name: string, extras: Readonly<Record<string, Schema>> = {}): Schema {
  const { fields } = must(DECLARED_OBJECTS.get(name), () => `src/wire/discovery has no interface ${name}`);
  const properties = fields.map(({ name: field, type, description }): [string, Schema] => [
    field,
    { ...describeType(type), description, ...extras[field] },
  ]);
  return {
    type: "object",
    properties: Object.fromEntries(properties),
    required: fields.filter(({ isOptional }) => !isOptional).map((field) => field.name),
  };
}

export const SCHEMAS: Readonly<Record<string, Schema>> = {
  Status: describeInterface("TokenStatus"),
  Member: describeInterface("StatusMember"),
  MemberChange: describeInterface("MemberChange"),
  WaitingMember: describeInterface("WaitingMember"),
  Refusal: describeInterface("StatusRefusal"),
  Announcement: describeInterface("StatusAnnouncement", {
    kind: { enum: ANNOUNCEMENT_KINDS.filter((kind) => kind !== "resolved") },
  }),
  SignedStatus: describeInterface("StatusSigned"),
  Event: object<{ action: string; node: V2Node; prevNode?: V2Node }>({
    action: { ...text("etcd's name for the request"), enum: ["get", "create", "set", "delete"] },
    node: { ...ref("Node"), description: "the key after the request" },
    prevNode: optional({ ...ref("Node"), description: "the key before its deletion" }),
  }),
  Node: object<V2Node>({
    key: text("path of the key"),
    dir: optional(boolean("true for a directory")),
    value: optional(text("a member's `NAME=PEER_URL`, or the size")),
    nodes: optional(list(ref("Node"), "the keys in a directory")),
    modifiedIndex: integer("index of the last change"),
    createdIndex: integer("index of the creation"),
  }),
  SignedState: object<SignedState>({
    descriptor: optional({ ...ref("Envelope"), description: "the token's settings" }),
    registrations: list(ref("Envelope"), "the founders' registrations, in the order of their arrival"),
    report: optional({ ...ref("Envelope"), description: "the last report" }),
    announcements: optional(list(ref("Envelope"), "one for each machine that waits or is in trouble")),
    reportDue: optional(boolean("asks for a report even if nothing has changed")),
  }),
  Envelope: object<Envelope>({
    key: { ...text("Ed25519 public key in hex"), pattern: "^[0-9a-f]{64}$" },
    message: text("a JSON object as text"),
    signature: { ...text("signature in hex"), pattern: "^[0-9a-f]{128}$" },
  }),
  TokenList: describeInterface("TokenList"),
  TokenSummary: describeInterface("TokenSummary"),
  TokenDetails: describeInterface("TokenDetails"),
  StorageUse: describeInterface("StorageUse"),
  NetworkUse: describeInterface("NetworkUse"),
  PurgeResult: describeInterface("PurgeResult"),
  PurgeCount: describeInterface("PurgeCount"),
  Version: object<{ quorate: string; node: string }>({
    quorate: text("version of quorate"),
    node: text("version of Node.js"),
  }),
  Error: object<{ errorCode: number; message: string; cause: string; index: number }>({
    errorCode: {
      ...integer("etcd's code"),
      enum: [...new Set(Object.values(DISCOVERY_V2_ERRORS).map(({ errorCode }) => errorCode))],
    },
    message: text("etcd's text for the code"),
    cause: text("the explanation"),
    index: integer("the token's index"),
  }),
};
