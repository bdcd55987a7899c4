/**
 * Sends the same requests to a real etcd 3.4 and to quorate's custom tokens, and compares status, content type, index
 * header and JSON. A step with a deliberate difference gives quorate's response and the reason. A
 * difference that no longer exists must be removed.
 */
import { isDeepStrictEqual } from "node:util";
import { expect, test } from "vitest";
import { type EtcdBinaries, etcd34 } from "#test/support/lab/binaries.ts";
import { startSingleMember } from "#test/support/lab/etcd.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { selectByStore } from "#test/support/test-store.ts";

/** Indexes are relative to the token's creation, which is 1. Tokens are replaced by `t`. */
interface Reply {
  readonly status: number;
  readonly type: string | null;
  readonly index: number | undefined;
  readonly body: unknown;
}

interface Node {
  readonly createdIndex: number;
}

interface Step {
  readonly title: string;
  readonly method?: string;
  /** The path below the token. `$N` stands for the relative index N. */
  readonly path: string;
  readonly value?: string;
  readonly decided?: { readonly why: string; readonly answer: Partial<Reply> };
}

// The IDs are not in registration order, so that sorting has a visible effect.
const [FIRST, SECOND, THIRD] = ["b1", "a2", "c3"] as const;
/** The query that a member sends. */
const READ = "?quorum=false&recursive=false&sorted=false";
const error = (errorCode: number, message: string, index: number): unknown => ({ errorCode, message, index });
const invalid = (index: number): unknown => error(209, "Invalid field", index);

/** The lifecycle of a token, in order. Every step causes the same events in both backends. */
const LIFECYCLE: readonly Step[] = [
  { title: "GET of an unknown token", path: READ },
  { title: "GET of an unknown token's size", path: `/_config/size${READ}` },
  { title: "HEAD of an unknown token", method: "HEAD", path: "" },
  { title: "PUT of the size", method: "PUT", path: "/_config/size", value: "4" },
  { title: "GET of an empty token", path: READ },
  { title: "GET of a token with a final slash", path: `/${READ}` },
  { title: "HEAD of a token", method: "HEAD", path: "" },
  { title: "GET of the size", path: `/_config/size${READ}` },
  { title: "HEAD of the size", method: "HEAD", path: "/_config/size" },
  { title: "GET of _config", path: "/_config" },
  { title: "GET of an unknown key in _config", path: "/_config/colour" },
  {
    title: "the first registration",
    method: "PUT",
    path: `/${FIRST}?prevExist=false`,
    value: "m1=http://127.0.0.1:1",
  },
  {
    title: "a repeated registration in an incomplete cluster",
    method: "PUT",
    path: `/${FIRST}?prevExist=false`,
    value: "m1=http://127.0.0.1:1",
    decided: {
      why: "the response was lost or the machine rebooted, so the success is repeated",
      answer: {
        status: 201,
        index: 2,
        body: {
          action: "create",
          node: {
            key: `/discovery/t/${FIRST}`,
            value: "m1=http://127.0.0.1:1",
            modifiedIndex: 2,
            createdIndex: 2,
          },
        },
      },
    },
  },
  {
    title: "a registration of the same ID with another value",
    method: "PUT",
    path: `/${FIRST}?prevExist=false`,
    value: "m1=http://127.0.0.1:99",
  },
  {
    title: "a second registration",
    method: "PUT",
    path: `/${SECOND}?prevExist=false`,
    value: "m2=http://127.0.0.1:2,m2=http://127.0.0.2:2",
  },
  { title: "GET of two members", path: READ },
  { title: "recursive GET of two members", path: "?recursive=true" },
  { title: "sorted GET of two members", path: "?sorted=true" },
  { title: "GET of one member", path: `/${SECOND}${READ}` },
  { title: "HEAD of one member", method: "HEAD", path: `/${SECOND}` },
  { title: "GET of an unknown member", path: "/9" },
  { title: "a poll for one member", path: `/${FIRST}?recursive=false&wait=true&waitIndex=$2` },
  { title: "a poll for the first registration", path: "?recursive=true&wait=true&waitIndex=$2" },
  { title: "a poll for the second registration", path: "?recursive=true&wait=true&waitIndex=$3" },
  { title: "a poll with a final slash", path: "/?recursive=true&wait=true&waitIndex=$3" },
  {
    title: "a poll from the token's creation",
    path: "?recursive=true&wait=true&waitIndex=$1",
    decided: {
      why: "a client counts every event as a peer, so only members are events",
      answer: {
        status: 200,
        body: {
          action: "create",
          node: {
            key: `/discovery/t/${FIRST}`,
            value: "m1=http://127.0.0.1:1",
            modifiedIndex: 2,
            createdIndex: 2,
          },
        },
      },
    },
  },
  {
    title: "a poll with an invalid index",
    path: "?recursive=true&wait=true&waitIndex=zz",
    decided: {
      why: "all invalid parameters share one error code",
      answer: { status: 400, index: 3, body: invalid(3) },
    },
  },
  ...["wait=maybe", "sorted=maybe"].map((parameter) => ({
    title: parameter,
    path: `?${parameter}`,
    decided: {
      why: "every answer carries the index; etcd's says 0 here",
      answer: { status: 400, index: 3, body: invalid(3) },
    },
  })),
  {
    title: "prevExist=maybe",
    method: "PUT",
    path: `/${THIRD}?prevExist=maybe`,
    value: "m3=http://127.0.0.1:3",
    decided: {
      why: "every answer carries the index; etcd's says 0 here",
      answer: { status: 400, index: 3, body: invalid(3) },
    },
  },
  {
    title: "an update of an unknown member",
    method: "PUT",
    path: `/${THIRD}?prevExist=true`,
    value: "m3=http://127.0.0.1:3",
  },
  { title: "DELETE of a member", method: "DELETE", path: `/${FIRST}` },
  { title: "DELETE of a deleted member", method: "DELETE", path: `/${FIRST}` },
  { title: "GET after a member's deletion", path: READ },
  {
    title: "a deleted member's new registration",
    method: "PUT",
    path: `/${FIRST}?prevExist=false`,
    value: "m1=http://127.0.0.1:1",
  },
  { title: "GET after the new registration", path: READ },
  {
    title: "an unsupported method",
    method: "PROPFIND",
    path: "",
    decided: {
      why: "JSON on every error",
      answer: { status: 405, type: "application/json", index: 5, body: error(0, "Method Not Allowed", 5) },
    },
  },
  { title: "recursive DELETE of the token", method: "DELETE", path: "?recursive=true" },
  {
    title: "GET of a deleted token",
    path: READ,
  },
];

/** The index of an unknown token, after one event of another token. */
const OTHER_INDEX = selectByStore({ sqlite: 1, etcd: 0 });

/** Requests that etcd accepts and quorate rejects. Each runs on a new token of size 4. */
const REJECTED: readonly Step[] = [
  {
    title: "PUT of the same size",
    method: "PUT",
    path: "/_config/size",
    value: "4",
    decided: {
      why: "nothing changed: no event",
      answer: {
        status: 200,
        index: 1,
        body: {
          action: "set",
          node: { key: "/discovery/t/_config/size", value: "4", modifiedIndex: 1, createdIndex: 1 },
        },
      },
    },
  },
  {
    title: "a malformed member value",
    method: "PUT",
    path: `/${FIRST}?prevExist=false`,
    value: "no member at all",
    decided: {
      why: "one bad value stops the whole cluster",
      answer: { status: 400, index: 1, body: invalid(1) },
    },
  },
  {
    title: "a registration without a value",
    method: "PUT",
    path: `/${FIRST}?prevExist=false`,
    decided: {
      why: "one bad value stops the whole cluster",
      answer: { status: 400, index: 1, body: invalid(1) },
    },
  },
  {
    title: "a key that is not a member ID",
    method: "PUT",
    path: "/machine-1?prevExist=false",
    value: "m1=http://127.0.0.1:1",
    decided: {
      why: "members build their initial cluster from all keys",
      answer: { status: 400, index: 1, body: invalid(1) },
    },
  },
  {
    title: "PUT of another size",
    method: "PUT",
    path: "/_config/size",
    value: "5",
    decided: {
      why: "members have read the size already",
      answer: { status: 403, index: 1, body: error(107, "Root is read only", 1) },
    },
  },
  {
    title: "a size of 0, which crashes etcd",
    method: "PUT",
    path: "-other/_config/size",
    value: "0",
    decided: {
      why: "sizes are 1 and more",
      answer: { status: 400, index: OTHER_INDEX, body: invalid(OTHER_INDEX) },
    },
  },
  {
    title: "POST, which lets the server choose the key",
    method: "POST",
    path: "",
    value: "m1=http://127.0.0.1:1",
    decided: {
      why: "members choose their keys",
      answer: { status: 405, type: "application/json", index: 1, body: error(0, "Method Not Allowed", 1) },
    },
  },
];

/** A client of one backend, etcd or quorate. */
class Backend {
  readonly #url: string;
  #token = "";
  /** The last event before the token was made. */
  #base = 0;

  constructor(url: string) {
    this.#url = `${url}/v2/keys/discovery`;
  }

  /** Switches to a token that does not exist yet. */
  async begin(token: string): Promise<void> {
    this.#token = token;
    const answer = await fetch(`${this.#url}/${token}`);
    await answer.body?.cancel();
    this.#base = Number(answer.headers.get("x-etcd-index"));
  }

  /** Resolves when the response headers have arrived. */
  async send({ method = "GET", path, value }: Step): Promise<Response> {
    const numbered = path.replace(/\$(\d+)/, (_all, index: string) => String(Number(index) + this.#base));
    const body = value === undefined ? {} : { body: new URLSearchParams({ value }) };
    return fetch(`${this.#url}/${this.#token}${numbered}`, { method, ...body });
  }

  async read(response: Response, sorted = false): Promise<Reply> {
    const header = response.headers.get("x-etcd-index");
    const type = response.headers.get("content-type");
    const text = await response.text();
    return {
      status: response.status,
      type,
      index: header === null ? undefined : Number(header) - this.#base,
      body: type === "application/json" && text !== "" ? this.#normalize(text, sorted) : text,
    };
  }

  async request(step: Step): Promise<Reply> {
    return this.read(await this.send(step), step.path.includes("sorted=true"));
  }

  /**
   * Makes indexes relative and replaces tokens by `t`. Each side words its `cause` differently, so only its presence
   * matters. etcd returns a list in arbitrary order unless sorting was requested.
   */
  #normalize(json: string, sorted: boolean): unknown {
    return JSON.parse(json, (name, value: unknown) => {
      if (name === "nodes" && !sorted)
        return (value as Node[]).toSorted((a, b) => a.createdIndex - b.createdIndex);
      if (name === "cause") return value === "" ? "" : undefined;
      if (typeof value === "string") return value.replace(`/discovery/${this.#token}`, "/discovery/t");
      return typeof value === "number" && /index$/i.test(name) ? value - this.#base : value;
    });
  }
}

/** Starts both backends with separate registries. */
async function startBackends(
  lab: Lab,
  binaries: EtcdBinaries,
): Promise<readonly [etcd: Backend, ours: Backend]> {
  const [keeper, service] = await Promise.all([
    startSingleMember(lab, binaries, "keeper"),
    Quorate.start(lab, { flags: ["--follow=off"] }),
  ]);
  return [new Backend(keeper.clientUrl), new Backend(service.url)];
}

interface Transcript {
  readonly ours: unknown[];
  readonly expected: unknown[];
}

/** Pairs quorate's responses with the expected ones: etcd's, with the deliberate differences applied. */
async function recordTranscript(
  sides: readonly [Backend, Backend],
  steps: readonly Step[],
): Promise<Transcript> {
  const [etcd, quorate] = sides;
  const ours: unknown[] = [];
  const expected: unknown[] = [];
  for (const step of steps) {
    const [theirs, answer] = await Promise.all([etcd.request(step), quorate.request(step)]);
    const { title, decided } = step;
    ours.push({ title, differs: !isDeepStrictEqual(theirs, answer), ...answer });
    expected.push({ title, differs: decided !== undefined, ...theirs, ...decided?.answer });
  }
  return { ours, expected };
}

const SIZE: Step = { title: "PUT of the size", method: "PUT", path: "/_config/size", value: "4" };

test("a custom token behaves as in etcd from creation to deletion, except for the listed differences", async (context) => {
  const sides = await startBackends(...openLab(context, etcd34));
  for (const side of sides) await side.begin("life");
  const { ours, expected } = await recordTranscript(sides, LIFECYCLE);
  expect(ours).toEqual(expected);
});

test("quorate deliberately differs from etcd on invalid registrations and size changes", async (context) => {
  const sides = await startBackends(...openLab(context, etcd34));
  for (const [at, step] of REJECTED.entries()) {
    for (const side of sides) await side.begin(`refused-${at}`);
    const { ours, expected } = await recordTranscript(sides, [SIZE, step]);
    expect(ours).toEqual(expected);
  }
});

test("a long poll sends its headers at once and its body with the event, as in etcd", async (context) => {
  const sides = await startBackends(...openLab(context, etcd34));
  const events = await Promise.all(
    sides.map(async (side) => {
      await side.begin("poll");
      await side.request(SIZE);
      // Resolves with the headers, when nothing has happened yet.
      const poll = await side.send({ title: "a poll", path: "?recursive=true&wait=true&waitIndex=$2" });
      const value = "m1=http://127.0.0.1:1";
      await side.request({ title: "", method: "PUT", path: `/${FIRST}?prevExist=false`, value });
      return side.read(poll);
    }),
  );
  expect(events[1]).toEqual(events[0]);
  expect(events[0]).toMatchObject({ status: 200, index: 1, body: { action: "create" } });
});
