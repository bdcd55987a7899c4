/** Serves a `HostileService` over HTTP in front of a real service, and adds the lies that only HTTP allows. */
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { type AddressInfo, createServer as createListener, type Server } from "node:net";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import type { Envelope, SignedMessage } from "#discovery-api/signed/messages.ts";
import { CHALLENGE_HEADER } from "#discovery-api/signed/messages.ts";
import { Random } from "#test/sim/random.ts";
import { SEED } from "../seed.ts";
import { HostileService, type Lie, read, type ServiceResponse } from "./hostile-service.ts";

type HttpLie = "redirect" | "endlessBody" | "slowBody" | "cutOff";

export class HostileServer {
  /** Chooses the lie for each request. Undefined passes on the real service's response. */
  lie: (posted: SignedMessage | undefined) => Lie | HttpLie | undefined = () => undefined;
  /** The URL, headers and body of every request. */
  readonly requests: string[] = [];
  /** The number of connections to the trap, an address that only this service names. */
  trapped = 0;
  readonly #http = createServer((request, response) => {
    this.#respond(request, response).catch(() => response.destroy());
  });
  readonly #trap = createListener((socket) => {
    this.trapped++;
    socket.destroy();
  });
  readonly #random = new Random(SEED);
  readonly #upstream: string;
  #service: HostileService | undefined;

  private constructor(upstream: string) {
    this.#upstream = upstream;
  }

  /** @param upstream The base URL of the real service. */
  static async start(upstream: string): Promise<HostileServer> {
    const server = new HostileServer(upstream);
    await Promise.all([server.#http, server.#trap].map((it) => once(it.listen(0, "127.0.0.1"), "listening")));
    return server;
  }

  get url(): string {
    return getServerUrl(this.#http);
  }

  close(): void {
    this.#trap.close();
    this.#http.close().closeAllConnections();
  }

  async #respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { url = "", method, rawHeaders } = request;
    const posted = method === "POST" ? await text(request) : undefined;
    this.requests.push([url, ...rawHeaders, posted].join("\n"));
    const trap = getServerUrl(this.#trap);
    const lie = this.lie(posted === undefined ? undefined : read(JSON.parse(posted) as Envelope));
    if (lie === "redirect") {
      response.writeHead(this.#random.pick([301, 302, 303, 307, 308]), { location: trap + url }).end();
    } else if (lie === "endlessBody") Readable.from(generateSpaces()).pipe(response);
    else if (lie === "slowBody") response.write("{");
    else if (lie === "cutOff") response.write('{"registrations":[]}', () => response.destroy());
    else {
      this.#service ??= new HostileService(this.#random, trap);
      // The path tells the machines apart, because all of them have the same address.
      const { status, headers, body } = await this.#service.respond(lie, url, posted, (sent) =>
        this.#forward(url.slice(url.lastIndexOf("/")), sent),
      );
      response.writeHead(status, headers).end(body);
    }
  }

  async #forward(path: string, body: string | undefined): Promise<ServiceResponse> {
    const headers = { "content-type": "application/json" };
    const response = await fetch(
      this.#upstream + path,
      body === undefined ? {} : { method: "POST", headers, body },
    );
    const challenge = { [CHALLENGE_HEADER]: response.headers.get(CHALLENGE_HEADER) ?? "" };
    return { status: response.status, headers: { ...headers, ...challenge }, body: await response.text() };
  }
}

const getServerUrl = (server: Server): string => `http://127.0.0.1:${(server.address() as AddressInfo).port}`;

function* generateSpaces(): Generator<string> {
  for (;;) yield " ".repeat(65_536);
}
