/** A v3 client that sends arbitrary messages and formats each response as one comparable line. */
import { join } from "node:path";
import { type CallOptions, Client, credentials, Metadata, type ServiceError } from "@grpc/grpc-js";
import protobuf from "protobufjs";
import { getMethodPath } from "#etcd-api/proto/rpc-method.ts";
import { GATEWAY_ROUTES } from "#node/api/v3/gateway/gateway.ts";

const PROTOS = join(import.meta.dirname, "../../../../../src/etcd-api/proto");
const FILES = ["rpc.proto", "lock.proto", "election.proto"];
const ANSWER_MS = 10_000;

/** A message as protobufjs takes it: fields in camelCase. */
export type Message = Readonly<Record<string, unknown>>;

const schema = new protobuf.Root();
schema.resolvePath = (_origin, target): string => join(PROTOS, target);
schema.loadSync(FILES);

export interface CallResult {
  /** `OK {…}`, or the code and the text of a rejection. */
  readonly line: string;
  readonly message: Record<string, unknown> | undefined;
}

interface MethodInfo {
  readonly path: string;
  readonly request: protobuf.Type;
  readonly response: protobuf.Type;
}

export class RawClient {
  readonly #client: Client;
  readonly #address: string;

  /** @param address `127.0.0.1:2379` */
  constructor(address: string) {
    const most = { "grpc.max_receive_message_length": -1, "grpc.max_send_message_length": -1 };
    this.#address = address;
    this.#client = new Client(address, credentials.createInsecure(), most);
  }

  close(): void {
    this.#client.close();
  }

  /**
   * Makes a unary call.
   * @param name The method, such as `etcdserverpb.KV/Put`.
   */
  async call(
    name: string,
    message: Message,
    metadata: Readonly<Record<string, string>> = {},
  ): Promise<CallResult> {
    const { path, request, response } = lookUpMethod(name);
    return new Promise((resolve) => {
      this.#client.makeUnaryRequest(
        path,
        encoder(request),
        decoder(response),
        message,
        toMetadata(metadata),
        within(ANSWER_MS),
        (error, value) => resolve(error === null ? toSuccess(response, value) : toFailure(error)),
      );
    });
  }

  /** Sends the same request to the JSON gateway. @returns The HTTP status and the body. */
  async callGateway(
    name: string,
    message: Message,
    { token }: Readonly<Record<string, string>>,
  ): Promise<string> {
    const [url] =
      Object.entries(GATEWAY_ROUTES).find(([, method]) => getMethodPath(method) === `/${name}`) ?? [];
    const response = await fetch(`http://${this.#address}${url}`, {
      method: "POST",
      headers: token === undefined ? {} : { authorization: token },
      body: JSON.stringify(message),
    });
    // Go's protojson puts a space after commas in some builds.
    return `HTTP ${response.status} ${JSON.stringify(await response.json())}`;
  }

  /** Calls a path that no service has. */
  async callUnknown(path: string): Promise<CallResult> {
    return new Promise((resolve) => {
      const same = (bytes: Buffer): Buffer => bytes;
      this.#client.makeUnaryRequest(path, same, same, Buffer.alloc(0), within(ANSWER_MS), (error) =>
        resolve(error === null ? { line: "OK", message: undefined } : toFailure(error)),
      );
    });
  }

  /** Collects all messages of a server stream. */
  async callServerStream(
    name: string,
    message: Message,
    metadata: Readonly<Record<string, string>> = {},
  ): Promise<readonly string[]> {
    const { path, request, response } = lookUpMethod(name);
    const stream = this.#client.makeServerStreamRequest(
      path,
      encoder(request),
      decoder(response),
      message,
      toMetadata(metadata),
      within(ANSWER_MS),
    );
    const lines: string[] = [];
    return new Promise((resolve) => {
      stream.on("data", (value: protobuf.Message) => lines.push(toSuccess(response, value).line));
      stream.on("error", (error: ServiceError) => resolve([...lines, toFailure(error).line]));
      stream.on("end", () => resolve([...lines, "end"]));
    });
  }

  /** Sends messages in turn. @param steps Each message with the number of responses to wait for. */
  async callBidiStream(
    name: string,
    steps: readonly (readonly [message: Message, answers: number])[],
    metadata: Readonly<Record<string, string>> = {},
  ): Promise<readonly string[]> {
    const { path, request, response } = lookUpMethod(name);
    const stream = this.#client.makeBidiStreamRequest(
      path,
      encoder(request),
      decoder(response),
      toMetadata(metadata),
      within(ANSWER_MS),
    );
    const lines: string[] = [];
    let wake: (() => void) | undefined;
    const over = new AbortController();
    const note = (line: string): void => {
      lines.push(line);
      wake?.();
    };
    stream.on("data", (value: protobuf.Message) => note(toSuccess(response, value).line));
    stream.on("error", (error: ServiceError) => {
      over.abort();
      note(toFailure(error).line);
    });
    let expected = 0;
    for (const [message, answers] of steps) {
      stream.write(message);
      expected += answers;
      while (lines.length < expected && !over.signal.aborted) {
        await new Promise<void>((resolve) => {
          wake = resolve;
        });
      }
    }
    stream.removeAllListeners("error");
    stream.on("error", () => undefined);
    stream.cancel();
    return lines;
  }
}

function lookUpMethod(name: string): MethodInfo {
  const [service = "", method = ""] = name.split("/");
  const found = schema.lookupService(service).methods[method];
  if (found === undefined) throw new Error(`${name} is not in the .proto files`);
  found.resolve();
  const { resolvedRequestType: request, resolvedResponseType: response } = found;
  if (request === null || response === null) throw new Error(`${name} has no types`);
  return { path: `/${name}`, request, response };
}

function encoder(type: protobuf.Type): (message: Message) => Buffer {
  return (message) => Buffer.from(type.encode(type.fromObject(message)).finish());
}

function decoder(type: protobuf.Type): (bytes: Buffer) => protobuf.Message {
  return (bytes) => type.decode(bytes);
}

function toSuccess(type: protobuf.Type, value: protobuf.Message | undefined): CallResult {
  const message = type.toObject(value ?? type.create(), { longs: String, bytes: String, enums: String });
  return { line: `OK ${JSON.stringify(maskFields(message))}`, message };
}

function toFailure({ code, details }: ServiceError): CallResult {
  return { line: `${code} ${details}`, message: undefined };
}

function toMetadata(values: Readonly<Record<string, string>>): Metadata {
  const metadata = new Metadata();
  for (const [key, value] of Object.entries(values)) metadata.set(key, value);
  return metadata;
}

const within = (ms: number): CallOptions => ({ deadline: Date.now() + ms });

/** Server-specific fields: IDs, addresses, sizes and times. */
const MASKED = new Set([
  "clusterId",
  "memberId",
  "memberID",
  "raftTerm",
  "token",
  "dbSize",
  "dbSizeInUse",
  "leader",
  "raftIndex",
  "raftAppliedIndex",
  "ID",
  "targetID",
  "peerURLs",
  "clientURLs",
  "name",
]);

/**
 * Masks the server-specific fields. Members are listed by their IDs, which also differ, so learners are moved to the
 * end.
 */
export function maskFields(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(maskFields).toSorted(learnersLast);
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).map(([key, each]) => [
      key,
      MASKED.has(key) ? "…" : maskFields(normalizeField(key, each)),
    ]),
  );
}

/** Normalises the remaining time of a 100 s lease, the patch release in a version, and the spaces in an alarm. */
function normalizeField(key: string, value: unknown): unknown {
  if (key === "errors" && Array.isArray(value))
    return value.map((text) => String(text).split(/ +/).join(" ").trim());
  if (key === "version" && typeof value === "string") return value.replace(/^3\.5\.\d\d$/, "3.5.…");
  return key === "TTL" && Number(value) > 10 && Number(value) <= 100 ? "up to 100" : value;
}

function learnersLast(a: unknown, b: unknown): number {
  const isLearner = (each: unknown): number =>
    Number(typeof each === "object" && each !== null && "isLearner" in each);
  return isLearner(a) - isLearner(b);
}
