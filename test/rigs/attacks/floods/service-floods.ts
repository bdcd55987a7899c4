/** A flood of each route, gRPC method and DNS type of the service, and the tokens that make their requests expensive. */

import { encode, streamEncode } from "dns-packet";
import { RCODE, TYPE } from "#discovery/dns/protocol.ts";
import { startSession } from "#discovery/http/console/sign-in.ts";
import { PAGE_TOKENS_MAX } from "#discovery-api/messages/admin-api.ts";
import type { Announcement } from "#discovery-api/signed/messages.ts";
import { CHALLENGE_HEADER } from "#discovery-api/signed/messages.ts";
import { TokenKey, type Unsigned } from "#discovery-api/signed/token-key.ts";
import { encodeMessage } from "#etcd-api/proto/codec.ts";
import { Health } from "#etcd-api/proto/gen/health_pb.ts";
import * as rpc from "#etcd-api/proto/gen/rpc_pb.ts";
import { Code } from "#etcd-api/proto/rpc-error.ts";
import { getMethodPath } from "#etcd-api/proto/rpc-method.ts";
import { getAssetName } from "#net/web/assets.ts";
import { FORM } from "#test/support/lab/rig/http.ts";
import { signWith } from "#test/support/sign-for-service.ts";
import type { Facts, Victim } from "../attack.ts";
import { buildHttpRequest, encodeWatch, toMembersRange } from "../requests.ts";
import { createLargeToken, createToken, fetchDomain } from "../service-attacks.ts";
import { send, sendOk } from "../traffic.ts";
import { buildHttpFloods, EVENTS, type Flood, type Floods, type HttpTable, PAGE } from "./flood.ts";

export const ADMIN_KEY = "0123456789abcdef0123456789abcdef";
const ADMIN = { headers: { Authorization: `Bearer ${ADMIN_KEY}` } };
const SESSION = {
  headers: { Cookie: startSession(undefined, "admin", ADMIN_KEY).replace(/;.*/, "") },
};
const TOKENS = 300;
const NO_TOKEN = "0".repeat(32);
const LISTED = [1, 2, 3].map((at) => `member=m${at}=http://m${at}.test:2380`).join("&");

/** The first founder of the token `waiting`. */
export const FOUNDER = { id: "f1", value: "first=http://first.test:2380" };

let announcedAt = 0;

/** Returns an announcement of the same machine that is newer than the last one, so that the service stores it. */
export function buildAnnouncement(): Unsigned<Announcement> {
  announcedAt = Math.max(announcedAt + 1, Date.now() + 1);
  const machine = { name: "flood", peerUrls: ["http://flood.test:2380"] };
  return { purpose: "announcement", time: announcedAt, ...machine, kind: "no-quorum", reason: "" };
}

const keys = new Map<string, TokenKey>();

const ANNOUNCEMENTS: Flood = {
  target: "filled-service",
  protocol: "http",
  route: "POST /{signed}?signed",
  request({ facts: { signed, secret = "", challenge } }) {
    const key = keys.get(secret) ?? new TokenKey(secret);
    keys.set(secret, key);
    return buildHttpRequest(
      `POST /${signed}?signed`,
      JSON.stringify(signWith(key, buildAnnouncement(), challenge)),
      {},
    );
  },
};

const ROUTES: HttpTable = [
  ["GET /new?size=3"],
  ["PUT /new"],
  [
    "POST /new",
    { variant: "idempotent", headers: { "Idempotency-Key": "5d1c9e07b3a84f62c07e91ab48d3f625" } },
  ],
  ["POST /new", { body: `size=3&label=flood&${LISTED}` }],
  [
    "POST /new",
    {
      variant: "repeated with another list",
      headers: { "Idempotency-Key": "b3a84f625d1c9e07c07e91ab48d3f625" },
      body: `${LISTED}&member=m4=http://a{n}.test:2380`,
    },
  ],
  ["POST /new", { variant: "invalid escapes", body: "%ff&".repeat(16_000), rejection: 400 }],
  ["GET /new", PAGE],
  ["GET /health"],
  ["GET /readyz"],
  ["GET /metrics"],
  ["GET /version"],
  ["GET /openapi.json"],
  ["GET /"],
  ["GET /", PAGE],
  ["GET /status"],
  ["GET /docs/"],
  ["GET /docs/search?q=cluster+member+{n}"],
  [`GET /assets/${getAssetName("page.css")}`],
  ["GET /robots.txt"],
  ["GET /about"],
  ["GET /.well-known/security.txt"],
  [`GET /admin/tokens?limit=${PAGE_TOKENS_MAX}`, ADMIN],
  ["GET /admin/targets", ADMIN],
  ["GET /admin/storage", ADMIN],
  ["POST /admin/storage/purge?newer-than=1h", ADMIN],
  ["GET /admin/tokens/{token}", ADMIN],
  ["PUT /admin/tokens/{listed}", { ...ADMIN, body: LISTED, rejection: 409 }],
  ["PATCH /admin/tokens/{token}?extend=1h", ADMIN],
  [`DELETE /admin/tokens/${NO_TOKEN}`, { ...ADMIN, rejection: 404 }],
  [`POST /admin/owner-keys/${NO_TOKEN}`, { ...ADMIN, rejection: 404 }],
  ["GET /admin", { rejection: 401 }],
  ["GET /admin", { ...SESSION, variant: "overview" }],
  [
    "GET /admin",
    {
      variant: "hostile cookie",
      // A larger cookie is rejected before it reaches the console.
      headers: { Cookie: `quorate-console=${"%ffa".repeat(2500)}` },
      rejection: 401,
    },
  ],
  ["POST /admin/sign-in", { headers: { "Sec-Fetch-Site": "same-origin" }, body: "key={n}", rejection: 401 }],
  ["GET /admin/list?deleted", SESSION],
  ["GET /admin/token?extended&id={n}", { ...SESSION, rejection: 404 }],
  ["GET /{token}?sorted=true"],
  ["GET /{token}", PAGE],
  ["GET /{token}", EVENTS],
  ["GET /{token}?status"],
  ["GET /{token}?domain"],
  ["GET /{token}?zone=a{n}.example.org"],
  ["GET /{token}?wait=true&recursive=true&waitIndex=1"],
  ["GET /{open}?wait=true&recursive=true", { isOpenEnded: true }],
  ["GET /{token}/1"],
  ["GET /{token}/_config"],
  ["GET /{token}/_config/size"],
  ["PUT /{token}/_config", { rejection: 403 }],
  ["PUT /{token}/_config/size", { rejection: 403 }],
  ["DELETE /{token}/_config", { rejection: 403 }],
  ["DELETE /{token}/_config/size", { rejection: 403 }],
  ["GET /v2/keys/none/{n}", { rejection: 404 }],
  ["PATCH /v2/keys/none/{n}", { rejection: 404 }],
  ["POST /v2/keys/none/{n}/_config/sync", { rejection: 404 }],
  ["DELETE /v2/keys/none/{n}", { rejection: 404 }],
  ["GET /{signed}?signed"],
  ["POST /{signed}?signed", { body: "{descriptor}", headers: { "Content-Type": "application/json" } }],
  [`PUT /{waiting}/${FOUNDER.id}`, { body: `value=${FOUNDER.value}` }],
  [`GET /{waiting}/${FOUNDER.id}?wait=true&waitIndex={founderIndex}`],
  // A token has room for a limited number of members.
  ["PUT /{forHttp}/{n}", { body: "value=m{n}=http://m{n}.test:2380", rejection: 403 }],
  ["PUT /v2/keys/flood/{n}/_config/size", { body: "value=3" }],
  ["GET /{listed}", PAGE],
  ["GET /{listed}?zone=a{n}.example.org"],
  ["PATCH /{listed}?client-scheme=http", ADMIN],
  ["POST /{listed}/_config/sync", { ...ADMIN, body: '{"views":[]}' }],
  ["PUT /{listed}/members", { ...ADMIN, body: `${LISTED}&member=m4=http://c{n}.test:2380` }],
  ["PUT /{listed}/members/m1", { ...ADMIN, body: "url=http://a{n}.test:2380" }],
  ["POST /{listed}/members", { body: `key=${ADMIN_KEY}&name=m2&url=http://b{n}.test:2380` }],
  ["GET /{listed}/members?name=m2&from=", PAGE],
  ["DELETE /{listed}/members/none", { ...ADMIN, rejection: 404 }],
  ["DELETE /{token}/fff", { rejection: 404 }],
  [`DELETE /${NO_TOKEN}`, { rejection: 404 }],
];

const empty = (): Uint8Array => Buffer.alloc(0);
const DENIED = { request: empty, rejection: Code.permissionDenied };

const CALLS: Readonly<Record<string, Pick<Flood, "request" | "rejection" | "isOpenEnded">>> = {
  [getMethodPath(rpc.KV.method.range)]: {
    request: ({ facts }) => encodeMessage(rpc.RangeRequestSchema, toMembersRange(facts["token"])),
  },
  [getMethodPath(rpc.KV.method.put)]: {
    request({ facts }, n) {
      const key = Buffer.concat([toMembersRange(facts["forGrpc"]).key, Buffer.from(String(n + 1))]);
      return encodeMessage(rpc.PutRequestSchema, { key, value: Buffer.from(`m${n}=http://m${n}.test:2380`) });
    },
    rejection: Code.failedPrecondition,
  },
  [getMethodPath(rpc.KV.method.deleteRange)]: DENIED,
  [getMethodPath(rpc.KV.method.txn)]: DENIED,
  [getMethodPath(rpc.KV.method.compact)]: DENIED,
  [getMethodPath(rpc.Watch.method.watch)]: {
    request: ({ facts }) => encodeWatch({ ...toMembersRange(facts["token"]), startRevision: 1n }),
    isOpenEnded: true,
  },
  [getMethodPath(rpc.Auth.method.authenticate)]: { request: empty, rejection: Code.failedPrecondition },
  [getMethodPath(Health.method.check)]: { request: empty },
};

/** OPT is a pseudo-record, which no question may ask for. */
const QUESTION_TYPES = Object.keys(TYPE).filter((type) => type !== "OPT");

const UNLIMITED: Floods = {
  ...buildHttpFloods("filled-service", "service http", ROUTES),
  "service http POST /{signed}?signed (announcements)": ANNOUNCEMENTS,
  ...Object.fromEntries(
    Object.entries(CALLS).map(([route, call]): [string, Flood] => [
      `service grpc ${route.slice(route.lastIndexOf(".") + 1)}`,
      { target: "filled-service", protocol: "grpc", route, ...call },
    ]),
  ),
  ...Object.fromEntries(
    (["udp", "tcp"] as const).flatMap((protocol) =>
      [...QUESTION_TYPES, "unknown names", "missing hosts"].map((type) => [
        `service ${protocol} ${type}`,
        dnsFlood(protocol, type),
      ]),
    ),
  ),
};

/** The statuses with which `--public` rejects custom tokens and zone transfers. */
const PUBLIC_REJECTIONS: Readonly<Record<string, number>> = {
  "service http PUT /v2/keys/flood/{n}/_config/size": 404,
  ...Object.fromEntries(["tcp AXFR", "tcp IXFR", "udp IXFR"].map((it) => [`service ${it}`, RCODE.REFUSED])),
};

/** Each flood also goes to a service with the limits of `--public`, through the ports that are open to the internet. */
export const SERVICE_FLOODS: Floods = {
  ...UNLIMITED,
  ...Object.fromEntries(
    Object.entries(UNLIMITED).map(([name, flood]): [string, Flood] => [
      name.replace("service", "public"),
      {
        ...flood,
        target: "filled-public",
        ...((flood.protocol === "http" || flood.protocol === "grpc") && { port: "tlsPort" }),
        rejection: PUBLIC_REJECTIONS[name] ?? flood.rejection,
      },
    ]),
  ),
};

function dnsFlood(protocol: "udp" | "tcp", type: string): Flood {
  const isTransfer = type.endsWith("XFR");
  const getQueryName = ({ facts: { domain, zone = "" } }: Victim, n: number): string => {
    if (type === "unknown names") return `_etcd-server._tcp.${String(n).padStart(32, "0")}.${zone}`;
    // The service has to read the token for these, and never caches the answer.
    if (type === "missing hosts") return `missing${n}.${domain}`;
    if (isTransfer || type === "SOA" || type === "NS") return zone;
    return type === "SRV" || type === "ANY" ? `_etcd-server._tcp.${domain}` : `${domain}`;
  };
  const buildSoa = ({ facts: { zone = "" } }: Victim) =>
    ({ type: "SOA", name: zone, data: { mname: zone, rname: zone, serial: 1 } }) as const;
  const request = (victim: Victim, n: number): Buffer =>
    (protocol === "tcp" ? streamEncode : encode)({
      type: "query",
      id: 1,
      questions: [{ type: (type in TYPE ? type : "SRV") as "SRV", name: getQueryName(victim, n) }],
      authorities: type === "IXFR" ? [buildSoa(victim)] : [],
    });
  const rejection =
    type === "unknown names" || type === "missing hosts"
      ? RCODE.NXDOMAIN
      : type === "AXFR" && protocol === "udp"
        ? RCODE.FORMERR
        : undefined;
  return { target: "filled-service", protocol, route: type, request, rejection };
}

/** Creates many small tokens, a large one, a signed one, one to edit, and empty ones for registrations. */
export async function fillService({ port }: Victim, maxSize: number): Promise<Facts> {
  for (let at = 0; at < TOKENS; at += 20)
    await Promise.all(Array.from({ length: 20 }, () => createToken(port, 3, `&${LISTED}`)));
  const token = await createLargeToken(port);
  const key = new TokenKey();
  const time = Date.now();
  const path = `/${key.token}?signed`;
  const readChallenge = async (): Promise<string> =>
    String((await send({ port, path })).headers[CHALLENGE_HEADER]);
  const message = { purpose: "descriptor", size: 3, time, foundUntil: time + 1e7 } as const;
  const descriptor = JSON.stringify(signWith(key, message, await readChallenge()));
  await sendOk({ port, method: "POST", path }, descriptor);
  const domain = await fetchDomain(port, token);
  const waiting = await createToken(port, 3);
  const registration = { port, method: "PUT", path: `/${waiting}/${FOUNDER.id}`, headers: FORM };
  const founder = await sendOk(registration, `value=${FOUNDER.value}`);
  return {
    waiting,
    founderIndex: /"createdIndex":(\d+)/.exec(founder)?.[1] ?? "",
    secret: key.reveal(),
    challenge: await readChallenge(),
    token,
    domain,
    zone: domain.slice(domain.indexOf(".") + 1),
    signed: key.token,
    descriptor,
    listed: await createToken(port, 3, `&${LISTED}`),
    open: await createToken(port, 3),
    forHttp: await createToken(port, maxSize),
    forGrpc: await createToken(port, maxSize),
  };
}
