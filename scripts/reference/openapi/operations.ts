/**
 * Describes the routes of src/discovery/http/app.ts. test/unit/conventions/openapi.test.ts fails for a route without an entry or an entry
 * without a route, and test/unit/discovery/http/openapi.slow.test.ts for a parameter, header or response that differs from the real one.
 */

import * as v from "valibot";
import {
  EXTEND_PARAMETERS,
  LIST_PARAMETERS,
  OWNER_KEY_PARAMETERS,
  PURGE_PARAMETERS,
  STORAGE_PARAMETERS,
} from "#discovery/http/admin.ts";
import { OWNER_KEY_HEADER } from "#discovery/http/context.ts";
import { CUSTOM_SIZE_PARAMETERS } from "#discovery/http/custom-token.ts";
import { EDIT_PARAMETERS } from "#discovery/http/members.ts";
import { NEW_PARAMETERS } from "#discovery/http/new.ts";
import { SETTINGS_PARAMETERS } from "#discovery/http/owner-edits.ts";
import { NAMED_SETTINGS, type ParameterSchema } from "#discovery/http/parameters.ts";
import { JSON_TYPE, type V2RejectionName } from "#discovery/http/responses.ts";
import { STATUS_TYPE } from "#discovery/http/status.ts";
import { READ_MEMBER_PARAMETERS, READ_TOKEN_PARAMETERS, REGISTER_PARAMETERS } from "#discovery/http/token.ts";
import {
  DOMAIN_HEADER,
  IDEMPOTENCY_HEADER,
  IDEMPOTENCY_KEY,
  LIFETIME_HEADER,
  REPLAYED_HEADER,
} from "#discovery-api/messages/protocol.ts";
import { integer, ref, type Schema, type Table, text, toParameterTable } from "./schemas.ts";

/** A setting arrives as text, but OpenAPI describes the value that the text stands for. */
const SETTING_VALUES = Object.fromEntries(NAMED_SETTINGS.map(({ parameter, schema }) => [parameter, schema]));
const NEW_TABLE = toParameterTable(v.object({ ...NEW_PARAMETERS.entries, ...SETTING_VALUES }));

const SETTINGS_TABLE = Object.fromEntries(
  Object.entries(NEW_TABLE).filter(([name]) => name in SETTINGS_PARAMETERS.entries),
);

export interface Operation {
  readonly id: string;
  /** If there are several methods, they all do the same. */
  readonly methods: readonly string[];
  readonly path: string;
  /** Set for the discovery protocol, whose errors are etcd's JSON. All other errors are plain text. */
  readonly hasEtcdErrors?: boolean;
  readonly summary: string;
  readonly description?: string;
  /** The key that the operation takes in `Authorization`. Only an admin key is always required. */
  readonly key?: "newKey" | "ownerKey" | "adminKey";
  readonly query?: Table;
  /** Fields of a URL-encoded body. A GET request has none. */
  readonly form?: Table;
  readonly json?: Schema;
  readonly headers?: Table;
  /** The statuses of a success; 200 by default. */
  readonly statuses?: readonly number[];
  /** The body of a success, by media type. */
  readonly result: Table;
  readonly resultHeaders?: Table;
  readonly errors?: readonly V2RejectionName[];
}

/** The routes that serve people and crawlers. Their content is not part of the API. */
export const PAGES: Readonly<Record<string, string>> = {
  "/": "the home page",
  "/status": "the status page",
  "/docs/*": "this documentation",
  "/admin/*": "the console",
  "/assets/*": "styles and scripts",
  "/robots.txt": "rules for crawlers",
  "/.well-known/security.txt": "the operator's contact address",
  "/about": "details for quorate doctor",
};

export const CAUSES: Readonly<Record<V2RejectionName, string>> = {
  invalidField: "invalid, conflicting or unsupported value",
  invalidForm: "malformed form",
  unauthorized: "missing or invalid key",
  readOnly: "the token or the service's settings do not allow this",
  notStored:
    "the change could not be stored; this is not a 5xx status, because etcd would then hide the cause",
  keyNotFound: "unknown, expired or deleted token; unknown member",
  needsHttps: "the request came to port 80 of a public service",
  methodNotAllowed: "unsupported method",
  conflict:
    "the domain or token is taken, the token has an owner key, the token is not complete yet, a report is not newer than the last one, or a message has the wrong challenge",
  deleted: "the token of an idempotency key no longer exists, or a signed token was deleted",
  alreadyExists: "the member or custom token already exists",
  bodyTooLarge: "the body is too large",
  otherParameters: "the idempotency key was used with other parameters",
  tooManyRequests:
    "--rate-limit, --storage-limit or the network's part of it is reached, or too many wrong keys were sent",
  unavailable: "overload, or the registry cannot be used; retry",
};

export const PATH_PARAMETERS: Table = {
  token: text("the token"),
  path: text("name of a custom token, such as `discovery/my-cluster`; its slashes may be escaped"),
  name: text("name of a DNS token's member"),
  member: { ...text("etcd's member ID"), pattern: "^[0-9a-f]{1,16}$" },
};

/** Describes parameters that may be in the query or in the body. */
function inQueryOrForm(schema: ParameterSchema): Pick<Operation, "query" | "form"> {
  const table = toParameterTable(schema);
  return { query: table, form: table };
}

const PLAIN = "text/plain";
const json = (name: string): Table => ({ [JSON_TYPE]: ref(name) });

const WARNING = { "X-Quorate-Warning": text("advice about a risky setting") };
const LIFETIME = {
  [LIFETIME_HEADER]: text("until when the token and its DNS names last, and who needs them"),
};
const OWNER_KEY = {
  [OWNER_KEY_HEADER]: text("key that deletes or edits the token, with `owner-key` or --require-owner-key"),
};
const INDEX = {
  "X-Etcd-Index": integer("the token's current index; to wait for changes, pass this plus 1 as waitIndex"),
};
export const CHALLENGE = {
  "X-Quorate-Challenge": text("with `signed`, the value for the next message's `to.challenge`"),
};
const FORM_ERRORS = ["invalidField", "invalidForm", "bodyTooLarge"] as const;
const READ_ERRORS = ["invalidField", "readOnly", "keyNotFound", "unavailable"] as const;
const WRITE_ERRORS = [
  ...FORM_ERRORS,
  "readOnly",
  "notStored",
  "keyNotFound",
  "alreadyExists",
  "tooManyRequests",
] as const;
const ADMIN_ERRORS = ["unauthorized", "readOnly", "tooManyRequests", "unavailable"] as const;

const KEYS = { hasEtcdErrors: true, result: json("Event"), resultHeaders: INDEX, errors: READ_ERRORS };
const DELETE = {
  ...KEYS,
  methods: ["DELETE"],
  key: "ownerKey",
  errors: [...READ_ERRORS, "unauthorized", "tooManyRequests"],
} as const;

const TOKEN: readonly Operation[] = [
  {
    ...KEYS,
    id: "readToken",
    methods: ["GET"],
    path: "/{token}",
    summary: "Read a token",
    description: `Lists the token's registrations. To get another response, add one of the parameters \`status\`, \`domain\`, \`zone\`, \`signed\` and \`wait\`. The header \`Accept: ${STATUS_TYPE}\` has the same effect as \`status\`, and a browser gets the token's web page.`,
    query: toParameterTable(READ_TOKEN_PARAMETERS),
    result: {
      [JSON_TYPE]: { anyOf: [ref("Event"), ref("SignedState")] },
      [STATUS_TYPE]: ref("Status"),
      [PLAIN]: text("the DNS domain, or the DNS records"),
    },
    resultHeaders: { ...INDEX, ...WARNING, ...LIFETIME, ...CHALLENGE },
    errors: [...READ_ERRORS, "conflict", "deleted"],
  },
  {
    id: "setSettings",
    methods: ["PATCH"],
    path: "/{token}",
    summary: "Change the settings of a token",
    description:
      "A setting that is left out stays as it is, and an empty one returns to its default. `follow=false` also discards what the service has seen. A signed token takes no settings.",
    key: "ownerKey",
    query: SETTINGS_TABLE,
    form: SETTINGS_TABLE,
    result: json("SettingsChange"),
    errors: [...FORM_ERRORS, ...ADMIN_ERRORS, "keyNotFound"],
  },
  {
    id: "syncToken",
    methods: ["POST"],
    path: "/{token}/_config/sync",
    summary: "Report what a cluster's members say",
    description:
      "`quorate token sync` sends this request. It needs a key even if the token has no owner key.",
    key: "ownerKey",
    json: ref("SyncRequest"),
    result: json("SyncResult"),
    errors: [...ADMIN_ERRORS, "invalidField", "bodyTooLarge", "keyNotFound", "conflict"],
  },
  { ...DELETE, id: "deleteToken", path: "/{token}", summary: "Delete a token" },
  { ...KEYS, id: "readSize", methods: ["GET"], path: "/{token}/_config/size", summary: "Read the size" },
  {
    ...KEYS,
    id: "registerMember",
    methods: ["PUT"],
    path: "/{token}/{member}",
    summary: "Register a member",
    description:
      "The parameters `ttl`, `prevValue`, `prevIndex`, `dir` and `refresh` of etcd's v2 API are not supported, and cause an error.",
    ...inQueryOrForm(REGISTER_PARAMETERS),
    statuses: [201],
    resultHeaders: { ...INDEX, ...WARNING },
    errors: WRITE_ERRORS,
  },
  {
    ...KEYS,
    id: "readMember",
    methods: ["GET"],
    path: "/{token}/{member}",
    summary: "Read a registration",
    description:
      "A poll whose `waitIndex` is the registration's `createdIndex` confirms the founder, so that a complete token rejects its next registration. If the body is empty, the confirmation is not stored yet, and the client must poll again.",
    query: toParameterTable(READ_MEMBER_PARAMETERS),
  },
  { ...DELETE, id: "deleteMember", path: "/{token}/{member}", summary: "Delete a registration" },
];

/** These equal the operations on `/{token}`, so the reference page does not repeat them. */
export const CUSTOM_TOKEN: readonly Operation[] = TOKEN.map((operation) => ({
  ...operation,
  id: operation.id.replace(/[A-Z]/, "Custom$&"),
  path: operation.path.replace("{token}", "v2/keys/{path}"),
  summary: `${operation.summary} (custom token)`,
}));

const EDIT = {
  path: "/{token}/members/{name}",
  key: "ownerKey",
  result: json("MemberChange"),
  errors: [...READ_ERRORS, "unauthorized", "tooManyRequests"],
} as const;

const ADMIN = {
  path: "/admin/tokens/{token}",
  key: "adminKey",
  result: json("TokenDetails"),
  errors: [...ADMIN_ERRORS, "keyNotFound"],
} as const;

function monitor(
  id: string,
  path: string,
  summary: string,
  result: Table,
  more: Partial<Operation> = {},
): Operation {
  return { id, methods: ["GET"], path, summary, result, ...more };
}

export const OPERATIONS: Readonly<Record<string, readonly Operation[]>> = {
  Tokens: [
    {
      id: "createToken",
      methods: ["POST", "GET", "PUT"],
      path: "/new",
      summary: "Create a token",
      key: "newKey",
      query: NEW_TABLE,
      form: {
        ...NEW_TABLE,
        key: text("the key for --new-key, instead of `Authorization`"),
      },
      headers: {
        [IDEMPOTENCY_HEADER]: {
          ...text(
            "secret of 32 to 255 characters; repeating the request with it returns the same token. A DNS token is derived from the key, so it even returns after the service has lost its data",
          ),
          pattern: IDEMPOTENCY_KEY.source.replace(/^\^(.*)\$$/, '^"?$1"?$'),
        },
      },
      result: {
        [PLAIN]: { ...text("the discovery URL, without a newline"), pattern: "^https?://.+/[0-9a-f]{32}$" },
      },
      resultHeaders: {
        ...OWNER_KEY,
        ...LIFETIME,
        [DOMAIN_HEADER]: text("the domain of a DNS token"),
        ...WARNING,
        [REPLAYED_HEADER]: {
          type: "boolean",
          description: "true if an earlier request with this idempotency key created the token",
        },
      },
      errors: [
        ...FORM_ERRORS,
        "unauthorized",
        "readOnly",
        "conflict",
        "deleted",
        "otherParameters",
        "tooManyRequests",
        "unavailable",
      ],
    },
    ...TOKEN,
    {
      ...EDIT,
      id: "setDnsMembers",
      methods: ["PUT"],
      path: "/{token}/members",
      summary: "Replace the members of a DNS token",
      description:
        "Takes the parameters of `/new`. A setting that is left out stays as it is, and an empty one returns to its default. `domain` cannot change. One request may remove one member at most, and never creates a token.",
      query: NEW_TABLE,
      form: NEW_TABLE,
      result: json("ListChange"),
      errors: [...EDIT.errors, "invalidForm", "bodyTooLarge"],
    },
    {
      ...EDIT,
      id: "setDnsMember",
      methods: ["PUT"],
      summary: "Add or move a member of a DNS token",
      description:
        "The status is 201 for a new member. This only changes DNS, so the response lists the `etcdctl` steps that go with it.",
      ...inQueryOrForm(EDIT_PARAMETERS),
      statuses: [200, 201],
      errors: [...EDIT.errors, "invalidForm", "bodyTooLarge"],
    },
    {
      ...EDIT,
      id: "removeDnsMember",
      methods: ["DELETE"],
      summary: "Remove a member of a DNS token",
      description: "Run `etcdctl member remove` first. The last member cannot be removed.",
    },
    {
      ...KEYS,
      id: "sendSignedMessage",
      methods: ["POST"],
      path: "/{token}",
      summary: "Send a signed message",
      description: "Only a message that creates its token needs a key.",
      key: "newKey",
      query: { signed: { ...text("marks the request as a signed message"), enum: ["", "true"] } },
      json: ref("Envelope"),
      result: json("SignedState"),
      resultHeaders: { ...INDEX, ...CHALLENGE },
      errors: [...READ_ERRORS, "unauthorized", "conflict", "deleted", "bodyTooLarge", "tooManyRequests"],
    },
    {
      ...KEYS,
      id: "createCustomToken",
      methods: ["PUT"],
      path: "/v2/keys/{path}/_config/size",
      summary: "Create a custom token",
      description:
        "Creates a token with a name that you choose. If it already exists with this size, the status is 200 instead of 201. After that, `/v2/keys/{path}` accepts the same requests as `/{token}`.",
      key: "newKey",
      ...inQueryOrForm(CUSTOM_SIZE_PARAMETERS),
      statuses: [200, 201],
      resultHeaders: { ...INDEX, ...OWNER_KEY },
      errors: [...WRITE_ERRORS, "unauthorized"],
    },
    ...CUSTOM_TOKEN,
  ],
  Administration: [
    {
      id: "adminListTokens",
      methods: ["GET"],
      path: "/admin/tokens",
      summary: "List tokens",
      key: "adminKey",
      query: toParameterTable(LIST_PARAMETERS),
      result: json("TokenList"),
      errors: [...ADMIN_ERRORS, "invalidField"],
    },
    { ...ADMIN, id: "adminShowToken", methods: ["GET"], summary: "Show any token" },
    {
      ...ADMIN,
      id: "adminRestoreToken",
      methods: ["PUT"],
      summary: "Bring back a deleted or lost token",
      description:
        "Without parameters, it brings back a complete token as it was when it was deleted. With those of `/new`, it creates a DNS token with the given 32 hex digits, so that its cluster gets its DNS names back. It never replaces a live token.",
      query: NEW_TABLE,
      form: NEW_TABLE,
      statuses: [201],
      resultHeaders: OWNER_KEY,
      errors: [...ADMIN.errors, ...FORM_ERRORS, "conflict"],
    },
    {
      ...ADMIN,
      id: "adminExtendToken",
      methods: ["PATCH"],
      summary: "Extend any token",
      ...inQueryOrForm(EXTEND_PARAMETERS),
      errors: [...ADMIN.errors, ...FORM_ERRORS],
    },
    {
      ...ADMIN,
      id: "adminIssueOwnerKey",
      methods: ["POST"],
      path: "/admin/owner-keys/{token}",
      summary: "Give a token an owner key",
      ...inQueryOrForm(OWNER_KEY_PARAMETERS),
      statuses: [201],
      resultHeaders: OWNER_KEY,
      errors: [...ADMIN.errors, ...FORM_ERRORS, "conflict"],
    },
    { ...ADMIN, id: "adminDeleteToken", methods: ["DELETE"], summary: "Delete any token" },
    {
      id: "adminListTargets",
      methods: ["GET"],
      path: "/admin/targets",
      summary: "List the members of all running clusters for Prometheus",
      key: "adminKey",
      result: {
        [JSON_TYPE]: {
          type: "array",
          items: { type: "object" },
          description: "target groups for `http_sd_configs`",
        },
      },
      errors: ADMIN_ERRORS,
    },
    {
      id: "adminShowStorage",
      methods: ["GET"],
      path: "/admin/storage",
      summary: "List the networks that use the storage",
      key: "adminKey",
      query: toParameterTable(STORAGE_PARAMETERS),
      result: json("StorageUse"),
      errors: [...ADMIN_ERRORS, "invalidField"],
    },
    {
      id: "adminPurgeTokens",
      methods: ["POST"],
      path: "/admin/storage/purge",
      summary: "Delete tokens and tombstones in bulk",
      key: "adminKey",
      ...inQueryOrForm(PURGE_PARAMETERS),
      result: json("PurgeResult"),
      errors: [...ADMIN_ERRORS, ...FORM_ERRORS],
    },
  ],
  Monitoring: [
    monitor(
      "checkHealth",
      "/health",
      "Check that registrations can be stored",
      { [PLAIN]: text("`OK`") },
      {
        resultHeaders: { "X-Quorate-Warning": text("on `/health`, the reason why new tokens are rejected") },
        errors: ["unavailable"],
      },
    ),
    monitor(
      "checkReadiness",
      "/readyz",
      "Check that a front end can take traffic",
      { [PLAIN]: text("`OK`") },
      {
        errors: ["unavailable"],
      },
    ),
    monitor(
      "readMetrics",
      "/metrics",
      "Read the metrics",
      { [PLAIN]: text("Prometheus' text format") },
      {
        description: "With --private-metrics or --public, other machines need an admin key.",
        errors: ["unauthorized", "readOnly", "tooManyRequests"],
      },
    ),
    monitor("readVersion", "/version", "Read the version", json("Version")),
    monitor("readOpenApi", "/openapi.json", "Read the OpenAPI description", {
      [JSON_TYPE]: { type: "object", description: "an OpenAPI 3.1 document" },
    }),
  ],
};
