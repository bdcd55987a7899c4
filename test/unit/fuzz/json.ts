/**
 * Fuzzes the JSON that clients send. A valid request must survive the trip to JSON and back. For a damaged request the
 * splitter must agree with `JSON.parse`, and the gateway must either read it or reject it with an RpcError.
 */

import { deepStrictEqual, strictEqual } from "node:assert";
import { type DescMessage, toJsonString } from "@bufbuild/protobuf";
import { decodeMessage, encodeMessage } from "#etcd-api/proto/codec.ts";
import { TxnRequestSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { RpcError } from "#etcd-api/proto/rpc-error.ts";
import { runToEnd } from "#lib/limits/steps.ts";
import { JsonError, JsonSplitter } from "#node/api/http/json-splitter.ts";
import { parseSingleJsonValue } from "#node/api/v2/json-value.ts";
import { getGatewayDialect } from "#node/api/v3/gateway/gateway-dialect.ts";
import { encodeJsonRequest } from "#node/api/v3/gateway/json-request.ts";
import { Random } from "#test/sim/random.ts";
import { METHODS } from "#test/support/api-methods.ts";
import { drawMessage } from "./random-message.ts";

const DIALECT = getGatewayDialect("3.7.0");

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
  const schemas = METHODS.map(({ input }) => input);
  for (let count = 0; count < REQUESTS; count += 1) {
    const schema = random.chance(200) ? TxnRequestSchema : random.pick(schemas);
    const message = drawMessage(random, schema);
    let json = toJsonString(schema, message, { useProtoFieldName: true });
    try {
      deepStrictEqual(
        runToEnd(encodeJsonRequest(schema, Buffer.from(json), DIALECT)),
        encodeMessage(schema, message),
      );
      json = damage(random, json);
      checkDamaged(json, schema);
    } catch (cause) {
      throw new Error(`${schema.name} from ${json}`, { cause });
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

function checkDamaged(json: string, schema: DescMessage): void {
  const isValid = !(parseSingleJsonValue(json) instanceof JsonError);
  strictEqual(isValid, parses(json), "the splitter and JSON.parse disagree");
  const bytes = Buffer.from(json);
  const splitter = new JsonSplitter();
  try {
    const end = splitter.scan(bytes);
    if (splitter.isIncomplete || json.trim() === "") return;
    const value = end === -1 ? bytes : bytes.subarray(0, end);
    decodeMessage(schema, runToEnd(encodeJsonRequest(schema, value, DIALECT)));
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
