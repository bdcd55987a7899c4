/**
 * Fuzzes the JSON that clients send. A valid request must survive the trip to JSON and back. For a damaged request the
 * splitter must agree with `JSON.parse`, and the gateway must either read it or reject it with an RpcError.
 */

import { deepStrictEqual, strictEqual } from "node:assert";
import { runToEnd } from "#lib/limits/steps.ts";
import { JsonError, JsonSplitter } from "#node/api/http/json-splitter.ts";
import { parseSingleJsonValue } from "#node/api/v2/json-value.ts";
import { parseJsonFields } from "#node/api/v3/gateway/json-message.ts";
import { formatMessageJson } from "#node/api/v3/gateway/message-json.ts";
import { Random } from "#test/sim/random.ts";
import { METHODS } from "#test/support/api-methods.ts";
import type { MessageDescriptor } from "#wire/proto/descriptor.ts";
import { RpcError } from "#wire/proto/rpc-error.ts";
import { drawFields, getDescriptor } from "./random-message.ts";

const REQUESTS = 3000;
const TOKEN = /"(?:[^"\\]|\\.)*"|[\w.+-]+|./gs;
const REPLACEMENTS = [
  ...'{ } [ ] , : " \\ - . 0 -0 01 1e999 1.5 null true nul {} [] [null] [[]] {"key":{}}'.split(" "),
  ...String.raw`"" "=" "YQ=" "Y\nQ==" "null" "[" "1\t" "\ud800" "\u12" "\\" "é" "__proto__" "constructor"`.split(
    " ",
  ),
  "",
  " \n",
  "\0",
  "9".repeat(2000),
  `"${"9".repeat(2000)}"`,
  `${"[".repeat(700)}${"]".repeat(700)}`,
];

export function fuzzJson(seed: number): Promise<number> {
  const random = new Random(seed);
  const descriptors = METHODS.map(({ requestName }) => getDescriptor(requestName));
  for (let count = 0; count < REQUESTS; count += 1) {
    const descriptor = random.chance(200)
      ? getDescriptor("etcdserverpb.TxnRequest")
      : random.pick(descriptors);
    const encoded = descriptor.encode(drawFields(random, descriptor));
    let json = formatMessageJson(descriptor.decode(encoded), descriptor);
    try {
      deepStrictEqual(descriptor.encode(runToEnd(parseJsonFields(Buffer.from(json), descriptor))), encoded);
      json = damage(random, json);
      checkDamaged(json, descriptor);
    } catch (cause) {
      throw new Error(`${descriptor.name} from ${json}`, { cause });
    }
  }
  return Promise.resolve(2 * REQUESTS);
}

export function damage(random: Random, json: string): string {
  const tokens: string[] = json.match(TOKEN) ?? [];
  for (let count = random.between(1, 2); count > 0; count -= 1)
    tokens[random.below(tokens.length)] = random.pick(random.chance(800) ? REPLACEMENTS : tokens);
  return tokens.join("");
}

function checkDamaged(json: string, descriptor: MessageDescriptor): void {
  const isValid = !(parseSingleJsonValue(json) instanceof JsonError);
  strictEqual(isValid, parses(json), "the splitter and JSON.parse disagree");
  const bytes = Buffer.from(json);
  const splitter = new JsonSplitter();
  try {
    const end = splitter.scan(bytes);
    if (splitter.isIncomplete || json.trim() === "") return;
    const value = end === -1 ? bytes : bytes.subarray(0, end);
    descriptor.decode(descriptor.encode(runToEnd(parseJsonFields(value, descriptor))));
    strictEqual(parses(value.toString()), true, "the gateway accepted invalid JSON");
  } catch (error) {
    if (!(error instanceof RpcError || error instanceof JsonError)) throw error;
  }
}

function parses(json: string): boolean {
  try {
    JSON.parse(json);
    return true;
  } catch {
    return false;
  }
}
