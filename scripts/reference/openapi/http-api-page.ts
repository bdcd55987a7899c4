/** The reference pages of the HTTP API, from the same operations and schemas as `/openapi.json`. */
import { DISCOVERY_V2_ERRORS, type V2RejectionName } from "#discovery/http/responses.ts";
import { code, prose, table } from "../markdown.ts";
import { KEYS, PAGES_NOTE } from "./document.ts";
import { CAUSES, CUSTOM_TOKEN, OPERATIONS, type Operation } from "./operations.ts";
import { SCHEMAS, type Schema } from "./schemas.ts";

export function buildHttpApiPage(): string[] {
  return [
    "# HTTP API",
    "This page lists every request that the discovery service accepts, for those who call it from a script or write their own client. The service serves the same description at `/openapi.json`, in OpenAPI 3.1. [Discovery protocol](protocol.md) explains the rules behind the requests.",
    "If a request needs a key, send it as `Authorization: Bearer KEY`, or as the password of HTTP basic authentication. You can send parameters in the query or in a URL-encoded body. If a parameter is in both, the body wins.",
    PAGES_NOTE,
    ...Object.entries(OPERATIONS).flatMap(([tag, operations]) => [
      `## ${tag}`,
      ...operations.filter((operation) => !CUSTOM_TOKEN.includes(operation)).flatMap(buildOperationBlocks),
    ]),
    "## Errors",
    "Errors on a token's paths have [etcd's format](http-objects.md#error). Errors on other paths are plain text, and use the same statuses. Every 429 response, and most 503 responses, have a `Retry-After` header.",
    table(
      ["Status", "`errorCode`", "Cause"],
      Object.entries(CAUSES).map(([name, cause]) => {
        const { status, errorCode } = DISCOVERY_V2_ERRORS[name as V2RejectionName];
        return [String(status), String(errorCode), prose(cause)];
      }),
    ),
  ];
}

export function buildHttpObjectsPage(): string[] {
  return [
    "# HTTP API objects",
    "These are the JSON objects of the [HTTP API](http-api.md). A later version may add fields. Fields marked with `?` can be absent.",
    ...Object.entries(SCHEMAS).flatMap(([name, schema]) => [
      `## ${name}`,
      ...buildSchemaBlocks(name, schema),
    ]),
  ];
}

function buildOperationBlocks(operation: Operation): string[] {
  const { methods, path, summary, description, key, query, form, json, headers, result, resultHeaders } =
    operation;
  const { statuses = [200], errors = [] } = operation;
  const inputs = [
    ...Object.entries({ ...query, ...form }).map(([name, it]) =>
      row(code(name) + (query?.[name] ? "" : " (body only)"), it),
    ),
    ...Object.entries(headers ?? {}).map(([name, it]) => row(`${code(name)} (header)`, it)),
  ];
  const bodies = Object.entries(result).map(
    ([type, it]) => `${it.description ?? formatType(it)} (${code(type)})`,
  );
  const failures = [...new Set(errors.map((name) => DISCOVERY_V2_ERRORS[name].status))].toSorted(
    (a, b) => a - b,
  );
  return [
    `### ${summary}`,
    methods.map((method) => code(`${method} ${path}`)).join(", "),
    ...(description === undefined ? [] : [prose(description)]),
    ...(inputs.length === 0 ? [] : [table(["Parameter", "Type", "Description"], inputs)]),
    [
      ...(key === undefined ? [] : [`Authentication: ${prose(KEYS[key])}`]),
      ...(json === undefined ? [] : [`Body: ${formatType(json)}`]),
      `Response ${statuses.join(" or ")}: ${bodies.join("; ")}`,
      ...Object.entries(resultHeaders ?? {}).map(
        ([name, it]) => `Response header ${code(name)}: ${prose(it.description ?? "")}`,
      ),
      ...(failures.length === 0 ? [] : [`[Errors](#errors): ${failures.join(", ")}`]),
    ]
      .map((item) => `- ${item}`)
      .join("\n"),
  ];
}

function buildSchemaBlocks(name: string, { properties = {}, required = [] }: Schema): string[] {
  const bases = name === "TokenDetails" ? ["TokenSummary", "Status"] : [];
  const rows = Object.entries(properties)
    .filter(([field]) => !bases.some((base) => SCHEMAS[base]?.properties?.[field]))
    .map(([field, it]) => row(code(required.includes(field) ? field : `${field}?`), it));
  return [
    ...(bases.length === 0 ? [] : [`The fields of ${bases.map(link).join(" and ")}, and:`]),
    table(["Field", "Type", "Description"], rows),
  ];
}

function row(name: string, schema: Schema): string[] {
  const fallback = schema.default === undefined ? "" : ` (default ${JSON.stringify(schema.default)})`;
  return [name, formatType(schema), prose(schema.description ?? "") + fallback];
}

function formatType({ $ref, anyOf, items, enum: values, format, type = "" }: Schema): string {
  if ($ref !== undefined) return link($ref.replace(/.*\//, ""));
  if (anyOf !== undefined) return anyOf.map(formatType).join(" or ");
  if (items !== undefined) return `list of ${formatType(items)}`;
  if (values?.includes("")) return "no value";
  if (values !== undefined && type === "string") return values.map((value) => code(String(value))).join(", ");
  return format === "date-time" ? "RFC 3339 time" : type;
}

const link = (name: string): string => `[${name}](http-objects.md#${name.toLowerCase()})`;
