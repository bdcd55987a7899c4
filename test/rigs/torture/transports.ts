/** The two ways to drive the service. Its registry is in the lab's folder, so it outlives each start. */
import { Agent } from "node:http";
import { join } from "node:path";
import { QUORATE } from "#test/support/lab/binaries.ts";
import type { Lab } from "#test/support/lab/lab.ts";
import type { Program } from "#test/support/lab/program.ts";
import { Helper, ProgramEndedError } from "#test/support/lab/rig/helper.ts";
import { FORM, type HttpResponse, sendRequest } from "#test/support/lab/rig/http.ts";
import { getStoreFlags } from "#test/support/test-store.ts";
import type { DirectService } from "./direct-child.ts";
import type { ServiceUnderTest, TokenListing } from "./service-under-test.ts";

/** Starts the service. `connect` waits until it is ready. */
export type StartService = (lab: Lab) => {
  readonly program: Program;
  readonly connect: () => Promise<ServiceUnderTest>;
};

interface Node {
  readonly key: string;
  readonly value?: string;
  readonly createdIndex: number;
  readonly nodes?: readonly Node[];
}

/** Calls the service's functions without HTTP. */
export const startDirect: StartService = (lab) => {
  const helper = new Helper<DirectService>(lab, "service", [
    join(import.meta.dirname, "direct-child.ts"),
    lab.dir,
  ]);
  const service: ServiceUnderTest = {
    create: (...args) => helper.call("create", ...args),
    register: (...args) => helper.call("register", ...args),
    list: (...args) => helper.call("list", ...args),
    wait: (...args) => helper.call("wait", ...args),
  };
  return { program: helper.program, connect: () => helper.call("ping").then(() => service) };
};

/** Runs `quorate serve` as users do, on a port that the service chooses. */
export const startOverHttp: StartService = (lab) => {
  const flags = ["--listen-http=http://127.0.0.1:0", "--listen-dns=", "--rate-limit=0"];
  const program = lab.start("service", QUORATE, ["serve", ...flags, ...getStoreFlags(lab.dir)]);
  const connect = async (): Promise<ServiceUnderTest> => {
    const [, url = ""] = await program.waitForOutput(/"listen-http":\["([^"]+)"/);
    return connectOverHttp(url);
  };
  return { program, connect };
};

function connectOverHttp(url: string): ServiceUnderTest {
  const agent = new Agent({ keepAlive: true });
  const send = (method: string, path: string, form?: string): Promise<HttpResponse> =>
    sendRequest(url + path, { method, agent, headers: form === undefined ? {} : FORM }, form).catch(
      (cause: unknown) => {
        throw new ProgramEndedError(`${method} ${path} got no response`, { cause });
      },
    );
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
      const { status, headers, body } = await send("GET", `/${token}`);
      if (status === 404) return undefined;
      const members = (parseNode(body).nodes ?? []).map(({ key, createdIndex }) => ({
        id: getMemberId(key),
        createdIndex,
      }));
      return {
        size: Number(parseNode(size.body).value),
        index: Number(headers["x-etcd-index"] ?? 0),
        members,
      };
    },
    async wait(token, waitIndex) {
      const { body } = await send("GET", `/${token}?recursive=true&wait=true&waitIndex=${waitIndex}`);
      if (body === "") return undefined;
      const { key, createdIndex } = parseNode(body);
      return { id: getMemberId(key), createdIndex };
    },
  };
}
