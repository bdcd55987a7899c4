/** Measures the latency of a registration and of the long poll that it wakes, serially over keep-alive connections. */
import { KeepAliveClient, toFrontEndUrl, type V2Response } from "./keep-alive-client.ts";
import { computeMedian } from "./rounds.ts";
import { MEMBERS } from "./zone.ts";

/** Milliseconds from the start of a PUT to its response, and to the response of the long poll. */
export interface Times {
  readonly put: number;
  readonly woken: number;
}

/**
 * Fills new clusters one after another, and returns the median times.
 * @param create Returns the discovery URL of an empty token.
 * @param waitAt The front end that gets the polls, if it is not the one in the discovery URL.
 */
export async function timeRegistrations(
  clusters: number,
  create: () => Promise<string>,
  waitAt?: string,
): Promise<Times> {
  const writer = new KeepAliveClient();
  const waiter = new KeepAliveClient();
  const times: Times[] = [];
  for (let cluster = 0; cluster < clusters; cluster++)
    times.push(...(await timeOneCluster(create, writer, waiter, waitAt)));
  writer.close();
  waiter.close();
  return {
    put: computeMedian(times.map(({ put }) => put)),
    woken: computeMedian(times.map(({ woken }) => woken)),
  };
}

/** Returns a function that creates a token at a service. */
export function makeTokenCreator(url: string): () => Promise<string> {
  return async () => (await fetch(`${url}/new?size=${MEMBERS}`)).text();
}

/** Registers the members of one new cluster while a poll waits for each. */
async function timeOneCluster(
  create: () => Promise<string>,
  writer: KeepAliveClient,
  waiter: KeepAliveClient,
  waitAt: string | undefined,
): Promise<Times[]> {
  const discoveryUrl = await create();
  const pollUrl = toFrontEndUrl(waitAt ?? discoveryUrl, discoveryUrl);
  let { index } = await writer.send("GET", discoveryUrl);
  const times: Times[] = [];
  for (let member = 0; member < MEMBERS; member++) {
    const woken = waiter.send("GET", `${pollUrl}?recursive=true&wait=true&waitIndex=${index + 1}`);
    // A response to a later request on another connection shows that the server has read the poll.
    await writer.send("GET", pollUrl);
    const start = performance.now();
    const stop = async (answer: Promise<V2Response>): Promise<[V2Response, number]> => [
      await answer,
      performance.now() - start,
    ];
    const [[, put], [event, wake]] = await Promise.all([
      stop(writer.register(discoveryUrl, member)),
      stop(woken),
    ]);
    const { node } = JSON.parse(event.text) as { node: { modifiedIndex: number } };
    index = node.modifiedIndex;
    times.push({ put, woken: wake });
  }
  return times;
}
