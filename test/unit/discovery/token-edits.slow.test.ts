/**
 * Every request that edits a token shows over HTTP and DNS, although the service has cached the earlier DNS answers.
 * dns-expiry.slow.test.ts does the same for the edit that needs no request.
 */
import { describe, expect, test, vi } from "vitest";
import { createConsole } from "#discovery/http/console/console.ts";
import type { Purpose } from "#discovery-api/signed/messages.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { openHarness } from "./http/harness.ts";
import {
  formatMember,
  formatPeerUrl,
  LABEL,
  type Members,
  ObservedToken,
  type TokenKind,
} from "./support/observed-token.ts";
import { announcement, descriptor, member, registration, report } from "./support/signed-messages.ts";
import { ADMIN_KEY, writeSecretFile } from "./support/start-service.ts";

interface Edit {
  readonly does: string;
  /** The token before the edit, which has the members 1 and 2. Absent if the edit creates the token. */
  readonly given?: TokenKind;
  readonly send: (token: ObservedToken) => Promise<unknown>;
  readonly leaves: Members;
  /** Fields of `?status` that only match after the edit. */
  readonly status?: object;
  /** A custom token cannot have its own domain, and a token that has one never expires. */
  readonly defaultZoneOnly?: true;
}

const PURGE = `label=${LABEL}&include-protected=true`;

const creates = (method: string): Edit[] => [
  { does: "creates a token", send: (token) => token.mint(method, `member=${formatMember(1)}`), leaves: [1] },
];

const deletes = (kinds: readonly TokenKind[], send: Edit["send"]): Edit[] =>
  kinds.map((given) => ({ does: `deletes the ${given} token`, given, send, leaves: "no token" }));

const addsAndMoves = (put: (token: ObservedToken, name: string, url: string) => Promise<unknown>): Edit[] => [
  {
    does: "adds a member",
    given: "DNS",
    send: (token) => put(token, "m3", formatPeerUrl(3)),
    leaves: [1, 2, 3],
  },
  {
    does: "moves a member",
    given: "DNS",
    send: (token) => put(token, "m2", formatPeerUrl(9)),
    leaves: [1, 9],
  },
];

const registers = (given: TokenKind): Edit => ({
  does: "registers a member",
  given,
  send: (token) => token.send("PUT", `${token.path}/a3`, { value: formatMember(3) }),
  leaves: [1, 2, 3],
});

const unregisters = (given: TokenKind): Edit => ({
  does: "deletes a member",
  given,
  send: (token) => token.send("DELETE", `${token.path}/a2`),
  leaves: [1],
});

const confirms = (given: TokenKind): Edit => ({
  does: "confirms a founder that watches its own key",
  given,
  async send(token) {
    const response = await token.send("PUT", `${token.path}/a3`, { value: formatMember(3) });
    const { node } = (await response.json()) as { node: { createdIndex: number } };
    expect((await token.readStatus())?.members[2]).toMatchObject({ unconfirmed: true });
    await (await token.send("GET", `${token.path}/a3?wait=true&waitIndex=${node.createdIndex}`)).text();
  },
  leaves: [1, 2, 3],
  status: { members: [{}, {}, expect.not.objectContaining({ unconfirmed: true })] },
});

/** The token would have expired after one hour. */
const extendsByAnHour = (extend: Edit["send"]): Edit => ({
  does: "extends a token",
  given: "open",
  defaultZoneOnly: true,
  async send(token) {
    await extend(token);
    vi.advanceTimersByTime(90 * 60_000);
    await token.expectMembers([1, 2]);
    vi.advanceTimersByTime(60 * 60_000);
  },
  leaves: "no token",
});

const setsPort = (given: TokenKind): Edit => ({
  does: `sets the client port of the ${given} token`,
  given,
  send: (token) => token.send("PATCH", token.path, "client-port=4001"),
  leaves: [1, 2],
  status: { client_port: 4001 },
});

const syncs = (given: TokenKind, members: readonly number[]): Edit => ({
  does: `syncs the ${given} token`,
  given,
  async send(token) {
    if (given !== "DNS") await registers(given).send(token);
    await token.sync(members);
  },
  leaves: members,
  status: { client_endpoints: members.map((n) => `http://10.0.0.${n}:4001`) },
});

const SIGNED_EDITS: Record<Purpose, Edit[]> = {
  descriptor: [
    { does: "creates a signed token", send: (token) => token.sign(descriptor(Date.now())), leaves: [] },
  ],
  registration: [
    {
      does: "registers a founder",
      given: "signed",
      send: (token) => token.sign(registration(Date.now(), 3)),
      leaves: [1, 2, 3],
    },
  ],
  report: [
    {
      does: "restores a token from a report",
      send: (token) => token.sign(report(Date.now(), 1)),
      leaves: [1],
    },
    {
      does: "moves a member and resizes the cluster in a report",
      given: "signed",
      async send(token) {
        await token.sign(report(Date.now(), 1));
        await token.expectMembers([1]);
        await token.sign(report(Date.now(), 2, { size: 5, members: [member(9, { id: "a1", name: "m1" })] }));
      },
      leaves: [9],
      status: { size: 5 },
    },
  ],
  announcement: [
    {
      does: "announces a machine that is no member",
      given: "signed",
      send: (token) => token.sign(announcement(Date.now(), 4)),
      leaves: [1, 2],
      status: { announcements: [{ name: "m4" }] },
    },
  ],
  deletion: deletes(["signed"], (token) => token.sign({ purpose: "deletion", time: Date.now() })),
};

const EDITS: Record<string, Edit[]> = {
  "GET /new": creates("GET"),
  "PUT /new": creates("PUT"),
  "POST /new": creates("POST"),
  "POST /:token": Object.values(SIGNED_EDITS).flat(),
  "DELETE /:token": deletes(["open", "DNS"], (token) => token.send("DELETE", token.path)),
  "PATCH /:token": [setsPort("open"), setsPort("DNS")],
  "POST /:token/_config/sync": [syncs("open", [1, 2, 3]), syncs("DNS", [1, 2])],
  "GET /:token/:member": [confirms("open")],
  "PUT /:token/:member": [registers("open")],
  "DELETE /:token/:member": [unregisters("open")],
  "PUT /:token/members/:name": addsAndMoves((token, name, url) =>
    token.send("PUT", `${token.path}/members/${name}`, { url }),
  ),
  "PUT /:token/members": [
    {
      does: "removes, moves and adds members at once",
      given: "DNS",
      send: (token) =>
        token.send("PUT", `${token.path}/members`, `member=m2=${formatPeerUrl(9)}&member=${formatMember(3)}`),
      leaves: [3, 9],
    },
  ],
  "DELETE /:token/members/:name": [
    {
      does: "removes a member",
      given: "DNS",
      send: (token) => token.send("DELETE", `${token.path}/members/m2`),
      leaves: [1],
    },
  ],
  "POST /:token/members": [
    ...addsAndMoves((token, name, url) => token.send("POST", `${token.path}/members`, { name, url })),
    {
      does: "removes a member",
      given: "DNS",
      send: (token) => token.send("POST", `${token.path}/members`, "name=m2&remove"),
      leaves: [1],
    },
  ],
  "GET /v2/keys/*": [confirms("custom")],
  "PUT /v2/keys/*": [
    {
      does: "creates a custom token",
      defaultZoneOnly: true,
      send: (token) => token.send("PUT", `${token.path}/_config/size`, "value=3"),
      leaves: [],
    },
    registers("custom"),
  ],
  "PATCH /v2/keys/*": [setsPort("custom")],
  "POST /v2/keys/*": [syncs("custom", [1, 2, 3])],
  "DELETE /v2/keys/*": [
    unregisters("custom"),
    ...deletes(["custom"], (token) => token.send("DELETE", `${token.path}?recursive=true`)),
  ],
  "/etcdserverpb.KV/Put": [
    {
      does: "creates a custom token",
      defaultZoneOnly: true,
      send(token) {
        token.name = "_etcd/registry/mine";
        return token.putV3("_config/size", "3");
      },
      leaves: [],
    },
    { ...registers("v3"), send: (token) => token.putV3("members/a3", formatMember(3)) },
  ],
  "PUT /admin/tokens/:token": [
    {
      does: "restores a deleted token",
      given: "DNS",
      async send(token) {
        await token.send("DELETE", token.path);
        await token.expectMembers("no token");
        await token.restore(`member=${formatMember(3)}`);
      },
      leaves: [3],
    },
  ],
  "PATCH /admin/tokens/:token": [
    extendsByAnHour((token) => token.send("PATCH", `/admin/tokens/${token.name}`, "extend=1h")),
  ],
  "DELETE /admin/tokens/:token": deletes(["DNS", "custom", "signed"], (token) =>
    token.send("DELETE", `/admin/tokens/${token.name}`),
  ),
  "POST /admin/owner-keys/:token": [
    {
      does: "issues an owner key",
      given: "DNS",
      send: (token) => token.send("POST", `/admin/owner-keys/${token.name}`),
      leaves: [1, 2],
    },
  ],
  "POST /admin/storage/purge": deletes(["DNS"], (token) =>
    token.send("POST", "/admin/storage/purge", `${PURGE}&confirm=true`),
  ),
  "POST /admin/extend": [extendsByAnHour((token) => token.submitInConsole("/admin/extend", "by=1h"))],
  "POST /admin/delete": deletes(["DNS"], (token) => token.submitInConsole("/admin/delete")),
  "POST /admin/networks": deletes(["DNS"], (token) => token.submitInConsole("/admin/networks", PURGE)),
};

const NOT_EDITS = [
  // The service rejects these.
  "PUT /:token",
  "PUT /:token/_config",
  "PUT /:token/_config/size",
  "DELETE /:token/_config",
  "DELETE /:token/_config/size",
  "/etcdserverpb.KV/DeleteRange",
  "/etcdserverpb.KV/Txn",
  "/etcdserverpb.KV/Compact",
  // This only changes which cluster the next look follows, and this service does not look. See http/fleet.test.ts.
  "POST /admin/confirm",
  // These only read, or sign in and out.
  "POST /admin/list",
  "POST /admin/sign-in",
  "POST /admin/sign-out",
  "/etcdserverpb.KV/Range",
  "/etcdserverpb.Watch/Watch",
  "/etcdserverpb.Auth/Authenticate",
  "/grpc.health.v1.Health/Check",
];

test("every gRPC method, and every route other than a GET, is listed in EDITS or NOT_EDITS", async () => {
  const adminKeyFile = writeSecretFile(`ops ${ADMIN_KEY}`);
  const { app, services, grpcMethods } = await openHarness({ access: { adminKeyFile } });
  const routes = [...app.routes, ...createConsole(services).routes]
    .map(({ method, path }) => `${method} ${path.replaceAll(/(:\w+)[^/]*/g, "$1")}`)
    .filter((route) => route in EDITS || !/^(?:GET|ALL) /.test(route));
  expect(new Set([...routes, ...grpcMethods.keys()])).toEqual(new Set([...Object.keys(EDITS), ...NOT_EDITS]));
});

const edits = Object.entries(EDITS).flatMap(([route, all]) =>
  all.map((edit) => [route, edit.does, edit] as const),
);
const withOwnDomain = edits.filter(
  ([, , { given, defaultZoneOnly }]) => given !== "custom" && !defaultZoneOnly,
);

describe.for([
  ["in the default zone", undefined, edits],
  ["with an own domain", "db.example.com", withOwnDomain],
] as const)("%s,", ([, domain, rows]) => {
  test.for(rows)("%s %s, and clients see it", async ([, , { given, send, leaves, status = {} }]) => {
    stopClock("Date");
    const token = await ObservedToken.prepare(domain);
    if (given !== undefined) await token.create(given);
    await token.expectMembers(given === undefined ? "no token" : [1, 2]);
    await send(token);
    await token.expectMembers(leaves);
    expect({ ...(await token.readStatus()) }).toMatchObject(status);
  });
});
