/** Runs transcripts against a real etcd. `transcript.ts` describes their format. */
import { once } from "node:events";
import { type ClientRequest, get, request as httpRequest, type IncomingMessage } from "node:http";
import { createInterface } from "node:readline";
import { setTimeout as pause } from "node:timers/promises";
import type { Directive } from "#test/unit/raft/support/datadriven.ts";
import { withoutReads, withoutTimes } from "./transcript.ts";

const POLL_MS = 100;

interface LiveWatch {
  readonly request: ClientRequest;
  readonly lines: AsyncIterator<string>;
}

/** One etcd that has just started, and the watches that are open on it. */
export class LiveStore {
  readonly #url: string;
  readonly #watches = new Map<string, LiveWatch>();

  constructor(clientUrl: string) {
    this.#url = clientUrl;
  }

  async run({ command, args, input }: Directive): Promise<string> {
    const [name = "", ...rest] = args.map(({ key }) => key);
    if (command === "requests") {
      const answers: string[] = [];
      for (const line of input.split("\n")) answers.push(await this.#request(line));
      return answers.join("\n");
    }
    if (command === "watch") return this.#watch(name, input);
    if (command === "events") return this.#events(name, Number(rest[0]));
    if (command === "expire") {
      for (const key of rest)
        while ((await this.#request(`GET ${key}`)).startsWith("200")) await pause(POLL_MS);
      return "";
    }
    if (command === "stats") return withoutReads(await readText(await this.#get("/v2/stats/store")));
    throw new Error(`unknown command ${command}`);
  }

  close(): void {
    for (const { request } of this.#watches.values()) request.destroy();
  }

  async #request(line: string): Promise<string> {
    const [method = "", target = "", form = ""] = line.split(" ");
    const request = httpRequest(`${this.#url}/v2/keys${target}`, {
      method,
      headers: { "Content-Type": "application/x-www-form-urlencoded" },
    });
    request.end(form);
    const [response] = (await once(request, "response")) as [IncomingMessage];
    return `${response.statusCode} ${withoutTimes((await readText(response)).trimEnd())}`;
  }

  async #watch(name: string, line: string): Promise<string> {
    const [, target = ""] = line.split(" ");
    const request = get(`${this.#url}/v2/keys${target}`);
    const [response] = (await once(request, "response")) as [IncomingMessage];
    if (response.statusCode !== 200) return `${response.statusCode} ${(await readText(response)).trimEnd()}`;
    const lines = createInterface({ input: response })[Symbol.asyncIterator]();
    // The watch may still be open when the test ends and destroys it.
    response.on("error", () => undefined);
    request.on("error", () => undefined);
    this.#watches.set(name, { request, lines });
    return "";
  }

  async #events(name: string, count: number): Promise<string> {
    const events: string[] = [];
    for (let missing = count; missing > 0; missing -= 1) {
      const next = await this.#watches.get(name)?.lines.next();
      if (next === undefined || next.done === true)
        throw new Error(`watch ${name} ended: ${events.join("\n")}`);
      events.push(withoutTimes(next.value));
    }
    return events.join("\n");
  }

  async #get(path: string): Promise<IncomingMessage> {
    const [response] = (await once(get(`${this.#url}${path}`), "response")) as [IncomingMessage];
    return response;
  }
}

async function readText(response: IncomingMessage): Promise<string> {
  let text = "";
  response.setEncoding("utf8");
  for await (const chunk of response) text += String(chunk);
  return text;
}
