/** Who is who: by certificate, by password, as a guest. Passwords on their own are in the transcripts. */
import { expect, test } from "vitest";
import { createLogger } from "../../../../../src/lib/logger.ts";
import type { Exchange } from "../../../../../src/node/api/http/exchange.ts";
import { AuthStore } from "../../../../../src/node/api/v2/auth/auth-store.ts";
import { Gate } from "../../../../../src/node/api/v2/auth/gate.ts";
import { createOneMemberNode } from "../../../../support/one-member-node.ts";
import { openPasswords } from "../../support/passwords.ts";

const logged: string[] = [];
const logger = createLogger("debug", (line) => logged.push(line));
const kv = (read: string[], write: string[]): { read: string[]; write: string[] } => ({ read, write });
const user = (name: string, roles: string[]) =>
  ({ user: name, password: "p", roles, grant: null, revoke: null }) as const;
const role = (name: string, permissions: { read: string[]; write: string[] }) =>
  ({ role: name, permissions, grant: undefined, revoke: undefined }) as const;

async function open(clientCertAuth: boolean): Promise<Gate> {
  const passwords = openPasswords();
  const store = new AuthStore(createOneMemberNode(), passwords, logger);
  await store.createUser(user("root", []));
  await store.createUser(user("bob", ["reader"]));
  await store.createRole(role("reader", kv(["/a/*"], [])));
  await store.createRole(role("guest", kv(["/open"], [])));
  await store.enable();
  return new Gate(store, passwords, clientCertAuth, logger);
}

function from(names: readonly string[], authorization = "", method = "GET"): Exchange {
  return {
    method,
    path: "/v2/keys",
    query: "",
    header: (name) => (name === "authorization" ? authorization : ""),
    readBody: () => undefined,
    certificateNames: () => names,
  };
}

const basic = (text: string): string => `Basic ${Buffer.from(text).toString("base64")}`;

test("a certificate says who sends no password", async () => {
  const gate = await open(true);
  expect(gate.mayAccessKey(from(["bob"]), "/a/b", true)).toBe(true);
  expect(gate.mayAccessKey(from(["bob"]), "/b", false)).toBe(false);
  expect(gate.mayAccessKey(from(["bob"], "", "PUT"), "/a/b", false)).toBe(false);
  expect(gate.mayAccessKey(from(["", "nobody", "root"]), "/b", false)).toBe(true);
  expect(gate.isRoot(from(["root"]))).toBe(true);
  expect(gate.isRoot(from(["bob"]))).toBe(false);
  expect(gate.isRoot(from([]))).toBe(false);
  // Who is nobody is a guest; who sends a password is not asked for a certificate.
  expect(gate.mayAccessKey(from(["nobody"]), "/open", true)).toBe(true);
  expect(gate.mayAccessKey(from(["nobody"]), "/a/b", false)).toBe(false);
  expect(await gate.mayAccessKey(from(["root"], basic("bob:p")), "/b", false)).toBe(false);
  expect(await gate.isRoot(from(["bob"], basic("root:p")))).toBe(true);
});

test("without --client-cert-auth a certificate is no name", async () => {
  const gate = await open(false);
  expect(gate.mayAccessKey(from(["root"]), "/b", false)).toBe(false);
  expect(gate.isRoot(from(["root"]))).toBe(false);
});

test("what is no user and password is refused at once", async () => {
  const gate = await open(true);
  for (const header of ["Bearer x", "Basic", "Basic ", "Basic %%%", "Basic Ym9i", basic("nobody:p")]) {
    expect(gate.mayAccessKey(from(["root"], header), "/open", false)).toBe(false);
    expect(gate.isRoot(from(["root"], header))).toBe(false);
  }
  expect(await gate.mayAccessKey(from([], basic("bob:wrong")), "/a/b", false)).toBe(false);
  expect(await gate.mayAccessKey(from([], basic("bob:p")), "/a/b", false)).toBe(true);
  expect(logged.join("")).not.toContain("wrong");
});
