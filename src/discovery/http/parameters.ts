/**
 * Reads parameters from the query and from a URL-encoded body, and checks them with valibot schemas. hono's `validator`
 * does not fit here, because etcd's API accepts each parameter in either place.
 */

import * as v from "valibot";
import { getErrorMessage, RefusedError } from "#lib/errors.ts";
import type { Flag, FlagTable } from "#lib/flags/flags.ts";
import { parseGoBool } from "#lib/go/bool.ts";
import { truncate } from "#lib/truncate.ts";
import { FIELDS_MAX, FIELDS_WITH_BAD_ESCAPE_MAX, parseForm } from "#net/web/parse-form.ts";
import { TOKEN_SETTINGS, type TokenSettings, toParameterName } from "../rules/settings.ts";
import { getBodyText } from "./admit.ts";
import { type HttpContext, wantsPage } from "./context.ts";
import { decodePath } from "./paths.ts";
import { V2Rejection } from "./responses.ts";

const FORM_TYPE = "application/x-www-form-urlencoded";
const BROKEN_ESCAPE = /%(?![0-9a-f]{2})/i;
const QUOTED_LENGTH_MAX = 80;
/** Enough for a cursor after the longest custom token. */
const FLAG_VALUE_LENGTH_MAX = 2048;

// ---- reading

/** Call this before `c.req.param()`, which would catch an exception for each invalid escape, and so be slow. */
export function requireDecodedPath(c: HttpContext): string {
  const path = decodePath(c.req.path);
  if (path === undefined) throw new V2Rejection("invalidField", "the path has a % that cannot be decoded");
  return path;
}

/** Returns the query without the `?`, or an empty string. */
export function getQueryString({ req: { url } }: HttpContext): string {
  const start = url.indexOf("?");
  return start === -1 ? "" : url.slice(start + 1);
}

/**
 * Returns the parameters in the query. Invalid escapes are tolerated, because part of the query may be meant for a
 * proxy.
 * @throws V2Rejection invalidForm.
 */
export function getQueryParameters(c: HttpContext): URLSearchParams {
  return splitFields(getQueryString(c));
}

/**
 * Returns the parameters in the body. Each line of a page's form is trimmed, because a browser hides outer spaces.
 * @throws V2Rejection invalidForm for a compressed, malformed or non-form body.
 */
export function getFormParameters(c: HttpContext): URLSearchParams {
  const text = getBodyText(c);
  if (text === "") return new URLSearchParams();
  const encoding = c.req.header("content-encoding") ?? "identity";
  if (encoding.toLowerCase() !== "identity")
    rejectForm(`the body is encoded (${quote(encoding)}); send it without Content-Encoding`);
  const type = c.req.header("content-type") ?? FORM_TYPE;
  if (type.split(";", 1)[0]?.trim().toLowerCase() !== FORM_TYPE)
    rejectForm(`the body is ${quote(type)}; send a form: ${FORM_TYPE}`);
  if (BROKEN_ESCAPE.test(text)) rejectForm("the body has a % that is not followed by two hex digits");
  const fields = splitFields(text);
  return c.req.method === "POST" && wantsPage(c) ? trimFields(fields) : fields;
}

export function trimFields(fields: URLSearchParams): URLSearchParams {
  const trimLines = (text: string): string =>
    text
      .split("\n")
      .map((line) => line.trim())
      .join("\n");
  return new URLSearchParams([...fields].map(([name, text]): [string, string] => [name, trimLines(text)]));
}

/** Returns the parameters of the body and the query. The body takes precedence. */
export function getAllParameters(c: HttpContext): URLSearchParams {
  const parameters = getFormParameters(c);
  const inBody = new Set(parameters.keys());
  for (const [name, value] of getQueryParameters(c)) if (!inBody.has(name)) parameters.append(name, value);
  return parameters;
}

function splitFields(text: string): URLSearchParams {
  return (
    parseForm(text) ??
    rejectForm(
      `there are too many parameters; send at most ${FIELDS_MAX}, or ${FIELDS_WITH_BAD_ESCAPE_MAX} if one has an invalid % escape`,
    )
  );
}

function rejectForm(cause: string): never {
  throw new V2Rejection("invalidForm", cause);
}

// ---- checking

/**
 * Each entry gets its parameter's text, or all texts if it is an array. Its messages say what is expected, and its
 * description appears in `/openapi.json`.
 */
export type ParameterSchema =
  v.ObjectSchema<v.ObjectEntries, undefined> | v.StrictObjectSchema<v.ObjectEntries, undefined>;

export class ParameterError extends RefusedError {
  /** A form marks the field of this name. */
  readonly parameter: string;

  constructor(parameter: string, problem: string, advice: string) {
    super("bad_parameter", problem, { advice });
    this.parameter = parameter;
  }
}

/** @throws ParameterError for an invalid or repeated parameter, and for an unknown one if the schema is strict. */
export function parseParameters<S extends ParameterSchema>(
  schema: S,
  given: URLSearchParams,
): v.InferOutput<S> {
  const names = Object.keys(schema.entries);
  const unknown =
    schema.type === "strict_object" ? [...given.keys()].find((it) => !names.includes(it)) : undefined;
  if (unknown !== undefined)
    throw new ParameterError(unknown, `unknown parameter ${quote(unknown)}`, `expected ${names.join(", ")}`);
  return parseEntries(schema, (name) => {
    const values = given.getAll(name);
    if (schema.entries[name]?.type === "array") return values;
    if (values.length <= 1) return values[0];
    throw new ParameterError(name, `${name} is given ${values.length} times`, "give it once");
  });
}

/** Like `parseParameters`, but the first of several values counts, as in etcd. */
export function parseEtcdParameters<S extends ParameterSchema>(
  schema: S,
  given: URLSearchParams,
): v.InferOutput<S> {
  return parseEntries(schema, (name) => given.get(name) ?? undefined);
}

function parseEntries<S extends ParameterSchema>(
  schema: S,
  read: (name: string) => unknown,
): v.InferOutput<S> {
  const input = Object.fromEntries(Object.keys(schema.entries).map((name) => [name, read(name)]));
  const result = v.safeParse(schema, input, { abortEarly: true });
  if (result.success) return result.output;
  const [{ path, message }] = result.issues;
  const name = String(path?.[0].key);
  const value = path?.at(-1)?.value;
  throw new ParameterError(
    name,
    `${name} is ${typeof value === "string" ? quote(value) : "missing"}`,
    message,
  );
}

/** Quotes and shortens client input for an error message. */
export function quote(text: string): string {
  return JSON.stringify(truncate(text, QUOTED_LENGTH_MAX));
}

// ---- schemas
// All parameters arrive as text, so `metadata` gives the type that `/openapi.json` shows.

export function defineText(description: string) {
  return v.optional(v.pipe(v.string(), v.description(description)));
}

/** Accepts the same spellings as Go's `strconv.ParseBool`. */
export function defineBoolean(description: string) {
  return v.optional(
    v.pipe(
      v.string(),
      v.description(description),
      v.metadata({ type: "boolean" }),
      v.transform(parseGoBool),
      v.boolean("expected true or false"),
    ),
  );
}

export const OWNER_KEY_PARAMETER = defineBoolean(
  "whether a new token gets an owner key, without which it can then no longer be edited or deleted; by default only with --require-owner-key",
);

/** A parameter whose value does not matter, so `?status` equals `?status=true`. */
export function defineSwitch(description: string) {
  return v.optional(
    v.pipe(
      v.string(),
      v.description(description),
      v.metadata({ enum: ["", "true"] }),
      v.transform(() => true),
    ),
  );
}

type FlagEntries<F> = {
  [K in keyof F]: v.GenericSchema<string | undefined, F[K] extends Flag<infer T> ? T : never>;
};

/**
 * Derives a schema from the flags that a command has for the same request. It rejects unknown names, because a script
 * with a mistyped filter would otherwise act on every token.
 */
export function defineFromFlags<F extends FlagTable>(
  flags: F,
): v.StrictObjectSchema<FlagEntries<F>, undefined> {
  const entries = Object.entries(flags).map(([name, flag]) => [name, toFlagSchema(flag)]);
  return v.strictObject(Object.fromEntries(entries) as FlagEntries<F>);
}

function toFlagSchema({ type, help, choices, fallback, parse }: Flag<unknown>): v.GenericSchema {
  const text = v.pipe(
    v.string(),
    v.description(type === "time.Duration" ? `${help}, such as \`90m\` or \`2d\`` : help),
    v.metadata({
      enum: choices,
      ...(type === "bool" && { type: "boolean" }),
      ...(type === "int" && { type: "integer", default: fallback }),
    }),
    v.check(
      ({ length }) => length <= FLAG_VALUE_LENGTH_MAX,
      `expected at most ${FLAG_VALUE_LENGTH_MAX} characters`,
    ),
  );
  return v.pipe(
    v.optional(text),
    v.rawTransform(({ dataset: { value }, addIssue }) => {
      try {
        return value === undefined ? fallback : parse(value);
      } catch (error) {
        return addIssue({ message: getErrorMessage(error) });
      }
    }),
  );
}

// ---- a token's settings

export const NAMED_SETTINGS = Object.entries(TOKEN_SETTINGS.entries).map(([field, schema]) => ({
  field,
  schema,
  parameter: toParameterName(field),
}));

/** A parameter for each of `TOKEN_SETTINGS`. Pass the parsed values to `toSettings`. */
export const SETTING_PARAMETERS = Object.fromEntries(
  NAMED_SETTINGS.map(({ parameter, schema }) => {
    const convert = v.transform((text: string) => toSettingValue(text, schema.wrapped.type));
    return [parameter, v.optional(v.pipe(v.string(), convert, schema as v.GenericSchema))];
  }),
);

/** The result only has the settings that the request names. An empty one is present, with the value undefined. */
export function toSettings(parsed: Readonly<Record<string, unknown>>, given: URLSearchParams): TokenSettings {
  const named = NAMED_SETTINGS.filter(({ parameter }) => parameter in parsed && given.has(parameter));
  return Object.fromEntries(named.map(({ field, parameter }) => [field, parsed[parameter]]));
}

/** An empty text means the default. Text of the wrong form stays as it is, so that the schema says what it expects. */
function toSettingValue(text: string, type: string): unknown {
  if (text === "") return undefined;
  if (type === "number" && /^\d+$/.test(text)) return Number(text);
  return type === "boolean" ? (parseGoBool(text) ?? text) : text;
}
