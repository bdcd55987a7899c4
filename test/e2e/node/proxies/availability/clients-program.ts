/**
 * Writes unique keys through proxies, with one client for each API and kind of connection, and logs every acknowledgement.
 * A client sends each key once, and logs in again after a failure. With TLS, its arguments are the files of the
 * authority, its certificate and its key.
 */
import { readFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import { createSecureContext } from "node:tls";
import { Client, credentials, Metadata } from "@grpc/grpc-js";
import { decodeMessage, encodeMessage } from "#etcd-api/proto/codec.ts";
import {
  AuthenticateRequestSchema,
  AuthenticateResponseSchema,
  PutRequestSchema,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { serveCalls } from "#test/support/lab/rig/helper.ts";
import { FORM, sendRequest } from "#test/support/lab/rig/http.ts";
import { pause } from "#test/support/lab/rig/time.ts";

export type Api = "v2" | "gateway" | "grpc";
export type Connection = "kept" | "new";

export interface Acknowledgement {
  /** Such as `srv/grpc/kept/17`. It begins with the client's name. */
  readonly key: string;
  readonly client: string;
  readonly sentAtMs: number;
  readonly atMs: number;
}

const TIMEOUT_MS = 3000;
/** A new connection costs up to three TLS handshakes. */
const PAUSE_MS = { kept: 300, new: 1000 };
const ROOT = { name: "root", password: "root" };
const GRPC_OPTIONS = {
  "grpc.enable_retries": 0,
  "grpc.use_local_subchannel_pool": 1,
  "grpc.initial_reconnect_backoff_ms": 200,
  "grpc.max_reconnect_backoff_ms": 500,
  "grpc.ssl_target_name_override": "proxy.a.test",
};

const [ca, cert, key] = process.argv.slice(2).map((file) => readFileSync(file));
const secureContext = createSecureContext({ ca, cert, key });
const channel = ca ? credentials.createFromSecureContext(secureContext) : credentials.createInsecure();
const acknowledgements: Acknowledgement[] = [];

interface Session {
  logIn(): Promise<string>;
  put(name: string, token: string): Promise<unknown>;
  close(): void;
}

function openHttp(url: string, api: Api): Session {
  const agent = new (ca ? https : http).Agent({ keepAlive: true, secureContext });
  const post = async (path: string, headers: Record<string, string>, text: string): Promise<string> => {
    const options = { method: "POST", agent, headers, signal: AbortSignal.timeout(TIMEOUT_MS) };
    const { status, body } = await sendRequest(url + path, options, text);
    if (status >= 300) throw new Error(`${status} ${body}`);
    return body;
  };
  const close = (): void => agent.destroy();
  // The v2 API has no versions, but each POST creates another key. Its users would cost 60 ms of bcrypt per request.
  if (api === "v2")
    return {
      logIn: () => Promise.resolve(""),
      put: (name) => post("/v2/keys/w", FORM, `value=${name}`),
      close,
    };
  return {
    logIn: async () =>
      (JSON.parse(await post("/v3/auth/authenticate", {}, JSON.stringify(ROOT))) as { token: string }).token,
    put: (name, authorization) => post("/v3/kv/put", { authorization }, JSON.stringify({ key: btoa(name) })),
    close,
  };
}

function openGrpc(url: string): Session {
  const client = new Client(`ipv4:${new URL(url).host}`, channel, GRPC_OPTIONS);
  const call = (method: string, message: Uint8Array, token?: string): Promise<Buffer> =>
    new Promise((resolve, reject) => {
      const metadata = new Metadata();
      if (token !== undefined) metadata.set("token", token);
      client.makeUnaryRequest(
        `/etcdserverpb.${method}`,
        (bytes) => Buffer.from(bytes),
        (bytes) => bytes,
        message,
        metadata,
        { deadline: Date.now() + TIMEOUT_MS },
        (error, bytes) => (bytes === undefined ? reject(error) : resolve(bytes)),
      );
    });
  const login = encodeMessage(AuthenticateRequestSchema, ROOT);
  return {
    logIn: async () =>
      decodeMessage(AuthenticateResponseSchema, await call("Auth/Authenticate", login)).token,
    put: (name, token) => call("KV/Put", encodeMessage(PutRequestSchema, { key: Buffer.from(name) }), token),
    close: () => client.close(),
  };
}

async function keepWriting(client: string, url: string, api: Api, connection: Connection): Promise<never> {
  let session: Session | undefined;
  let token: string | undefined;
  let lastFailure = "";
  for (let count = 1; ; count++) {
    const name = `${client}/${count}`;
    session ??= api === "grpc" ? openGrpc(url) : openHttp(url, api);
    try {
      token ??= await session.logIn();
      const sentAtMs = Date.now();
      await session.put(name, token);
      acknowledgements.push({ key: name, client, sentAtMs, atMs: Date.now() });
      lastFailure = "";
    } catch (error) {
      token = undefined;
      if (String(error) !== lastFailure) console.info(new Date().toISOString(), name, String(error).trim());
      lastFailure = String(error);
    }
    if (connection === "new") {
      session.close();
      session = undefined;
    }
    await pause(PAUSE_MS[connection]);
  }
}

const functions = {
  startClient: (...args: Parameters<typeof keepWriting>) => void keepWriting(...args),
  listAcknowledgements: (sinceMs: number) => acknowledgements.filter(({ atMs }) => atMs >= sinceMs),
  /** Sends a GET or a POST for the test, which runs outside this network. A failure has status 0. */
  request: (url: string, body?: object, authorization = "") => {
    const options = { secureContext, agent: false, signal: AbortSignal.timeout(10_000) };
    const post = body && { method: "POST", headers: authorization === "" ? {} : { authorization } };
    const response = sendRequest(url, { ...options, ...post }, JSON.stringify(body));
    return response.catch((error: unknown) => ({ status: 0, body: String(error) }));
  },
};

export type Clients = typeof functions;

serveCalls(functions);
