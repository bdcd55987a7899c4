/** Builds public/openapi.json, which the service serves with its own URL in `servers`. */
import { getV2ErrorStatus, JSON_TYPE } from "#discovery/http/responses.ts";
import { CAUSES, CHALLENGE, OPERATIONS, type Operation, PAGES, PATH_PARAMETERS } from "./operations.ts";
import { integer, ref, SCHEMAS, type Schema, type Table, text } from "./schemas.ts";

export const KEYS = {
  newKey: "a key from --new-key, if the service has that flag",
  ownerKey:
    "the token's owner key or an admin key, if the token has an owner key or the service has --require-owner-key",
  adminKey: "an admin key",
};

export const PAGES_NOTE = `These paths are not part of the API: ${Object.entries(PAGES)
  .map(([path, purpose]) => `\`${path}\` (${purpose})`)
  .join(", ")}.`;

const RETRY_AFTER = { "Retry-After": integer("seconds until a retry may succeed") };

export function buildOpenApiDocument(): Record<string, unknown> {
  const paths: Record<string, Record<string, unknown>> = {};
  for (const [tag, operations] of Object.entries(OPERATIONS))
    for (const operation of operations)
      for (const method of operation.methods)
        (paths[operation.path] ??= {})[method.toLowerCase()] = buildOperation(operation, method, tag);
  return {
    openapi: "3.1.0",
    info: {
      title: "quorate discovery service",
      description: `Creates and manages etcd discovery tokens. ${PAGES_NOTE}`,
      // The version of the API. `/version` has the release.
      version: "1",
      license: { name: "Apache-2.0", identifier: "Apache-2.0" },
    },
    servers: [{ url: "http://127.0.0.1:8087" }],
    tags: Object.keys(OPERATIONS).map((name) => ({ name })),
    paths,
    components: {
      schemas: SCHEMAS,
      securitySchemes: mapValues(KEYS, (description) => ({ type: "http", scheme: "bearer", description })),
    },
  };
}

function buildOperation(operation: Operation, method: string, tag: string): object {
  const { id, methods, path, summary, description, key, query = {}, headers = {}, form, json } = operation;
  const inPath = Object.entries(PATH_PARAMETERS).filter(([name]) => path.includes(`{${name}}`));
  const isRequired = (name: string, location: string): boolean =>
    location === "path" || (json !== undefined && name === "signed");
  const parameters = Object.entries({ path: Object.fromEntries(inPath), query, header: headers }).flatMap(
    ([location, table]) =>
      Object.entries(table).map(([name, schema]) => ({
        name,
        in: location,
        ...(isRequired(name, location) && { required: true }),
        ...liftDescription(schema),
      })),
  );
  const body: Table | undefined = json
    ? { [JSON_TYPE]: json }
    : form && { "application/x-www-form-urlencoded": { type: "object", properties: form } };
  return {
    operationId: method === methods[0] ? id : `${id}With${method[0]}${method.slice(1).toLowerCase()}`,
    tags: [tag],
    summary,
    description,
    security: key === undefined ? [] : [{ [key]: [] }, ...(key === "adminKey" ? [] : [{}])],
    parameters,
    requestBody:
      body && method !== "GET" ? { required: json !== undefined, content: buildContent(body) } : undefined,
    responses: buildResponses(operation),
  };
}

function buildResponses({
  hasEtcdErrors = false,
  query,
  statuses = [200],
  result,
  resultHeaders,
  errors = [],
}: Operation): object {
  const response = (description: string, content: Table, headers: Table | undefined): object => ({
    description,
    headers: headers && mapValues(headers, liftDescription),
    content: buildContent(content),
  });
  const failures = [...Map.groupBy(errors, getV2ErrorStatus)].map(([status, names]) => {
    const isPlain = !hasEtcdErrors || query?.["domain"] !== undefined;
    const content = {
      ...(hasEtcdErrors && { [JSON_TYPE]: ref("Error") }),
      ...(isPlain && { "text/plain": text("the explanation") }),
    };
    const causes = names.map((name) => CAUSES[name]).join("; ");
    if (query?.["signed"] !== undefined && (status === 404 || status === 410))
      return [status, response(causes, content, CHALLENGE)];
    return [status, response(causes, content, status === 429 || status === 503 ? RETRY_AFTER : undefined)];
  });
  return Object.fromEntries([
    ...statuses.map((status) => [status, response("success", result, resultHeaders)]),
    ...failures,
  ]);
}

const liftDescription = ({ description, ...schema }: Schema): object => ({ description, schema });
const buildContent = (table: Table): object => mapValues(table, (schema) => ({ schema }));

function mapValues<T>(record: Readonly<Record<string, T>>, map: (value: T) => object): object {
  return Object.fromEntries(Object.entries(record).map(([name, value]) => [name, map(value)]));
}
