/**
 * Replays etcd 3.4.23's v2 transcripts on our store. They use the format of `test/unit/raft/support/datadriven.ts`:
 *
 * - `requests`: one `METHOD /key?query [form]` a line; each gives a line with status and body.
 * - `watch NAME`: the same for a `wait=true`, which is left open. No output, or the rejection.
 * - `events NAME COUNT`: COUNT events of that watch, one a line.
 * - `expire SECONDS /key …`: waits until these keys are gone, the last of which expires after SECONDS.
 * - `stats`: the store's statistics, without the read counters, because etcd's own permission checks count as reads.
 */

import { encodeMemberContext, renderAttributes } from "#etcd-api/peers/member-json.ts";
import { EMPTY_REQUEST, type Request, type RequestMethod } from "#etcd-api/proto/request.ts";
import { RaftCluster } from "#etcd-core/cluster/raft-cluster.ts";
import { attributesKey, VERSION_KEY } from "#etcd-core/cluster/store-keys.ts";
import { applyRequest } from "#etcd-core/state/v2store/apply.ts";
import { isCreated } from "#etcd-core/state/v2store/event.ts";
import { renderError, renderEvent } from "#etcd-core/state/v2store/render.ts";
import { TreeStore } from "#etcd-core/state/v2store/tree-store.ts";
import { V2_ERRORS, V2Error } from "#etcd-core/state/v2store/v2-error.ts";
import { confChangeV1 } from "#raft/conf.ts";
import type { Environment, Execute } from "#test/unit/raft/support/datadriven.ts";

const SECOND = 1_000_000_000n;
/** Any time will do: expirations are not compared. */
const START = 1_800_000_000n * SECOND;

export const transcripts: Environment = {
  name: "transcripts",
  commands: ["requests", "watch", "events", "expire", "stats"],
  start,
};

/** Masks the times, which differ between runs. */
export function withoutTimes(body: string): string {
  return body.replaceAll(/"expiration":"[^"]*"/g, '"expiration":"T"');
}

/** Removes the read counters from the statistics. */
export function withoutReads(stats: string): string {
  return stats.replaceAll(/"gets\w+":\d+,/g, "");
}

export function request(fields: Partial<Request>): Request {
  return { ...EMPTY_REQUEST, id: 0n, method: "PUT", path: "/1", ...fields };
}

/** Creates the store as a new single-member cluster has it when it serves its first client, at index 3. */
function createFreshStore(): TreeStore {
  const store = new TreeStore();
  const cluster = new RaftCluster(1n, store);
  const member = {
    id: 7n,
    peerUrls: ["http://a:1"],
    isLearner: false,
    name: "m",
    clientUrls: ["http://a:2"],
  };
  cluster.apply(confChangeV1("addNode", member.id, encodeMemberContext(member)), START);
  cluster.applyRequest(request({ path: attributesKey(member.id), val: renderAttributes(member) }), START);
  cluster.applyRequest(request({ path: VERSION_KEY, val: "3.4.0" }), START);
  return store;
}

/** Parses `METHOD /key?query form` into a request, as the v2 API would. */
function parseLine(line: string, now: bigint): Request {
  const [method = "", target = "", form = ""] = line.split(" ");
  const [path = "", query = ""] = target.split("?");
  const parameters = new URLSearchParams(`${form}&${query}`);
  const flag = (name: string): boolean => parameters.get(name) === "true";
  const optional = (name: string): boolean | undefined => (parameters.has(name) ? flag(name) : undefined);
  const ttl = parameters.get("ttl");
  return request({
    method: method as RequestMethod,
    path: `/1${decodeURIComponent(path)}`,
    val: parameters.get("value") ?? "",
    dir: flag("dir"),
    prevValue: parameters.get("prevValue") ?? "",
    prevIndex: Number(parameters.get("prevIndex") ?? 0),
    prevExist: optional("prevExist"),
    expiration: ttl === null ? 0n : now + BigInt(ttl) * SECOND,
    since: Number(parameters.get("waitIndex") ?? 0),
    recursive: flag("recursive"),
    sorted: flag("sorted"),
    stream: flag("stream"),
    refresh: optional("refresh"),
  });
}

function start(): Execute {
  const store = createFreshStore();
  const watches = new Map<string, string[]>();
  let now = START;

  const respond = (line: string): string => {
    const parsed = parseLine(line, now);
    const { path, recursive, sorted } = parsed;
    const result =
      parsed.method === "GET" ? store.get(path, recursive, sorted, now) : applyRequest(store, parsed, now);
    if (result === undefined) throw new Error(`${line} has no answer`);
    if (result instanceof V2Error) return `${V2_ERRORS[result.name].status} ${renderError(result)}`;
    return `${isCreated(result) ? 201 : 200} ${withoutTimes(renderEvent(result))}`;
  };

  return ({ command, args, input }) => {
    const [name = "", ...rest] = args.map(({ key }) => key);
    if (command === "requests") return input.split("\n").map(respond).join("\n");
    if (command === "watch") {
      const events: string[] = [];
      watches.set(name, events);
      const { path, recursive, stream, since } = parseLine(input, now);
      const onEvent = (event: Parameters<typeof renderEvent>[0]): void => {
        events.push(withoutTimes(renderEvent(event)));
      };
      const watch = store.watch({ path, recursive, stream, since, onEvent, onEnd: () => undefined });
      return watch instanceof V2Error ? `${V2_ERRORS[watch.name].status} ${renderError(watch)}` : "";
    }
    if (command === "events") return (watches.get(name)?.splice(0) ?? []).join("\n");
    if (command === "expire") {
      store.deleteExpired(now);
      for (const until = now + BigInt(name) * SECOND; now < until;) {
        now += SECOND;
        store.deleteExpired(now);
      }
      return rest.filter((key) => !(store.get(`/1${key}`, false, false, now) instanceof V2Error)).join("\n");
    }
    if (command === "stats") return withoutReads(store.renderStats());
    throw new Error(`unknown command ${command}`);
  };
}
