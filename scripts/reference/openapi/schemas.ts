/** Converts the valibot schemas of the service's parameters and bodies to JSON Schema. */
import { type ConversionConfig, toJsonSchema, toJsonSchemaDefs } from "@valibot/to-json-schema";
import * as v from "valibot";
import type { ParameterSchema } from "#discovery/http/parameters.ts";
import { DISCOVERY_V2_ERRORS } from "#discovery/http/responses.ts";
import type { V2Node } from "#discovery/http/v2-node.ts";
import * as responses from "#discovery-api/messages/response-schemas.ts";
import * as sync from "#discovery-api/messages/sync-schemas.ts";
import type { Envelope, SignedState } from "#discovery-api/signed/messages.ts";
import { defineObject } from "#lib/schema.ts";

const { BOOLEAN, INTEGER, TEXT, describe, describeOptional } = responses;

/** The part of JSON Schema that the reference pages show. */
export interface Schema {
  readonly type?: string;
  readonly description?: string;
  readonly $ref?: string;
  readonly enum?: readonly (string | number)[];
  readonly format?: string;
  readonly pattern?: string;
  readonly default?: unknown;
  readonly items?: Schema;
  readonly anyOf?: readonly Schema[];
  readonly properties?: Table;
  readonly required?: readonly string[];
}

export type Table = Readonly<Record<string, Schema>>;

const toPointer = (name: string): string => `#/components/schemas/${name}`;

export const text = (description: string): Schema => ({ type: "string", description });
export const integer = (description: string): Schema => ({ type: "integer", description });
export const ref = (name: string): Schema => ({ $ref: toPointer(name) });

const CONFIG: ConversionConfig = {
  target: "draft-2020-12",
  typeMode: "input",
  overrideRef: ({ referenceId }) => toPointer(referenceId),
};

export function toParameterTable(schema: ParameterSchema): Table {
  // These checks concern a parameter's text, whereas OpenAPI describes the value that the text stands for.
  const converted = toJsonSchema(schema, { ...CONFIG, ignoreActions: ["regex", "check"] });
  return converted.properties as Table;
}

const NODE: v.GenericSchema<unknown, V2Node> = defineObject<V2Node>({
  key: describe(TEXT, "path of the key"),
  dir: describeOptional(v.pipe(v.literal(true), v.metadata({ type: "boolean" })), "true for a directory"),
  value: describeOptional(TEXT, "a member's `NAME=PEER_URL`, or the size"),
  nodes: describeOptional(v.array(v.lazy(() => NODE)), "the keys in a directory"),
  modifiedIndex: describe(INTEGER, "index of the last change"),
  createdIndex: describe(INTEGER, "index of the creation"),
});

const ENVELOPE = defineObject<Envelope>({
  key: describe(v.pipe(TEXT, v.regex(/^[0-9a-f]{64}$/)), "Ed25519 public key in hex"),
  message: describe(TEXT, "a JSON object as text"),
  signature: describe(v.pipe(TEXT, v.regex(/^[0-9a-f]{128}$/)), "signature in hex"),
});

const ERROR_CODES = [...new Set(Object.values(DISCOVERY_V2_ERRORS).map(({ errorCode }) => errorCode))];

const BODIES = {
  Status: responses.TOKEN_STATUS,
  Member: responses.STATUS_MEMBER,
  MemberChange: responses.MEMBER_CHANGE,
  ListChange: responses.LIST_CHANGE,
  SettingsChange: responses.SETTINGS_CHANGE,
  SettingChange: responses.SETTING_CHANGE,
  SyncRequest: sync.SYNC_REQUEST,
  SyncView: sync.SYNC_VIEW,
  SyncMember: sync.SYNC_MEMBER,
  SyncAnswer: sync.SYNC_ANSWER,
  SyncMemory: sync.SYNC_MEMORY,
  SyncSilence: sync.SYNC_SILENCE,
  SyncResult: sync.SYNC_RESULT,
  WaitingMember: responses.WAITING_MEMBER,
  Refusal: responses.STATUS_REFUSAL,
  Announcement: responses.STATUS_ANNOUNCEMENT,
  SignedStatus: responses.STATUS_SIGNED,
  Event: v.object({
    action: describe(v.picklist(["get", "create", "set", "delete"]), "etcd's name for the request"),
    node: describe(NODE, "the key after the request"),
    prevNode: describeOptional(NODE, "the key before its deletion"),
  }),
  Node: NODE,
  SignedState: defineObject<SignedState>({
    descriptor: describeOptional(ENVELOPE, "the token's settings"),
    registrations: describe(v.array(ENVELOPE), "the founders' registrations, in the order of their arrival"),
    report: describeOptional(ENVELOPE, "the last report"),
    announcements: describeOptional(v.array(ENVELOPE), "one for each machine that waits or is in trouble"),
    reportDue: describeOptional(BOOLEAN, "asks for a report even if nothing has changed"),
  }),
  Envelope: ENVELOPE,
  TokenList: responses.TOKEN_LIST,
  RunningCluster: responses.RUNNING_CLUSTER,
  TokenSummary: responses.TOKEN_SUMMARY,
  TokenDetails: responses.TOKEN_DETAILS,
  StorageUse: responses.STORAGE_USE,
  NetworkUse: responses.NETWORK_USE,
  PurgeResult: responses.PURGE_RESULT,
  PurgeCount: responses.PURGE_COUNT,
  Version: v.object({
    quorate: describe(TEXT, "version of quorate"),
    node: describe(TEXT, "version of Node.js"),
  }),
  Error: v.object({
    errorCode: describe(v.pipe(INTEGER, v.values(ERROR_CODES)), "etcd's code"),
    message: describe(TEXT, "etcd's text for the code"),
    cause: describe(TEXT, "the explanation"),
    index: describe(INTEGER, "the token's index"),
  }),
};

export const SCHEMAS = toJsonSchemaDefs(BODIES, CONFIG) as Table;
