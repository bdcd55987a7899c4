/** etcd and quorate accept each other's JSON web tokens if they have the same keys. */
import { generateKeyPairSync, randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { JwtTokens } from "#etcd-core/state/auth/jwt-tokens.ts";
import { parseTokenFlag } from "#etcd-core/state/auth/token-flag.ts";
import { type EtcdBinaries } from "#test/support/lab/binaries.ts";
import { type Member, READY, startMember, waitForClusterVersion } from "#test/support/lab/etcd.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";
import { getFreePort } from "#test/support/ports.ts";

type GatewayResponse = Readonly<Record<string, unknown>>;

/** Writes keys for a signing method, and returns the value for `--auth-token`. */
function buildTokenFlag(method: string, folder: string): string {
  const file = (name: string, content: string | Buffer): string => {
    const path = join(folder, `${method}.${name}`);
    writeFileSync(path, content);
    return path;
  };
  if (method.startsWith("HS"))
    return `jwt,sign-method=${method},ttl=10m,priv-key=${file("secret", randomBytes(64))}`;
  const { publicKey, privateKey } = method.startsWith("ES")
    ? generateKeyPairSync("ec", { namedCurve: `P-${method.slice(2)}` })
    : generateKeyPairSync("rsa", { modulusLength: 2048 });
  const pub = file("pub", publicKey.export({ type: "spki", format: "pem" }));
  const key = file("key", privateKey.export({ type: "pkcs8", format: "pem" }));
  return `jwt,sign-method=${method},pub-key=${pub},priv-key=${key}`;
}

async function startWithUsers(lab: Lab, etcd: EtcdBinaries, authToken: string): Promise<Member> {
  const peerPort = await getFreePort();
  const flags = [
    "--initial-cluster",
    `jwt=http://127.0.0.1:${peerPort}`,
    "--auth-token",
    authToken,
    "--bcrypt-cost",
    "4",
  ];
  const member = await startMember(lab, etcd, { name: "jwt", peerPort, flags });
  await member.program.waitForOutput(READY);
  await waitForClusterVersion(member.clientUrl);
  await post(member, "auth/user/add", { name: "root", password: "secret" });
  await post(member, "auth/user/grant", { user: "root", role: "root" });
  await post(member, "auth/enable", {});
  return member;
}

async function post(
  member: Member,
  path: string,
  body: object,
  authorization = "",
): Promise<GatewayResponse> {
  const response = await fetch(`${member.clientUrl}/v3/${path}`, {
    method: "POST",
    body: JSON.stringify(body),
    headers: authorization === "" ? {} : { authorization },
  });
  return (await response.json()) as GatewayResponse;
}

function createJwtTokens(authToken: string): JwtTokens {
  const options = parseTokenFlag(authToken);
  if (options.type !== "jwt") throw new Error(authToken);
  return new JwtTokens(options);
}

describe.each(selectPrograms("etcd 3.5", "etcd 3.4"))("%s", (_, found) => {
  test.for(["RS256", "PS384", "ES384", "HS256"])("exchanges %s JWTs with us", async (method, context) => {
    const [lab, etcd] = openLab(context, found);
    const authToken = buildTokenFlag(method, lab.dir);
    const member = await startWithUsers(lab, etcd, authToken);
    const tokens = createJwtTokens(authToken);
    const { token } = await post(member, "auth/authenticate", { name: "root", password: "secret" });
    const caller = await tokens.resolveToken(String(token));
    expect(caller).toEqual({ username: "root", authRevision: 3 });
    const ours = await tokens.sign("root", 3);
    expect(await post(member, "auth/user/list", {}, ours)).toMatchObject({ users: ["root"] });
    expect(await post(member, "auth/user/list", {}, `${ours.slice(0, -6)}AAAAAA`)).toMatchObject({
      code: 16,
    });
    // Like quorate, etcd accepts a token from before the last auth change only for root's operations.
    expect(await post(member, "kv/range", { key: "YQ==" }, await tokens.sign("root", 2))).toMatchObject({
      message: "etcdserver: revision of auth store is old",
    });
  });
});
