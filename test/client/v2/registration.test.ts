import * as fc from "fast-check";
import { assert, describe, expect, test } from "vitest";
import { ClusterFullError } from "#client/registration/rules.ts";
import {
  type RegistrationRequest,
  type Step,
  type TokenRequest,
  V2Registration,
} from "#client/v2/registration.ts";
import { listingOf, parseTokenResponse, type TokenResponse } from "#client/v2/response.ts";
import { unreachable } from "#lib/assert.ts";
import { formatId, memberId } from "#wire/proto/member-id.ts";

const tokenUrl = "http://d/t";
const request = (name: string): RegistrationRequest => ({
  tokenUrl,
  name,
  peerUrls: [`http://${name}:2380`],
});
const idOf = (name: string): string => formatId(memberId(request(name).peerUrls, tokenUrl));
const unavailable: TokenResponse = { type: "unavailable", reason: "connection refused" };

interface Entry {
  readonly id: string;
  readonly value: string;
  readonly createdIndex: number;
}

/** An in-memory v2 key directory, which responds with the same JSON as etcd. */
class Service {
  index = 10;
  readonly entries: Entry[] = [];
  readonly size: string;

  constructor(size: number | string) {
    this.size = String(size);
  }

  put(name: string, value = `${name}=http://${name}:2380`, id = idOf(name)): Entry {
    const entry = { id, value, createdIndex: ++this.index };
    this.entries.push(entry);
    return entry;
  }

  /** Returns undefined for a long poll that has no event yet. */
  answer(ask: TokenRequest): TokenResponse | undefined {
    switch (ask.type) {
      case "read": {
        const size = this.#answer(200, { action: "get", node: { key: "/t/_config/size", value: this.size } });
        const list = this.#answer(200, {
          action: "get",
          node: { key: "/t", dir: true, nodes: this.entries.map((entry) => this.#node(entry)).toReversed() },
        });
        assert(size.type === "node" && list.type === "node");
        return listingOf(size, list);
      }
      case "register": {
        if (this.entries.some(({ id }) => id === ask.id))
          return this.#answer(412, {
            errorCode: 105,
            message: "Key already exists",
            cause: `/t/${ask.id}`,
            index: this.index,
          });
        const [name = ""] = ask.value.split("=");
        return this.#answer(201, { action: "create", node: this.#node(this.put(name, ask.value, ask.id)) });
      }
      case "watchSelf":
      case "watchPeers": {
        const event = this.entries.find(
          ({ id, createdIndex }) =>
            createdIndex >= ask.waitIndex && (ask.type === "watchPeers" || id === ask.id),
        );
        return event === undefined
          ? undefined
          : this.#answer(200, { action: "create", node: this.#node(event) });
      }
      default:
        return unreachable(ask);
    }
  }

  #node({ id, value, createdIndex }: Entry): object {
    return { key: `/t/${id}`, value, createdIndex, modifiedIndex: createdIndex };
  }

  #answer(status: number, body: object): TokenResponse {
    return parseTokenResponse(status, String(this.index), JSON.stringify(body), 0);
  }
}

/** Sends one member's requests to the service until the member waits for others, pauses, or finishes. */
function drive(
  registration: V2Registration,
  service: Service,
  from: Step = registration.start(),
): { step: Step; asked: string[] } {
  const asked: string[] = [];
  let step = from;
  while (step.type === "request") {
    asked.push(`${step.request.type}${"waitIndex" in step.request ? ` ${step.request.waitIndex}` : ""}`);
    const answer = service.answer(step.request);
    if (answer === undefined) break;
    step = registration.answered(answer, 0);
  }
  return { step, asked };
}

const failure = (step: Step): string => {
  if (step.type !== "failed") throw new Error(`expected a failure, got ${JSON.stringify(step)}`);
  return `${step.error.code}: ${step.error.message}`;
};

describe("a v2 registration sends requests in etcd's order", () => {
  test("the first member registers, sees its own key, and watches from the index after the list", () => {
    const service = new Service(2);
    const registration = new V2Registration(request("a"));
    expect(registration.progress).toBeUndefined();
    const { asked, step } = drive(registration, service);
    expect(asked).toEqual(["read", "register", "watchSelf 11", "read", "watchPeers 12"]);
    expect(registration.progress).toEqual({ size: 2, names: ["a"] });

    service.put("b");
    expect(drive(registration, service, step).step).toEqual({
      type: "complete",
      before: false,
      cluster: {
        text: "a=http://a:2380,b=http://b:2380",
        token: tokenUrl,
        members: new Map([
          ["a", ["http://a:2380"]],
          ["b", ["http://b:2380"]],
        ]),
      },
    });
  });

  test("the last member does not wait", () => {
    const service = new Service(2);
    service.put("b");
    const { asked, step } = drive(new V2Registration(request("a")), service);
    expect(asked).toEqual(["read", "register", "watchSelf 12", "read"]);
    expect(step).toMatchObject({ type: "complete", cluster: { text: "b=http://b:2380,a=http://a:2380" } });
  });
});

describe("a v2 registration detects a full cluster", () => {
  test("before registering", () => {
    const service = new Service(1);
    service.put("b");
    const { asked, step } = drive(new V2Registration(request("a")), service);
    expect(asked).toEqual(["read"]);
    expect(failure(step)).toMatch(
      /^cluster_full: discovery: cluster is full: the token is for 1 member, and b=/,
    );
  });

  test("after losing the race for the last slot", () => {
    const service = new Service(1);
    const registration = new V2Registration(request("a"));
    let step = registration.start();
    if (step.type === "request") step = registration.answered(service.answer(step.request) ?? unavailable, 0);
    service.put("b");
    expect(failure(drive(registration, service, step).step)).toMatch(/^cluster_full/);
  });
});

describe("a member that repeats its v2 registration", () => {
  test("waits for the missing members without registering twice", () => {
    const service = new Service(2);
    service.put("a");
    const { asked } = drive(new V2Registration(request("a")), service);
    expect(asked).toEqual(["read", "watchPeers 12"]);
  });

  test("gets the same complete cluster and learns that it registered before", () => {
    const service = new Service(2);
    service.put("a");
    service.put("b");
    expect(drive(new V2Registration(request("a")), service).step).toMatchObject({
      type: "complete",
      before: true,
    });
  });

  test("fails with duplicate_id if its name has changed", () => {
    const service = new Service(2);
    service.put("a", "other=http://a:2380");
    expect(failure(drive(new V2Registration(request("a")), service).step)).toMatch(
      /^duplicate_id: discovery: found duplicate id: .* other=http:\/\/a:2380 has that ID/,
    );
  });
});

describe("a v2 registration that forbids an earlier registration", () => {
  const strict = (name: string) => new V2Registration({ ...request(name), earlierRegistration: "rejected" });

  test.each([1, 2])("rejects a member that registered before, with %d of 2 registered", (registered) => {
    const service = new Service(2);
    service.put("a");
    if (registered > 1) service.put("b");
    expect(failure(drive(strict("a"), service).step)).toMatch(
      /^duplicate_id: discovery: found duplicate id: .* a=http:\/\/a:2380 registered before/,
    );
  });

  test("accepts its own registration when the response was lost", () => {
    const service = new Service(2);
    service.put("b");
    const registration = strict("a");
    let step = registration.start();
    while (step.type === "request" && step.request.type !== "register")
      step = registration.answered(service.answer(step.request) ?? unavailable, 0);
    if (step.type === "request") service.answer(step.request);
    registration.answered(unavailable, 1);
    expect(drive(registration, service, registration.resumed()).step).toMatchObject({
      type: "complete",
      before: false,
    });
  });
});

describe("a v2 discovery observer", () => {
  const observer = () => new V2Registration({ tokenUrl, name: "", peerUrls: [], role: "observer" });

  test("waits for the members without registering", () => {
    const service = new Service(2);
    service.put("a");
    const registration = observer();
    const { asked, step } = drive(registration, service);
    expect(asked).toEqual(["read", "watchPeers 12"]);
    service.put("b");
    expect(drive(registration, service, step).step).toMatchObject({
      type: "complete",
      before: false,
      cluster: { text: "a=http://a:2380,b=http://b:2380" },
    });
    expect(service.entries).toHaveLength(2);
  });

  test("gets the members of a full cluster at once", () => {
    const service = new Service(1);
    service.put("a");
    service.put("late");
    expect(drive(observer(), service).step).toMatchObject({ cluster: { text: "a=http://a:2380" } });
  });
});

test("a node that finds the cluster full gets the members in registration order", () => {
  const service = new Service(2);
  service.put("b");
  service.put("a");
  const { step } = drive(new V2Registration(request("c")), service);
  expect(step).toMatchObject({ type: "failed", error: { values: ["b=http://b:2380", "a=http://a:2380"] } });
  expect(step.type === "failed" && step.error).toBeInstanceOf(ClusterFullError);
});

describe("after a failed request, a v2 registration", () => {
  test("finds its stored registration in the list and does not take it for an earlier one", () => {
    const service = new Service(1);
    const registration = new V2Registration(request("a"));
    let step = registration.start();
    while (step.type === "request" && step.request.type !== "register")
      step = registration.answered(service.answer(step.request) ?? unavailable, 0);
    if (step.type === "request") service.answer(step.request);
    step = registration.answered(unavailable, 1);
    expect(step).toEqual({ type: "pause", ms: 1000, reason: "connection refused" });
    expect(drive(registration, service, registration.resumed()).step).toMatchObject({
      type: "complete",
      before: false,
    });
  });

  test("registers again if its registration was not stored", () => {
    const service = new Service(1);
    const registration = new V2Registration(request("a"));
    let step = registration.start();
    while (step.type === "request" && step.request.type !== "register")
      step = registration.answered(service.answer(step.request) ?? unavailable, 0);
    registration.answered(unavailable, 1);
    const { asked } = drive(registration, service, registration.resumed());
    expect(asked).toEqual(["read", "register", "watchSelf 11", "read"]);
  });

  test("backs off exponentially up to 30 s, with jitter, and resets the delay after a success", () => {
    const registration = new V2Registration(request("a"));
    registration.start();
    const pauses = Array.from({ length: 8 }, () => {
      const step = registration.answered(unavailable, 1);
      registration.resumed();
      return step.type === "pause" ? step.ms : 0;
    });
    expect(pauses).toEqual([1000, 2000, 4000, 8000, 16_000, 30_000, 30_000, 30_000]);
    expect(registration.answered(unavailable, 0)).toMatchObject({ ms: 15_000 });
    registration.resumed();
    registration.answered(new Service(1).answer({ type: "read" }) ?? unavailable, 0);
    expect(registration.answered(unavailable, 1)).toMatchObject({ ms: 1000 });
  });

  test("retries if the service could not store the request (error 300)", () => {
    const registration = new V2Registration(request("a"));
    registration.start();
    const refused: TokenResponse = { type: "rejected", errorCode: 300, message: "300: disk full", cause: "" };
    expect(registration.answered(refused, 0)).toMatchObject({ type: "pause", reason: "300: disk full" });
  });
});

describe("a v2 registration that waits for peers", () => {
  const waiting = (): V2Registration => {
    const registration = new V2Registration(request("a"));
    drive(registration, new Service(2));
    return registration;
  };

  test("repeats a timed-out long poll at once, from the same index", () => {
    expect(waiting().answered({ type: "quiet", afterMs: 50_000 }, 0)).toEqual({
      type: "request",
      request: { type: "watchPeers", waitIndex: 12 },
    });
  });

  test("pauses after a long poll that ended immediately", () => {
    const registration = waiting();
    expect(registration.answered({ type: "quiet", afterMs: 3 }, 0)).toEqual({
      type: "pause",
      ms: 1000,
      reason: undefined,
    });
    expect(registration.resumed()).toEqual({
      type: "request",
      request: { type: "watchPeers", waitIndex: 12 },
    });
  });

  test.each([
    ["a deletion", { action: "delete", id: "b" }],
    ["an event for a known member", { action: "set", id: idOf("a") }],
  ])("reads the list again after %s", (_what, { action, id }) => {
    const node = { id, value: "", createdIndex: 11, modifiedIndex: 13 };
    const registration = waiting();
    expect(registration.answered({ type: "node", action, node, children: [], index: 13 }, 0)).toEqual({
      type: "request",
      request: { type: "read" },
    });
  });

  test("reads the list again when the event history was cleared", () => {
    const cleared: TokenResponse = { type: "rejected", errorCode: 401, message: "401: cleared", cause: "" };
    expect(waiting().answered(cleared, 0)).toEqual({ type: "request", request: { type: "read" } });
  });

  test("watches from after the newest member when X-Etcd-Index is missing", () => {
    const registration = new V2Registration(request("a"));
    const { step } = drive(registration, new Service(2));
    expect(step.type).toBe("request");
    registration.answered({ type: "rejected", errorCode: 401, message: "", cause: "" }, 0);
    const own = { id: idOf("a"), value: "a=http://a:2380", createdIndex: 20, modifiedIndex: 20 };
    expect(
      registration.answered({ type: "listing", size: "2", members: [own], index: undefined }, 0),
    ).toEqual({
      type: "request",
      request: { type: "watchPeers", waitIndex: 21 },
    });
  });
});

describe("a v2 registration fails with an explanation", () => {
  const refusedAtStart = (answer: TokenResponse): string => {
    const registration = new V2Registration(request("a"));
    registration.start();
    return failure(registration.answered(answer, 0));
  };

  test("for an unknown token, and quotes the service's reason", () => {
    const answer = parseTokenResponse(
      404,
      undefined,
      '{"errorCode":100,"message":"Key not found","cause":"expired at noon","index":3}',
      0,
    );
    expect(refusedAtStart(answer)).toMatch(
      /^token_unknown: 100: Key not found \(expired at noon\) \[3\]: .* `quorate new`/,
    );
  });

  test("when the endpoint is not a discovery service", () => {
    expect(refusedAtStart(parseTokenResponse(200, undefined, "<html>hello", 0))).toMatch(
      /^bad_endpoint: discovery: bad discovery endpoint: it answered 200 without .*: <html>hello/,
    );
  });

  test.each(["0", "-1", "abc", "", "3.0", " 3"])("for the invalid size %j", (size) => {
    expect(failure(drive(new V2Registration(request("a")), new Service(size)).step)).toMatch(
      /^size_bad: discovery: size key is bad/,
    );
  });

  test.each([
    ["duplicate_name", "a=http://elsewhere:2380"],
    ["duplicate_url", "b=http://a:2380,b=http://b:2380"],
  ])("for a %s, before it registers", (code, value) => {
    const service = new Service(3);
    service.put("b", value);
    const { step, asked } = drive(new V2Registration(request("a")), service);
    expect(failure(step)).toMatch(new RegExp(`^${code}: discovery`));
    expect(asked).not.toContain("register");
  });

  test("when its registration was deleted", () => {
    const service = new Service(2);
    const registration = new V2Registration(request("a"));
    drive(registration, service);
    service.entries.pop();
    service.index++;
    const step = registration.answered({ type: "rejected", errorCode: 401, message: "", cause: "" }, 0);
    expect(failure(drive(registration, service, step).step)).toMatch(/^member_removed/);
  });

  test("when the service rejects a request, and quotes the service's message", () => {
    const refused: TokenResponse = {
      type: "rejected",
      errorCode: 209,
      message: "209: Invalid field (no port)",
      cause: "",
    };
    expect(refusedAtStart(refused)).toBe("refused_by_service: 209: Invalid field (no port)");
  });
});

test("in any order and with lost responses, members agree on the cluster and extra members are rejected", () => {
  fc.assert(
    fc.property(
      fc.integer({ min: 1, max: 7 }),
      fc.integer({ min: 0, max: 3 }),
      fc.infiniteStream(fc.nat(1_000_000)),
      (size, extras, choices) => {
        const choose = (bound: number): number => (choices.next().value ?? 0) % bound;
        const service = new Service(size);
        const running = Array.from({ length: size + extras }, (_, i) => {
          const registration = new V2Registration(request(`m${i}`));
          return { registration, step: registration.start() };
        });
        let faults = 40;
        for (let turn = 0; turn < 5000; turn++) {
          const open = running.filter(({ step }) => step.type === "request" || step.type === "pause");
          const one = open[choose(Math.max(1, open.length))];
          if (one === undefined) break;
          if (one.step.type === "pause") one.step = one.registration.resumed();
          if (one.step.type !== "request") continue;
          const fault = faults > 0 ? choose(6) : 5;
          if (fault < 2) faults--;
          const answer = fault === 0 ? unavailable : service.answer(one.step.request);
          if (fault === 1) one.step = one.registration.answered(unavailable, 0.5);
          else if (answer !== undefined) one.step = one.registration.answered(answer, 0.5);
        }
        const complete = running.flatMap(({ step }) => (step.type === "complete" ? [step.cluster.text] : []));
        const refused = running.flatMap(({ step }) => (step.type === "failed" ? [step.error.code] : []));
        expect(complete).toHaveLength(size);
        expect(new Set(complete).size).toBe(1);
        expect(refused).toEqual(Array.from({ length: extras }, () => "cluster_full"));
      },
    ),
    { numRuns: 300 },
  );
});
