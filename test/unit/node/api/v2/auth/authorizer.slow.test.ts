/** Authorization by certificate, by password and as a guest. Passwords on their own are in the transcripts. */

import { expect, test } from "vitest";
import { ownLane } from "#lib/limits/scheduler.ts";
import { createLogger } from "#lib/log/logger.ts";
import type { ApiRequest } from "#node/api/http/request.ts";
import { V2AuthStore } from "#node/api/v2/auth/auth-store.ts";
import { Authorizer } from "#node/api/v2/auth/authorizer.ts";
import { createOneMemberNode } from "#test/support/one-member-node.ts";
import { openPasswords } from "#test/unit/node/api/support/passwords.ts";

const logged: string[] = [];
const logger = createLogger("debug", (line) => logged.push(line));
const kv = (read: string[], write: string[]): { read: string[]; write: string[] } => ({ read, write });
const user = (name: string, roles: string[]) =>
  ({ user: name, password: "p", roles, grant: null, revoke: null }) as const;
const role = (name: string, permissions: { read: string[]; write: string[] }) =>
  ({ role: name, permissions, grant: undefined, revoke: undefined }) as const;

async function open(clientCertAuth: boolean): Promise<Authorizer> {
  const passwords = openPasswords();
  const store = new V2AuthStore(createOneMemberNode(), passwords, logger);
  await store.createUser(user("root", []));
  await store.createUser(user("bob", ["reader"]));
  await store.createRole(role("reader", kv(["/a/*"], [])));
  await store.createRole(role("guest", kv(["/open"], [])));
  await store.enable();
  return new Authorizer(store, passwords, clientCertAuth, logger);
}

function from(names: readonly string[], authorization = "", method = "GET"): ApiRequest {
  return {
    lane: ownLane,
    method,
    path: "/v2/keys",
    query: "",
    header: (name) => (name === "authorization" ? authorization : ""),
    readBody: () => undefined,
    getCertificateNames: () => names,
  };
}

const basic = (text: string): string => `Basic ${Buffer.from(text).toString("base64")}`;

test("v2 auth uses the certificate's common name when the request has no password", async () => {
  const authorizer = await open(true);
  expect(authorizer.mayAccessKey(from(["bob"]), "/a/b", true)).toBe(true);
  expect(authorizer.mayAccessKey(from(["bob"]), "/b", false)).toBe(false);
  expect(authorizer.mayAccessKey(from(["bob"], "", "PUT"), "/a/b", false)).toBe(false);
  expect(authorizer.mayAccessKey(from(["", "nobody", "root"]), "/b", false)).toBe(true);
  expect(authorizer.isRoot(from(["root"]))).toBe(true);
  expect(authorizer.isRoot(from(["bob"]))).toBe(false);
  expect(authorizer.isRoot(from([]))).toBe(false);
  // An unknown name is a guest. A password takes precedence over the certificate.
  expect(authorizer.mayAccessKey(from(["nobody"]), "/open", true)).toBe(true);
  expect(authorizer.mayAccessKey(from(["nobody"]), "/a/b", false)).toBe(false);
  expect(await authorizer.mayAccessKey(from(["root"], basic("bob:p")), "/b", false)).toBe(false);
  expect(await authorizer.isRoot(from(["bob"], basic("root:p")))).toBe(true);
});

test("v2 auth ignores client certificates without --client-cert-auth", async () => {
  const authorizer = await open(false);
  expect(authorizer.mayAccessKey(from(["root"]), "/b", false)).toBe(false);
  expect(authorizer.isRoot(from(["root"]))).toBe(false);
});

test("v2 auth denies malformed credentials, unknown users and wrong passwords", async () => {
  const authorizer = await open(true);
  for (const header of ["Bearer x", "Basic", "Basic ", "Basic %%%", "Basic Ym9i", basic("nobody:p")]) {
    expect(authorizer.mayAccessKey(from(["root"], header), "/open", false)).toBe(false);
    expect(authorizer.isRoot(from(["root"], header))).toBe(false);
  }
  expect(await authorizer.mayAccessKey(from([], basic("bob:wrong")), "/a/b", false)).toBe(false);
  expect(await authorizer.mayAccessKey(from([], basic("bob:p")), "/a/b", false)).toBe(true);
  expect(logged.join("")).not.toContain("wrong");
});
