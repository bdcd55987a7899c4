/** Drives the service as users run it: `quorate serve`, over HTTP, on a port that the service chooses. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { Agent, request } from "node:http";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { getStoreFlags } from "#test/support/test-store.ts";
import {
  ServiceDiedError,
  type ServiceUnderTest,
  type StartService,
  type TokenListing,
} from "./service-under-test.ts";

const QUORATE = join(import.meta.dirname, "../../../bin/quorate");

interface HttpResponse {
  readonly status: number;
  readonly index: number;
  readonly body: string;
}

interface Node {
  readonly key: string;
  readonly value?: string;
  readonly createdIndex: number;
  readonly nodes?: readonly Node[];
}

export const startOverHttp: StartService = (folder) => {
  const flags = [
    "--listen-http=http://127.0.0.1:0",
    "--listen-dns=",
    "--rate-limit=0",
    ...getStoreFlags(folder),
  ];
  const child = spawn(QUORATE, ["serve", ...flags], { stdio: ["ignore", "ignore", "pipe"] });
  const exited = once(child, "exit");
  const said: string[] = [];
  const ready = new Promise<string>((resolve, reject) => {
    createInterface(child.stderr).on("line", (line) => {
      said.push(line);
      const address = /"listen-http":\["([^"]+)"/.exec(line)?.[1];
      if (address !== undefined) resolve(address);
    });
    child.on("close", (code) => {
      reject(
        code === null
          ? new ServiceDiedError("killed")
          : new Error(`quorate ended by itself:\n${said.join("\n")}`),
      );
    });
  });
  const kill = async (): Promise<void> => {
    if (child.exitCode !== null) throw new Error(`the service ended by itself with code ${child.exitCode}`);
    child.kill("SIGKILL");
    await exited;
  };
  return { ready: ready.then((address) => connectOverHttp(address, kill)), kill };
};

function connectOverHttp(address: string, kill: () => Promise<void>): ServiceUnderTest {
  const agent = new Agent({ keepAlive: true });
  const send = (method: string, path: string, form?: string): Promise<HttpResponse> =>
    new Promise((resolve, reject) => {
      const onError = (error: Error): void => reject(new ServiceDiedError(error.message));
      const headers = form === undefined ? {} : { "Content-Type": "application/x-www-form-urlencoded" };
      const outgoing = request(`${address}${path}`, { method, agent, headers }, (incoming) => {
        let body = "";
        incoming.setEncoding("utf8");
        incoming.on("data", (chunk: string) => {
          body += chunk;
        });
        incoming.on("end", () => {
          const index = Number(incoming.headers["x-etcd-index"] ?? 0);
          if (incoming.complete) resolve({ status: incoming.statusCode ?? 0, index, body });
        });
        incoming.on("error", onError);
        incoming.on("close", () => onError(new Error("cut off")));
      });
      outgoing.on("error", onError);
      outgoing.end(form);
    });
  const parseNode = (body: string): Node => (JSON.parse(body) as { node: Node }).node;
  const getMemberId = (key: string): string => key.split("/").at(-1) ?? "";
  return {
    async create(size) {
      const { status, body } = await send("GET", `/new?size=${size}`);
      if (status !== 200) throw new Error(`/new: ${status} ${body}`);
      return getMemberId(body);
    },
    async register(token, id, value) {
      const { status, body } = await send(
        "PUT",
        `/${token}/${id}?prevExist=false`,
        `value=${encodeURIComponent(value)}`,
      );
      if (status === 201 || status === 200) return parseNode(body).createdIndex;
      if (status === 412) return undefined;
      throw new Error(`registration: ${status} ${body}`);
    },
    async list(token): Promise<TokenListing | undefined> {
      const size = await send("GET", `/${token}/_config/size`);
      const { status, index, body } = await send("GET", `/${token}`);
      if (status === 404) return undefined;
      const members = (parseNode(body).nodes ?? []).map(({ key, createdIndex }) => ({
        id: getMemberId(key),
        createdIndex,
      }));
      return { size: Number(parseNode(size.body).value), index, members };
    },
    async wait(token, waitIndex) {
      const { body } = await send("GET", `/${token}?recursive=true&wait=true&waitIndex=${waitIndex}`);
      if (body === "") return undefined;
      const { key, createdIndex } = parseNode(body);
      return { id: getMemberId(key), createdIndex };
    },
    async kill() {
      await kill();
      agent.destroy();
    },
  };
}
