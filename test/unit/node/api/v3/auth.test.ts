/** Users, passwords and tokens, and how a caller is identified. */
import { expect, test } from "vitest";
import { RPC_ERRORS, type RpcError } from "#etcd-api/proto/rpc-error.ts";
import { callUnary, describeRejection, TestCall } from "./support/calls.ts";
import {
  AUTH_STATUS,
  AUTHENTICATE,
  CHANGE_PASSWORD,
  PUT,
  RANGE,
  USER_ADD,
  USER_GET,
} from "./support/methods.ts";
import { bytes, enableAuth, getValue, logIn, openApi, ROOT_PASSWORD } from "./support/open.ts";

const line = ({ code, message }: RpcError): string => `${code} ${message}`;

test("Authenticate returns a working token for the right password and rejects a wrong one", async () => {
  const { api, node, logged } = openApi();
  expect(await describeRejection(callUnary(api, AUTHENTICATE, { name: "root", password: "r" }))).toBe(
    line(RPC_ERRORS.authNotEnabled),
  );
  await enableAuth(api);
  for (const [name, password] of [
    ["root", "wrong"],
    ["nobody", "r"],
  ] as const)
    expect(await describeRejection(callUnary(api, AUTHENTICATE, { name, password }))).toBe(
      line(RPC_ERRORS.authFailed),
    );
  expect(logged.filter((each) => each.includes("invalid authentication was requested"))).toHaveLength(2);
  const { token, header } = await callUnary(api, AUTHENTICATE, { name: "root", password: ROOT_PASSWORD });
  expect(token).toMatch(/^[A-Za-z]{16}\.\d+$/);
  expect(header?.revision).toBe(1n);
  expect(node.proposed.at(-1)?.request).toMatchObject({ name: "root", password: "" });
  expect(await getValue(api, "a", new TestCall("", { token }))).toBeUndefined();
  expect(await getValue(api, "a", new TestCall("", { authorization: token }))).toBeUndefined();
  const { roles } = await callUnary(api, USER_GET, { name: "alice" }, new TestCall("", { token }));
  expect(roles).toEqual(["ofA"]);
});

test("Authenticate checks the password again if the auth revision changes meanwhile", async () => {
  const { api, node } = openApi();
  await enableAuth(api);
  node.beforeApply = () => {
    node.beforeApply = undefined;
    node.applyNow("authRoleAdd", { name: "other" }, node.machine.auth.createCaller("root"));
  };
  const { token } = await callUnary(api, AUTHENTICATE, { name: "alice", password: "a" });
  expect(node.proposed.filter(({ kind }) => kind === "authenticate")).toHaveLength(2);
  expect(await getValue(api, "a", new TestCall("", { token }))).toBeUndefined();
});

test("a user created without a password cannot authenticate with one", async () => {
  const { api } = openApi();
  await callUnary(api, USER_ADD, {
    name: "none",
    password: "x",
    options: { noPassword: true },
  });
  await enableAuth(api);
  expect(await describeRejection(callUnary(api, AUTHENTICATE, { name: "none", password: "x" }))).toBe(
    line(RPC_ERRORS.noPasswordUser),
  );
});

test("a token issued by another member is accepted once this member has caught up", async () => {
  const { api, node } = openApi();
  await enableAuth(api);
  // Like etcd 3.5, the token carries the index of the entry before the one that assigns it.
  const token = `T.${node.applied}`;
  node.catchUp = () => node.applyNow("authenticate", { name: "alice", simpleToken: "T" });
  const request = { key: bytes("a") };
  expect((await callUnary(api, PUT, request, new TestCall("", { token }))).header?.revision).toBe(2n);
});

test("malformed and unknown tokens are rejected", async () => {
  const { api, logged } = openApi();
  await enableAuth(api);
  for (const token of ["", "x", "x.y", "x.1", "x.99"]) {
    const call = new TestCall("", { token });
    const rejection = await describeRejection(callUnary(api, RANGE, { key: bytes("a") }, call));
    expect(rejection).toBe(line(RPC_ERRORS.invalidAuthToken));
  }
  expect(logged.join("")).not.toContain("x.1");
});

test("a client certificate identifies the user, unless the call has a token or comes from a gateway", async () => {
  const { api } = openApi({ clientCertAuth: true });
  await enableAuth(api);
  expect(await getValue(api, "a", new TestCall("", {}, "alice"))).toBeUndefined();
  const denied = await describeRejection(
    callUnary(api, RANGE, { key: bytes("z") }, new TestCall("", {}, "alice")),
  );
  expect(denied).toBe(line(RPC_ERRORS.permissionDenied));
  const { token } = await callUnary(api, AUTHENTICATE, { name: "root", password: ROOT_PASSWORD });
  expect(await getValue(api, "z", new TestCall("", { token }, "alice"))).toBeUndefined();
  const request = { key: bytes("a") };
  const gateway = new TestCall("", { "grpcgateway-accept": "*/*" }, "alice");
  expect(await describeRejection(callUnary(api, RANGE, request, gateway))).toBe(line(RPC_ERRORS.userEmpty));
  const { api: other } = openApi();
  await enableAuth(other);
  const named = new TestCall("", {}, "alice");
  expect(await describeRejection(callUnary(other, RANGE, request, named))).toBe(line(RPC_ERRORS.userEmpty));
});

test("JWTs are issued and verified by the provider, and rejected after the auth revision changes", async () => {
  const jwt = {
    sign: (username: string, revision: number) => Promise.resolve(`${username}/${revision}`),
    resolveToken(token: string) {
      const [username = "", revision = "0"] = token.split("/");
      if (username === "bad") throw RPC_ERRORS.invalidAuthToken;
      return Promise.resolve({ username, authRevision: Number(revision) });
    },
  };
  const { api, node } = openApi({ tokens: { simple: undefined, jwt } });
  await enableAuth(api);
  const alice = await logIn(api, "alice", "a");
  expect(alice().metadata("token")).toBe(`alice/${node.machine.auth.revision}`);
  expect(await getValue(api, "a", alice())).toBeUndefined();
  const bad = new TestCall("", { token: "bad" });
  const request = { key: bytes("a") };
  expect(await describeRejection(callUnary(api, RANGE, request, bad))).toBe(
    line(RPC_ERRORS.invalidAuthToken),
  );
  node.applyNow("authRoleAdd", { name: "other" }, node.machine.auth.createCaller("root"));
  expect(await describeRejection(callUnary(api, RANGE, request, alice()))).toBe(
    line(RPC_ERRORS.authOldRevision),
  );
});

test("Authenticate fails when no token provider is configured", async () => {
  const { api } = openApi({ tokens: { simple: undefined, jwt: undefined } });
  await enableAuth(api);
  expect(
    await describeRejection(callUnary(api, AUTHENTICATE, { name: "root", password: ROOT_PASSWORD })),
  ).toBe(line(RPC_ERRORS.authFailed));
});

test("passwords are proposed as hashes, and in plain text only in a 3.4 cluster", async () => {
  const { api, node } = openApi();
  const user = (name: string, password: string): Promise<unknown> =>
    callUnary(api, USER_ADD, { name, password });
  await user("a", "secret");
  await callUnary(api, CHANGE_PASSWORD, { name: "a", password: "secret2" });
  const hashed = /^[A-Za-z0-9+/]+=*$/;
  expect(node.proposed.map(({ request }) => request)).toMatchObject([
    { name: "a", password: "", hashedPassword: expect.stringMatching(hashed) as string },
    { name: "a", password: "", hashedPassword: expect.stringMatching(hashed) as string },
  ]);
  node.clusterVersion = "3.4.0";
  await user("b", "secret3");
  expect(node.proposed.at(-1)?.request).toMatchObject({ password: "secret3" });
  await user("c", "ä".repeat(36));
  expect(await describeRejection(user("d", `${"ä".repeat(36)}a`))).toBe(
    "2 bcrypt: password length exceeds 72 bytes",
  );
});

test("AuthStatus goes through Raft, but is answered locally if the cluster may have 3.4 members", async () => {
  const { api, node } = openApi();
  await enableAuth(api);
  const root = await logIn(api, "root", ROOT_PASSWORD);
  const { revision } = node.machine.auth;
  const status = { enabled: true, authRevision: BigInt(revision) };
  expect(await callUnary(api, AUTH_STATUS, {}, root())).toMatchObject(status);
  expect(node.proposed.at(-1)?.kind).toBe("authStatus");
  for (const version of ["3.4.0", undefined]) {
    node.clusterVersion = version;
    const count = node.proposed.length;
    expect(await callUnary(api, AUTH_STATUS, {}, root())).toMatchObject(status);
    expect(await describeRejection(callUnary(api, AUTH_STATUS, {}))).toBe(line(RPC_ERRORS.userEmpty));
    expect(node.proposed.length).toBe(count);
  }
});
