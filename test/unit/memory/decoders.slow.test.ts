/**
 * The slots only bound the service's memory if no decoder of public input keeps more than 32 times its size
 * (src/discovery/config/memory-plan.ts).
 */
import { getHeapSpaceStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import type { DescMessage } from "@bufbuild/protobuf";
import { Context } from "hono";
import { expect, test } from "vitest";
import {
  BODY_BYTES_MAX,
  GRPC_REQUEST_BYTES_MAX,
  HEADER_BYTES_MAX,
  SMALL_REQUEST_BYTES_MAX,
} from "#discovery/config/limits.ts";
import { readSession } from "#discovery/http/console/sign-in.ts";
import type { HttpContext } from "#discovery/http/context.ts";
import { getQueryParameters } from "#discovery/http/parameters.ts";
import { decodePath, parseUrlPath } from "#discovery/http/paths.ts";
import { decodeRequest } from "#discovery/v3/service.ts";
import { parseMessage } from "#discovery-api/signed/parse-message.ts";
import { Auth, KV, Watch } from "#etcd-api/proto/gen/rpc_pb.ts";
import { Writer } from "#etcd-api/proto/wire.ts";
import { MessageQueue } from "#etcd-api/server/message-queue.ts";
import { parseJsonObject } from "#lib/json-object.ts";
import { parseForm } from "#net/web/parse-form.ts";

const FACTOR_MAX = 32;
/** Each input is decoded until this much has been, so that the heap's own noise adds less than 1 to a factor. */
const MEASURED_BYTES = 64 * 1024;
const GROUP_UNITS = 12;

/** Each character of these strings stands for one byte. */
const BYTES = Array.from({ length: 256 }, (_, byte) => String.fromCharCode(byte));
const HEX = BYTES.map((byte) => toBytes(byte).toString("hex"));
const URL_UNITS = [
  ...BYTES,
  ...HEX.map((hex) => `%${hex}`),
  "%e2%82%ac",
  "%f0%9f%98%80",
  "%4",
  "a+",
  "+%41",
  "+\xff",
  "a=",
  "a&",
  "ab&",
  "a=b&",
  "a/",
  "a//",
  "a;",
];
const JSON_UNITS = [...BYTES, ...BYTES.map((byte) => `\\${byte}`), ...HEX.map((hex) => `\\u${hex}${hex}`)];
const JSON_VALUES = [
  "0,",
  "0.5,",
  '"",',
  "[],",
  "{},",
  "[0],",
  "[{}],",
  '{"":{}},',
  '{"9":0},',
  '{"34":0},',
  `${"[".repeat(500)}${"]".repeat(500)},`,
];
/** A tag with a number, with nothing, and with a nested field. */
const FIELD_UNITS = BYTES.flatMap((tag) => [tag, `${tag}\x00`, `${tag}\x02\x08\x01`]);

interface Decoder {
  readonly name: string;
  readonly units: readonly string[];
  readonly bytes: number;
  /** Returns all that a handler can keep of a run of one unit. */
  readonly decode: (run: string) => unknown;
}

const toText = (bytes: string): string => new TextDecoder().decode(toBytes(bytes));
const toContext = (url: string, headers = {}): HttpContext => new Context(new Request(url, { headers }));

function toBytes(bytes: string): Buffer {
  return Buffer.from(bytes, "latin1");
}

function decodeBody(bytes: string, parse: (text: string) => unknown): unknown {
  const text = toText(bytes);
  return [text, parse(text)];
}

/** Puts a run into the field with these numbers, from the outside in. */
function decodeField(schema: DescMessage, numbers: readonly number[], run: string): unknown {
  let bytes: Uint8Array = toBytes(run);
  for (const number of numbers.toReversed()) {
    const writer = new Writer();
    writer.bytes(number, bytes);
    bytes = writer.finish();
  }
  return decodeRequest(schema, bytes);
}

const DELETION = `"purpose":"deletion","token":"${"a".repeat(48)}","time":1`;
const form = { units: URL_UNITS, decode: (run: string) => decodeBody(`value=${run}`, parseForm) };
const head = { units: URL_UNITS, bytes: HEADER_BYTES_MAX };
const field = { units: BYTES, bytes: GRPC_REQUEST_BYTES_MAX };

const DECODERS: readonly Decoder[] = [
  { name: "a large form", ...form, bytes: BODY_BYTES_MAX },
  // Only a small form can consist of short fields alone, because their number is limited.
  { name: "a small form", ...form, bytes: SMALL_REQUEST_BYTES_MAX },
  { name: "a query", ...head, decode: (run) => getQueryParameters(toContext(`http://q/?value=${run}`)) },
  {
    name: "a path",
    ...head,
    decode: (run) => decodePath(parseUrlPath(toContext(`http://q/${run}`).req.url)),
  },
  {
    name: "a cookie",
    ...head,
    decode(run) {
      // A long cookie is skipped, so divide the run among many.
      const cookie = run.replaceAll(/.{1,360}/gs, "quorate-console=9999999999999:$&.signature;");
      return readSession(toContext("http://q/", { cookie }));
    },
  },
  {
    name: "a JSON string",
    units: JSON_UNITS,
    bytes: BODY_BYTES_MAX,
    decode: (run) => decodeBody(`{"message":"${run}"}`, parseJsonObject),
  },
  // Parsed JSON alone would exceed the factor, but it is dropped before the handler first waits.
  {
    name: "a signed message",
    units: JSON_VALUES,
    bytes: BODY_BYTES_MAX,
    decode: (run) => decodeBody(`{${DELETION},"more":[${run}0]}`, parseMessage),
  },
  { name: "a protobuf value", ...field, decode: (run) => decodeField(KV.method.put.input, [2], run) },
  {
    name: "a protobuf string",
    ...field,
    decode: (run) => decodeField(Auth.method.authenticate.input, [2], run),
  },
  { name: "a protobuf list", ...field, decode: (run) => decodeField(Watch.method.watch.input, [1, 5], run) },
  ...[KV.method.range.input, KV.method.put.input, Watch.method.watch.input].map((schema) => ({
    name: `a ${schema.name} of many fields`,
    units: FIELD_UNITS,
    bytes: SMALL_REQUEST_BYTES_MAX,
    // More fields would be rejected, and even this little input takes a whole slot.
    decode: (run: string) => decodeField(schema, [], run.slice(0, 128)),
  })),
];

setFlagsFromString("--expose-gc");
const collectGarbage = runInNewContext("gc") as () => void;

/** Compiled code grows and shrinks by itself, so its spaces do not count. */
function measureLiveBytes(): number {
  collectGarbage();
  const spaces = getHeapSpaceStatistics().filter(({ space_name: name }) => !/code|trusted/.test(name));
  return spaces.reduce((sum, { space_used_size: bytes }) => sum + bytes, process.memoryUsage().external);
}

function decodeRuns({ bytes, decode }: Decoder, unit: string, kept: unknown[]): void {
  const run = unit.repeat(Math.floor(bytes / unit.length));
  try {
    for (let decoded = 0; decoded < MEASURED_BYTES; decoded += bytes) kept.push(decode(run));
  } catch {
    // A rejected input is not kept.
  }
}

/** Returns the sum of the units' factors. */
function measureFactors(decoder: Decoder, units: readonly string[]): number {
  const kept: unknown[] = [];
  for (const unit of units) decodeRuns(decoder, unit, kept);
  const withResults = measureLiveBytes();
  kept.length = 0;
  return (withResults - measureLiveBytes()) / MEASURED_BYTES;
}

/** Collecting garbage is slow, so units are measured one by one only if their group together exceeds the factor. */
function listExcessiveUnits(decoder: Decoder): string[] {
  const excessive: string[] = [];
  for (let at = 0; at < decoder.units.length; at += GROUP_UNITS) {
    const group = decoder.units.slice(at, at + GROUP_UNITS);
    if (measureFactors(decoder, group) > FACTOR_MAX)
      excessive.push(...group.filter((unit) => measureFactors(decoder, [unit]) > FACTOR_MAX));
  }
  return excessive;
}

test.for(DECODERS)("$name keeps at most 32 times its size once it is decoded", (decoder) => {
  const accepted: unknown[] = [];
  for (const unit of decoder.units) if (!accepted.some(Boolean)) decodeRuns(decoder, unit, accepted);
  expect(accepted.some(Boolean), "every input was rejected").toBe(true);
  expect(listExcessiveUnits(decoder)).toEqual([]);
});

test("the measurement finds a unit that expands too much", () => {
  const decode = (run: string): string => toText(run.replaceAll("~", "x".repeat(FACTOR_MAX + 2)));
  expect(listExcessiveUnits({ name: "planted", units: ["a", "~"], bytes: BODY_BYTES_MAX, decode })).toEqual([
    "~",
  ]);
});

test.for([0, 1, 100])(
  "a gRPC message of %i bytes that waits to be decoded is charged what it takes",
  (length) => {
    const queue = new MessageQueue();
    const beforeBytes = measureLiveBytes();
    for (let n = 0; n < 20_000; n++) queue.push(new Uint8Array(length));
    expect(measureLiveBytes() - beforeBytes).toBeLessThan(queue.bytes);
  },
);
