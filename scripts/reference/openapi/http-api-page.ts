/** The reference page of the HTTP API, from the same operations and schemas as `/openapi.json`. */
import { DISCOVERY_V2_ERRORS, type V2RejectionName } from "#discovery/http/responses.ts";
import { code, prose, table } from "../markdown.ts";
import { KEYS, PAGES_NOTE } from "./document.ts";
import { CAUSES, CUSTOM_TOKEN, OPERATIONS, type Operation } from "./operations.ts";
import type { Schema } from "./schemas.ts";

export function buildHttpApiPage(): string[] {
  const headers = Object.values(OPERATIONS)
    .flat()
    .flatMap(({ resultHeaders = {} }) => Object.entries(resultHeaders))
    .map(([name, { description = "" }]) => [code(name), prose(description)]);
  return [
    "# HTTP API",
    "This page lists every request that the discovery service accepts, for those who call it from a script or write their own client. The fields of JSON objects such as `Status` are described in [`openapi.json`](../../public/openapi.json), which the service also serves at `/openapi.json`. A later version may add fields. [Discovery protocol](protocol.md) explains the rules behind the requests.",
    "If a request needs a key, send it as `Authorization: Bearer KEY`, or as the password of HTTP basic authentication. You can send parameters in the query or in a URL-encoded body. If a parameter is in both, the body wins.",
    PAGES_NOTE,
    ...Object.entries(OPERATIONS).flatMap(([tag, operations]) => [
      `## ${tag}`,
      ...operations.filter((operation) => !CUSTOM_TOKEN.includes(operation)).flatMap(buildOperationBlocks),
    ]),
    "## Response headers",
    table(["Header", "Description"], [...new Map(headers.map((cells) => [cells.join(), cells])).values()]),
    "## Errors",
    "Errors on a token's paths and on unknown paths have etcd's JSON format, with the explanation in `cause`. Errors on `/TOKEN/members/NAME` and on all other paths are plain text, and use the same statuses. Every 429 response, and most 503 responses, have a `Retry-After` header.",
    table(
      ["Status", "`errorCode`", "Cause"],
      Object.entries(CAUSES).map(([name, cause]) => {
        const { status, errorCode } = DISCOVERY_V2_ERRORS[name as V2RejectionName];
        return [String(status), String(errorCode), prose(cause)];
      }),
    ),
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
      ...(resultHeaders === undefined
        ? []
        : [`[Headers](#response-headers): ${Object.keys(resultHeaders).map(code).join(", ")}`]),
      ...(failures.length === 0 ? [] : [`[Errors](#errors): ${failures.join(", ")}`]),
    ]
      .map((item) => `- ${item}`)
      .join("\n"),
  ];
}

function row(name: string, schema: Schema): string[] {
  const fallback = schema.default === undefined ? "" : ` (default ${JSON.stringify(schema.default)})`;
  return [name, formatType(schema), prose(schema.description ?? "") + fallback];
}

function formatType({ $ref, anyOf, items, enum: values, format, type = "" }: Schema): string {
  if ($ref !== undefined) return code($ref.replace(/.*\//, ""));
  if (anyOf !== undefined) return anyOf.map(formatType).join(" or ");
  if (items !== undefined) return `list of ${formatType(items)}`;
  if (values?.includes("")) return "no value";
  if (values !== undefined && type === "string") return values.map((value) => code(String(value))).join(", ");
  return format === "date-time" ? "RFC 3339 time" : type;
}
