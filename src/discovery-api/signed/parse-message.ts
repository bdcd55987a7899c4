/**
 * Checks the shape of a message. Unknown fields are dropped, so that the machines and the service can be upgraded
 * independently. Pure.
 */
import * as v from "valibot";
import { RefusedError } from "#lib/errors.ts";
import { isJsonObject, parseJsonObject } from "#lib/json-object.ts";
import type { Schema } from "#lib/schema.ts";
import { truncate } from "#lib/truncate.ts";
import {
  defineChoice,
  MESSAGE_FIELDS,
  type Purpose,
  type SignedMessage,
  TEXT_LENGTH_MAX,
} from "./messages.ts";

const QUOTED_LENGTH_MAX = 80;

const PURPOSE = v.object({ purpose: defineChoice(Object.keys(MESSAGE_FIELDS) as Purpose[]) });

/** Parses the JSON of a signed message. It does not check the signature. @throws RefusedError value_malformed */
export function parseMessage(message: string): SignedMessage {
  const json = parseJsonObject(message) ?? throwMalformed("text", message, "a JSON object");
  const { purpose } = parseFields(PURPOSE, json);
  return { purpose, ...parseFields<object>(MESSAGE_FIELDS[purpose], json) } as SignedMessage;
}

/** Makes any text acceptable as a reason in a report or an announcement. */
export function toReportedText(reason: string): string {
  return truncate(reason.replaceAll(/\p{C}+/gu, " "), TEXT_LENGTH_MAX - 1).toWellFormed();
}

/** Stops at the first invalid field, so that a large and wholly invalid message costs no more than a valid one. */
function parseFields<T>(schema: Schema<T>, json: unknown): T {
  // Each schema's message is the text that follows "expected". Only the objects have no message of their own.
  const result = v.safeParse(schema, json, { abortEarly: true, message: "an object" });
  if (result.success) return result.output;
  const [issue] = result.issues;
  const field = v.getDotPath(issue) ?? "text";
  const value = issue.path?.at(-1)?.value;
  if (value === undefined) throw new RefusedError("value_malformed", `the message's ${field} is missing`);
  return throwMalformed(field, value, issue.message);
}

function throwMalformed(field: string, value: unknown, expected: string): never {
  throw new RefusedError(
    "value_malformed",
    `the message's ${field} is ${describe(value)}: expected ${expected}`,
  );
}

/**
 * Describes a value for an error message. Lists and objects are not serialized, because deep nesting could overflow the
 * stack.
 */
function describe(value: unknown): string {
  if (Array.isArray(value)) return `a list of ${value.length}`;
  if (isJsonObject(value)) return "an object";
  return truncate(JSON.stringify(value), QUOTED_LENGTH_MAX);
}
