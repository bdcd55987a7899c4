/** A client of the discovery protocol that costs less CPU than `fetch`. */
import { Agent, request } from "node:http";
import { EnvironmentError } from "#lib/errors.ts";
import { computeMemberId, MEMBERS } from "./zone.ts";

export interface V2Response {
  readonly status: number;
  readonly index: number;
  readonly text: string;
}

/** Each client has its own connection, so that a long poll never holds up another client's write. */
export class KeepAliveClient {
  readonly #agent = new Agent({ keepAlive: true, maxSockets: 1 });

  send(method: string, url: string, body?: string): Promise<V2Response> {
    return new Promise((resolve, reject) => {
      const headers = body === undefined ? {} : { "content-type": "application/x-www-form-urlencoded" };
      const outgoing = request(url, { method, headers, agent: this.#agent }, (response) => {
        let text = "";
        response.setEncoding("utf8").on("data", (chunk: string) => (text += chunk));
        response.on("error", reject);
        response.on("end", () => {
          const status = response.statusCode ?? 0;
          if (status >= 400)
            reject(new EnvironmentError("benchmark_failed", `${method} ${url}: ${status} ${text}`));
          else resolve({ status, index: Number(response.headers["x-etcd-index"] ?? 0), text });
        });
      });
      outgoing.on("error", reject);
      outgoing.end(body);
    });
  }

  /** Returns the discovery URL of a new token. */
  async createToken(serviceUrl: string): Promise<string> {
    return (await this.send("GET", `${serviceUrl}/new?size=${MEMBERS}`)).text;
  }

  /**
   * Registers a member.
   * @param serviceUrl The front end to send the request to, if it differs from the discovery URL's.
   */
  register(discoveryUrl: string, member: number, serviceUrl = discoveryUrl): Promise<V2Response> {
    return this.registerAt(discoveryUrl, member, `http://10.0.0.${10 + member}:2380`, serviceUrl);
  }

  registerAt(
    discoveryUrl: string,
    member: number,
    peerUrl: string,
    serviceUrl = discoveryUrl,
  ): Promise<V2Response> {
    const body = new URLSearchParams({ value: `infra${member}=${peerUrl}` }).toString();
    const url = `${toFrontEndUrl(serviceUrl, discoveryUrl)}/${computeMemberId(peerUrl, discoveryUrl)}?prevExist=false`;
    return this.send("PUT", url, body);
  }

  close(): void {
    this.#agent.destroy();
  }

  [Symbol.dispose](): void {
    this.close();
  }
}

/** Returns a token's URL at another front end. */
export function toFrontEndUrl(serviceUrl: string, discoveryUrl: string): string {
  return new URL(new URL(discoveryUrl).pathname, serviceUrl).href;
}

/** Does `count` jobs over 100 connections, and returns their results in order. */
export async function runInParallel<T>(
  count: number,
  job: (client: KeepAliveClient, at: number) => Promise<T>,
): Promise<T[]> {
  const results: T[] = [];
  let next = 0;
  const work = async (): Promise<void> => {
    using client = new KeepAliveClient();
    for (let at = next++; at < count; at = next++) results[at] = await job(client, at);
  };
  await Promise.all(Array.from({ length: 100 }, work));
  return results;
}
