/** Reads request parameters from the query string and from a URL-encoded body of limited size. */

import { RefusedError } from "#lib/errors.ts";
import { parseGoBool } from "#lib/go/bool.ts";
import { truncate } from "#lib/truncate.ts";
import { FIELDS_MAX, FIELDS_WITH_BAD_ESCAPE_MAX, parseForm } from "#wire/web/parse-form.ts";
import { getNodeBindings, type HttpContext } from "./context.ts";
import { V2Rejection } from "./v2-error.ts";

/** The largest request body. A registration has a few hundred bytes, and a DNS token with 100 members a few thousand. */
const BODY_BYTES_MAX = 65_536;
const FORM_TYPE = "application/x-www-form-urlencoded";
const BROKEN_ESCAPE = /%(?![0-9a-f]{2})/i;
const NO_PARAMETERS: URLSearchParams = new URLSearchParams();

/** Returns the query of an absolute URL without the `?`, or an empty string. */
export function getQueryString(url: string): string {
  const start = url.indexOf("?");
  return start === -1 ? "" : url.slice(start + 1);
}

/**
 * Returns the parameters in the query. Invalid escapes are tolerated, because part of the query may be meant for a
 * proxy.
 * @throws V2Rejection invalidForm.
 */
export function getQueryParameters(c: HttpContext): URLSearchParams {
  const text = getQueryString(c.req.raw.url);
  return text === "" ? NO_PARAMETERS : parse(text);
}

/**
 * Returns the parameters in the body.
 * @throws V2Rejection bodyTooLarge, or invalidForm for a compressed, malformed or non-form body.
 */
export function getFormParameters(c: HttpContext): Promise<URLSearchParams> {
  const form = c.get("form") ?? readForm(c);
  c.set("form", form);
  return form;
}

/** Returns the parameters of the body and the query. The body takes precedence. */
export async function getAllParameters(c: HttpContext): Promise<URLSearchParams> {
  const form = await getFormParameters(c);
  const inBody = new Set(form.keys());
  return new URLSearchParams([...form, ...[...getQueryParameters(c)].filter(([name]) => !inBody.has(name))]);
}

async function readForm(c: HttpContext): Promise<URLSearchParams> {
  const type = c.req.header("content-type");
  const text = await readBodyText(c);
  if (text === "") return NO_PARAMETERS;
  const encoding = c.req.header("content-encoding");
  if (encoding !== undefined && encoding.toLowerCase() !== "identity") {
    throw new V2Rejection(
      "invalidForm",
      `the body is encoded (${quote(encoding)}); send it without Content-Encoding`,
    );
  }
  if (type !== undefined && type.split(";", 1)[0]?.trim().toLowerCase() !== FORM_TYPE) {
    throw new V2Rejection("invalidForm", `the body is ${quote(type)}; send a form: ${FORM_TYPE}`);
  }
  if (BROKEN_ESCAPE.test(text)) {
    throw new V2Rejection("invalidForm", "the body has a % that is not followed by two hex digits");
  }
  return parse(text);
}

function parse(text: string): URLSearchParams {
  const parameters = parseForm(text);
  if (parameters !== undefined) return parameters;
  throw new V2Rejection(
    "invalidForm",
    `there are too many parameters; send at most ${FIELDS_MAX}, or ${FIELDS_WITH_BAD_ESCAPE_MAX} if one has an invalid % escape`,
  );
}

/** Reads the body as text, without buffering more than BODY_BYTES_MAX. */
export async function readBodyText(c: HttpContext): Promise<string> {
  const declared = c.req.header("content-length");
  if (declared !== undefined) {
    if (declared === "0") return "";
    // Node's parser enforces the declared length.
    if (Number(declared) > BODY_BYTES_MAX) throw createTooLargeError(c);
    return c.req.text();
  }
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of (c.req.raw.body ?? []) as AsyncIterable<Uint8Array>) {
    bytes += chunk.byteLength;
    if (bytes > BODY_BYTES_MAX) throw createTooLargeError(c);
    chunks.push(chunk);
  }
  return new TextDecoder().decode(Buffer.concat(chunks));
}

function createTooLargeError(c: HttpContext): V2Rejection {
  // Close the connection after the response, leaving the request unread.
  const outgoing = getNodeBindings(c)?.outgoing;
  if (outgoing !== undefined) outgoing.shouldKeepAlive = false;
  return new V2Rejection("bodyTooLarge", `the body is longer than ${BODY_BYTES_MAX} bytes`);
}

/** @throws RefusedError parameter_repeated. */
export function requireSingleValue(name: string, values: readonly string[]): string | undefined {
  if (values.length > 1) {
    throw new RefusedError("parameter_repeated", `${name} is given ${values.length} times`, {
      advice: "give it once",
    });
  }
  return values[0];
}

const QUOTED_LENGTH_MAX = 80;

/** Quotes and shortens client input for an error message. */
export function quote(text: string): string {
  return JSON.stringify(truncate(text, QUOTED_LENGTH_MAX));
}

/** Reads a parameter like Go's `strconv.ParseBool`. Undefined if it is absent. @throws V2Rejection invalidField. */
export function parseBooleanParameter(parameters: URLSearchParams, name: string): boolean | undefined {
  const given = parameters.get(name);
  if (given === null) return undefined;
  const value = parseGoBool(given);
  if (value !== undefined) return value;
  throw new V2Rejection("invalidField", `${name} is ${quote(given)}; expected true or false`);
}
