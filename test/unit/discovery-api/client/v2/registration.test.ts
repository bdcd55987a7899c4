import * as fc from "fast-check";
import { assert, describe, expect, test } from "vitest";
import { ClusterFullError } from "#discovery-api/client/registration/rules.ts";
import {
  type RegistrationRequest,
  type RegistrationStep,
  type TokenRequest,
  V2Registration,
} from "#discovery-api/client/v2/registration.ts";
import { parseTokenResponse, type TokenResponse, toV2Listing } from "#discovery-api/client/v2/response.ts";
import { computeMemberId, formatId } from "#etcd-api/proto/member-id.ts";
import { unreachable } from "#lib/assert.ts";

const tokenUrl = "http://d/t";
const request = (name: string): RegistrationRequest => ({
  tokenUrl,
  name,
  peerUrls: [`http://${name}:2380`],
});
const getMemberId = (name: string): string => formatId(computeMemberId(request(name).peerUrls, tokenUrl));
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
  /** The founders that have not watched their own key. Undefined for a service that does not record this, such as etcd. */
  unconfirmed: Set<string> | undefined;

  constructor(size: number | string) {
    this.size = String(size);
  }

  put(name: string, value = `${name}=http://${name}:2380`, id = getMemberId(name)): Entry {
    const entry = { id, value, createdIndex: ++this.index };
    this.entries.push(entry);
    return entry;
  }

  /** Returns undefined for a long poll that has no event yet. */
  respond(tokenRequest: TokenRequest): TokenResponse | undefined {
    switch (tokenRequest.type) {
      case "read": {
        const size = this.#toResponse(200, {
          action: "get",
          node: { key: "/t/_config/size", value: this.size },
        });
        const list = this.#toResponse(200, {
          action: "get",
          node: { key: "/t", dir: true, nodes: this.entries.map((entry) => this.#node(entry)).toReversed() },
        });
        assert(size.type === "node" && list.type === "node");
        return toV2Listing(size, list);
      }
      case "readUnconfirmed":
        return { type: "unconfirmed", ids: [...(this.unconfirmed ?? [])] };
      case "register": {
        const existing = this.entries.find(({ id }) => id === tokenRequest.id);
        if (existing !== undefined && this.unconfirmed?.has(existing.id) === true)
          return this.#toResponse(201, { action: "create", node: this.#node(existing) });
        if (existing !== undefined)
          return this.#toResponse(412, {
            errorCode: 105,
            message: "Key already exists",
            cause: `/t/${tokenRequest.id}`,
            index: this.index,
          });
        this.unconfirmed?.add(tokenRequest.id);
        const [name = ""] = tokenRequest.value.split("=");
        return this.#toResponse(201, {
          action: "create",
          node: this.#node(this.put(name, tokenRequest.value, tokenRequest.id)),
        });
      }
      case "watchSelf":
      case "watchPeers": {
        if (tokenRequest.type === "watchSelf") this.unconfirmed?.delete(tokenRequest.id);
        const event = this.entries.find(
          ({ id, createdIndex }) =>
            createdIndex >= tokenRequest.waitIndex &&
            (tokenRequest.type === "watchPeers" || id === tokenRequest.id),
        );
        return event === undefined
          ? undefined
          : this.#toResponse(200, { action: "create", node: this.#node(event) });
      }
      default:
        return unreachable(tokenRequest);
    }
  }

  #node({ id, value, createdIndex }: Entry): object {
    return { key: `/t/${id}`, value, createdIndex, modifiedIndex: createdIndex };
  }

  #toResponse(status: number, body: object): TokenResponse {
    return parseTokenResponse(status, String(this.index), JSON.stringify(body), 0);
  }
}

/** Sends one member's requests to the service until the member waits for others, pauses, or finishes. */
function drive(
  registration: V2Registration,
  service: Service,
  from: RegistrationStep = registration.start(),
): { step: RegistrationStep; asked: string[] } {
  const asked: string[] = [];
  let step = from;
  while (step.type === "request") {
    asked.push(`${step.request.type}${"waitIndex" in step.request ? ` ${step.request.waitIndex}` : ""}`);
    const answer = service.respond(step.request);
    if (answer === undefined) break;
    step = registration.onResponse(answer, 0);
  }
  return { step, asked };
}

const describeFailure = (step: RegistrationStep): string => {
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
    expect(describeFailure(step)).toMatch(
      /^cluster_full: discovery: cluster is full: the token is for 1 member, and b=/,
    );
  });

  test("after losing the race for the last slot", () => {
    const service = new Service(1);
    const registration = new V2Registration(request("a"));
    let step = registration.start();
    if (step.type === "request")
      step = registration.onResponse(service.respond(step.request) ?? unavailable, 0);
    service.put("b");
    expect(describeFailure(drive(registration, service, step).step)).toMatch(/^cluster_full/);
  });
});

describe("a member that repeats its v2 registration", () => {
  test("waits for the missing members without registering twice", () => {
    const service = new Service(2);
    service.put("a");
    const { asked } = drive(new V2Registration(request("a")), service);
    expect(asked).toEqual(["read", "readUnconfirmed", "watchSelf 11", "read", "watchPeers 12"]);
  });

  test.each<TokenResponse>([
    { type: "rejected", errorCode: 401, message: "401: cleared", cause: "" },
    { type: "quiet", afterMs: 3 },
  ])("completes if another service has forgotten the event of its registration ($type)", (forgotten) => {
    const service = new Service(1);
    service.put("a");
    const respond = service.respond.bind(service);
    service.respond = (next) => (next.type === "watchSelf" ? forgotten : respond(next));
    expect(drive(new V2Registration(request("a")), service).step).toMatchObject({ type: "complete" });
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

  test("fails with duplicate_url if its name has changed", () => {
    const service = new Service(2);
    service.put("a", "other=http://a:2380");
    expect(describeFailure(drive(new V2Registration(request("a")), service).step)).toMatch(
      /^duplicate_url: .* http:\/\/a:2380 is advertised by "other"/,
    );
  });

  test("sends a conflicting registration to quorate's service, and reports its advice", () => {
    const registration = new V2Registration(request("a"));
    registration.start();
    const members = [{ id: "1", value: "a=http://typo:2380", createdIndex: 2, modifiedIndex: 2 }];
    registration.onResponse({ type: "listing", size: "3", members, index: 2 }, 0);
    expect(registration.onResponse({ type: "unconfirmed", ids: [], isQuorate: true }, 0)).toMatchObject({
      request: { type: "register", isConflicting: true },
    });
    const step = registration.onResponse(
      { type: "rejected", errorCode: 209, message: "", cause: "remove it" },
      0,
    );
    expect(describeFailure(step)).toBe("duplicate_name: discovery: found duplicate name: remove it");
  });
});

describe("a v2 registration that forbids an earlier registration", () => {
  const strict = (name: string) => new V2Registration({ ...request(name), earlierRegistration: "rejected" });

  test.each([1, 2])("rejects a member that registered before, with %d of 2 registered", (registered) => {
    const service = new Service(2);
    service.put("a");
    if (registered > 1) service.put("b");
    expect(describeFailure(drive(strict("a"), service).step)).toMatch(
      /^duplicate_id: discovery: found duplicate id: .* a=http:\/\/a:2380 registered before/,
    );
  });

  test("registers and confirms a member that is listed but has never started", () => {
    const service = new Service(1);
    service.unconfirmed = new Set([service.put("a").id]);
    const { asked, step } = drive(strict("a"), service);
    expect(asked).toEqual(["read", "readUnconfirmed", "register", "watchSelf 11", "read"]);
    expect(step).toMatchObject({ type: "complete", before: false });
    expect(describeFailure(drive(strict("a"), service).step)).toMatch(
      /^duplicate_id: .* replace this member .* never had a quorum, .* start-over/,
    );
  });

  test("accepts its own registration when the response was lost", () => {
    const service = new Service(2);
    service.put("b");
    const registration = strict("a");
    let step = registration.start();
    while (step.type === "request" && step.request.type !== "register")
      step = registration.onResponse(service.respond(step.request) ?? unavailable, 0);
    if (step.type === "request") service.respond(step.request);
    registration.onResponse(unavailable, 1);
    expect(drive(registration, service, registration.resume()).step).toMatchObject({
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
      step = registration.onResponse(service.respond(step.request) ?? unavailable, 0);
    if (step.type === "request") service.respond(step.request);
    step = registration.onResponse(unavailable, 1);
    expect(step).toEqual({ type: "pause", ms: 1000, reason: "connection refused" });
    expect(drive(registration, service, registration.resume()).step).toMatchObject({
      type: "complete",
      before: false,
    });
  });

  test("does not complete until the watch for its own key has succeeded", () => {
    const service = new Service(1);
    const failures: TokenResponse[] = [unavailable, { type: "quiet", afterMs: 1000 }];
    const respond = service.respond.bind(service);
    service.respond = (next) => (next.type === "watchSelf" ? failures.shift() : undefined) ?? respond(next);
    const registration = new V2Registration(request("a"));
    expect(drive(registration, service).step.type).toBe("pause");
    const { asked, step } = drive(registration, service, registration.resume());
    expect([asked, step.type]).toEqual([["read", "watchSelf 11", "watchSelf 11", "read"], "complete"]);
  });

  test("registers again if its registration was not stored", () => {
    const service = new Service(1);
    const registration = new V2Registration(request("a"));
    let step = registration.start();
    while (step.type === "request" && step.request.type !== "register")
      step = registration.onResponse(service.respond(step.request) ?? unavailable, 0);
    registration.onResponse(unavailable, 1);
    const { asked } = drive(registration, service, registration.resume());
    expect(asked).toEqual(["read", "register", "watchSelf 11", "read"]);
  });

  test("backs off exponentially up to 30 s, with jitter, and resets the delay after a success", () => {
    const registration = new V2Registration(request("a"));
    registration.start();
    const pauses = Array.from({ length: 8 }, () => {
      const step = registration.onResponse(unavailable, 1);
      registration.resume();
      return step.type === "pause" ? step.ms : 0;
    });
    expect(pauses).toEqual([1000, 2000, 4000, 8000, 16_000, 30_000, 30_000, 30_000]);
    expect(registration.onResponse(unavailable, 0)).toMatchObject({ ms: 15_000 });
    registration.resume();
    registration.onResponse(new Service(1).respond({ type: "read" }) ?? unavailable, 0);
    expect(registration.onResponse(unavailable, 1)).toMatchObject({ ms: 1000 });
  });

  test("retries if the service could not store the request (error 300)", () => {
    const registration = new V2Registration(request("a"));
    registration.start();
    const rejected: TokenResponse = {
      type: "rejected",
      errorCode: 300,
      message: "300: disk full",
      cause: "",
    };
    expect(registration.onResponse(rejected, 0)).toMatchObject({ type: "pause", reason: "300: disk full" });
  });
});

describe("a v2 registration that waits for peers", () => {
  const waiting = (): V2Registration => {
    const registration = new V2Registration(request("a"));
    drive(registration, new Service(2));
    return registration;
  };

  test("repeats a timed-out long poll at once, from the same index", () => {
    expect(waiting().onResponse({ type: "quiet", afterMs: 50_000 }, 0)).toEqual({
      type: "request",
      request: { type: "watchPeers", waitIndex: 12 },
    });
  });

  test("pauses after a long poll that ended immediately", () => {
    const registration = waiting();
    expect(registration.onResponse({ type: "quiet", afterMs: 3 }, 0)).toEqual({
      type: "pause",
      ms: 1000,
      reason: undefined,
    });
    expect(registration.resume()).toEqual({
      type: "request",
      request: { type: "watchPeers", waitIndex: 12 },
    });
  });

  test.each([
    ["a deletion", { action: "delete", id: "b" }],
    ["an event for a known member", { action: "set", id: getMemberId("a") }],
  ])("reads the list again after %s", (_what, { action, id }) => {
    const node = { id, value: "", createdIndex: 11, modifiedIndex: 13 };
    const registration = waiting();
    expect(registration.onResponse({ type: "node", action, node, children: [], index: 13 }, 0)).toEqual({
      type: "request",
      request: { type: "read" },
    });
  });

  test("reads the list again when the event history was cleared", () => {
    const cleared: TokenResponse = { type: "rejected", errorCode: 401, message: "401: cleared", cause: "" };
    expect(waiting().onResponse(cleared, 0)).toEqual({ type: "request", request: { type: "read" } });
  });

  test("watches from after the newest member when X-Etcd-Index is missing", () => {
    const registration = new V2Registration(request("a"));
    const { step } = drive(registration, new Service(2));
    expect(step.type).toBe("request");
    registration.onResponse({ type: "rejected", errorCode: 401, message: "", cause: "" }, 0);
    const own = { id: getMemberId("a"), value: "a=http://a:2380", createdIndex: 20, modifiedIndex: 20 };
    expect(
      registration.onResponse({ type: "listing", size: "2", members: [own], index: undefined }, 0),
    ).toEqual({
      type: "request",
      request: { type: "watchPeers", waitIndex: 21 },
    });
  });
});

describe("a v2 registration fails with an explanation", () => {
  const failAtStart = (answer: TokenResponse): string => {
    const registration = new V2Registration(request("a"));
    registration.start();
    return describeFailure(registration.onResponse(answer, 0));
  };

  test("for an unknown token, and quotes the service's reason", () => {
    const answer = parseTokenResponse(
      404,
      undefined,
      '{"errorCode":100,"message":"Key not found","cause":"expired at noon","index":3}',
      0,
    );
    expect(failAtStart(answer)).toMatch(
      /^token_unknown: 100: Key not found \(expired at noon\) \[3\]: .* `quorate new`/,
    );
  });

  test("when the endpoint is not a discovery service", () => {
    expect(failAtStart(parseTokenResponse(200, undefined, "<html>hello", 0))).toMatch(
      /^bad_endpoint: discovery: bad discovery endpoint: it answered 200 without .*: <html>hello/,
    );
  });

  test.each(["0", "-1", "abc", "", "3.0", " 3"])("for the invalid size %j", (size) => {
    expect(describeFailure(drive(new V2Registration(request("a")), new Service(size)).step)).toMatch(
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
    expect(describeFailure(step)).toMatch(new RegExp(`^${code}: discovery`));
    expect(asked).not.toContain("register");
  });

  test("when its registration was deleted", () => {
    const service = new Service(2);
    const registration = new V2Registration(request("a"));
    drive(registration, service);
    service.entries.pop();
    service.index++;
    const step = registration.onResponse({ type: "rejected", errorCode: 401, message: "", cause: "" }, 0);
    expect(describeFailure(drive(registration, service, step).step)).toMatch(/^member_removed/);
  });

  test("when the service rejects a request, and quotes the service's message", () => {
    const rejected: TokenResponse = {
      type: "rejected",
      errorCode: 209,
      message: "209: Invalid field (no port)",
      cause: "",
    };
    expect(failAtStart(rejected)).toBe("refused_by_service: 209: Invalid field (no port)");
  });
});

test("in any order and with lost responses, members agree on the cluster and extra members are rejected", async () => {
  await fc.assert(
    fc.property(
      fc.integer({ min: 1, max: 7 }),
      fc.integer({ min: 0, max: 3 }),
      fc.boolean(),
      fc.iterator(fc.nat(1_000_000), { minLength: Number.POSITIVE_INFINITY }),
      (size, extras, isQuorate, choices) => {
        const choose = (bound: number): number => (choices.next().value ?? 0) % bound;
        const service = new Service(size);
        if (isQuorate) service.unconfirmed = new Set();
        const running = Array.from({ length: size + extras }, (_, i) => {
          const registration = new V2Registration(request(`m${i}`));
          return { id: getMemberId(`m${i}`), registration, step: registration.start() };
        });
        let faults = 40;
        for (let turn = 0; turn < 5000; turn++) {
          const open = running.filter(({ step }) => step.type === "request" || step.type === "pause");
          const one = open[choose(Math.max(1, open.length))];
          if (one === undefined) break;
          if (one.step.type === "pause") one.step = one.registration.resume();
          if (one.step.type !== "request") continue;
          const fault = faults > 0 ? choose(6) : 5;
          if (fault < 2) faults--;
          const answer = fault === 0 ? unavailable : service.respond(one.step.request);
          if (fault === 1) one.step = one.registration.onResponse(unavailable, 0.5);
          else if (answer !== undefined) one.step = one.registration.onResponse(answer, 0.5);
          expect(one.step.type === "complete" && service.unconfirmed?.has(one.id)).not.toBe(true);
        }
        const complete = running.flatMap(({ step }) => (step.type === "complete" ? [step.cluster.text] : []));
        const rejected = running.flatMap(({ step }) => (step.type === "failed" ? [step.error.code] : []));
        expect(complete).toHaveLength(size);
        expect(new Set(complete).size).toBe(1);
        expect(rejected).toEqual(Array.from({ length: extras }, () => "cluster_full"));
      },
    ),
    { numRuns: 300 },
  );
});
