import { create } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { encodeMessage } from "#etcd-api/proto/codec.ts";
import { Permission_Type, UserSchema } from "#etcd-api/proto/gen/auth_pb.ts";
import {
  AuthRoleGrantPermissionRequestSchema,
  AuthRoleRevokePermissionRequestSchema,
  AuthUserAddRequestSchema,
  AuthUserChangePasswordRequestSchema,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import { AuthStore } from "#etcd-core/state/auth/auth-store.ts";
import { NOBODY } from "#etcd-core/state/auth/caller.ts";
import { SimpleTokens } from "#etcd-core/state/auth/simple-tokens.ts";
import { encodeLatin1 } from "#lib/bytes/latin1.ts";
import { MemoryBackend } from "#test/support/memory-backend.ts";

const { READ: read, WRITE: write, READWRITE: readwrite } = Permission_Type;
const HASH = Buffer.from("$2a$10$hash").toString("base64");

interface Store {
  readonly auth: AuthStore;
  readonly backend: MemoryBackend;
  readonly add: (name: string, noPassword?: boolean) => void;
  readonly grant: (role: string, permType: Permission_Type, key: string, rangeEnd?: string) => void;
}

function openStore(backend: MemoryBackend, tokens: SimpleTokens | undefined = new SimpleTokens(1000)): Store {
  const auth = new AuthStore(backend, { tokens, hashPassword: (password) => `hash of ${password}` });
  return {
    auth,
    backend,
    add: (name, noPassword = false) => {
      auth.addUser(create(AuthUserAddRequestSchema, { name, hashedPassword: HASH, options: { noPassword } }));
    },
    grant: (name, permType, key, rangeEnd = "") => {
      const perm = { permType, key: encodeLatin1(key), rangeEnd: encodeLatin1(rangeEnd) };
      auth.grantPermission(create(AuthRoleGrantPermissionRequestSchema, { name, perm }));
    },
  };
}

const store = (): Store => openStore(new MemoryBackend());

/** Creates a store with auth enabled, the user root, and the user alice, who has the role reader. */
function createEnabledStore(): Store {
  const made = store();
  made.add("root");
  made.auth.grantRole("root", "root");
  made.auth.addRole("reader");
  made.grant("reader", read, "a", "c");
  made.add("alice");
  made.auth.grantRole("alice", "reader");
  made.auth.enable();
  return made;
}

const readStored = (
  backend: MemoryBackend,
  bucket: "auth" | "authUsers" | "authRoles",
): readonly (readonly string[])[] =>
  backend.entries(bucket).map(([key, value]) => [key, Buffer.from(value).toString("hex")]);

const toHex = (text: string): string => Buffer.from(text).toString("hex");

test("a new auth store starts at revision 1 and persists it", () => {
  const { auth, backend } = store();
  expect([auth.revision, auth.isEnabled]).toEqual([1, false]);
  expect(readStored(backend, "auth")).toEqual([["authRevision", "0000000000000001"]]);
  expect(openStore(backend).auth.revision).toBe(1);
});

test("enabling auth requires a root user with the root role; only disabling raises the revision", () => {
  const { auth, backend, add } = store();
  expect(() => {
    auth.enable();
  }).toThrow(RPC_ERRORS.rootUserNotExist);
  add("root");
  expect(() => {
    auth.enable();
  }).toThrow(RPC_ERRORS.rootRoleNotExist);
  auth.grantRole("root", "root");
  expect(auth.revision).toBe(3);
  auth.enable();
  auth.enable();
  expect([auth.revision, auth.isEnabled]).toEqual([3, true]);
  expect(readStored(backend, "auth")).toEqual([
    ["authEnabled", "01"],
    ["authRevision", "0000000000000003"],
  ]);
  expect(openStore(backend).auth.isEnabled).toBe(true);
  auth.disable();
  auth.disable();
  expect([auth.revision, auth.isEnabled]).toEqual([4, false]);
  expect(readStored(backend, "auth")[0]).toEqual(["authEnabled", "00"]);
  expect(openStore(backend).auth.isEnabled).toBe(false);
});

test("users are stored in etcd's format, always with options and with sorted roles", () => {
  const { auth, backend, add } = store();
  auth.addUser(create(AuthUserAddRequestSchema, { name: "bob", hashedPassword: HASH }));
  add("cät", true);
  auth.addRole("zebra");
  auth.addRole("ant");
  auth.grantRole("bob", "zebra");
  auth.grantRole("bob", "ant");
  const name = `0a03${toHex("bob")}120b${toHex("$2a$10$hash")}`;
  expect(readStored(backend, "authUsers")).toEqual([
    ["bob", `${name}1a03${toHex("ant")}1a05${toHex("zebra")}2200`],
    ["c\xc3\xa4t", `0a04${toHex("cät")}22020801`],
  ]);
  const again = openStore(backend).auth;
  expect([again.userNames, again.roleNames]).toEqual([
    ["bob", "cät"],
    ["ant", "zebra"],
  ]);
  expect(again.getUserRoles("bob")).toEqual(["ant", "zebra"]);
});

test("user and role names are sorted by UTF-8 bytes, not by UTF-16 code units", () => {
  const { auth, add } = store();
  for (const name of ["\u{1f600}", "\uff5e", "z"]) {
    add(name);
    auth.addRole(name);
  }
  for (const role of ["\u{1f600}", "\uff5e", "z"]) auth.grantRole("z", role);
  expect(auth.userNames).toEqual(["z", "\uff5e", "\u{1f600}"]);
  expect(auth.roleNames).toEqual(["z", "\uff5e", "\u{1f600}"]);
  expect(auth.getUserRoles("z")).toEqual(["z", "\uff5e", "\u{1f600}"]);
});

test("invalid user and role operations fail with etcd's errors and keep the auth revision", () => {
  const { auth, add, grant } = createEnabledStore();
  const before = auth.revision;
  const rejections: readonly (readonly [() => void, Error])[] = [
    [() => add(""), RPC_ERRORS.userEmpty],
    [() => add("alice"), RPC_ERRORS.userAlreadyExist],
    [
      () => auth.addUser(create(AuthUserAddRequestSchema, { name: "x", hashedPassword: "%%%" })),
      RPC_ERRORS.noPasswordUser,
    ],
    [() => auth.deleteUser("root"), RPC_ERRORS.invalidAuthManagement],
    [() => auth.deleteUser("x"), RPC_ERRORS.userNotFound],
    [
      () => auth.changePassword(create(AuthUserChangePasswordRequestSchema, { name: "x" })),
      RPC_ERRORS.userNotFound,
    ],
    [
      () =>
        auth.changePassword(
          create(AuthUserChangePasswordRequestSchema, { name: "alice", hashedPassword: "%%%" }),
        ),
      RPC_ERRORS.noPasswordUser,
    ],
    [() => auth.grantRole("x", "reader"), RPC_ERRORS.userNotFound],
    [() => auth.grantRole("alice", "x"), RPC_ERRORS.roleNotFound],
    [() => auth.revokeRole("root", "root"), RPC_ERRORS.invalidAuthManagement],
    [() => auth.revokeRole("x", "reader"), RPC_ERRORS.userNotFound],
    [() => auth.revokeRole("alice", "x"), RPC_ERRORS.roleNotGranted],
    [() => auth.addRole(""), RPC_ERRORS.roleEmpty],
    [() => auth.addRole("reader"), RPC_ERRORS.roleAlreadyExist],
    [() => auth.deleteRole("root"), RPC_ERRORS.invalidAuthManagement],
    [() => auth.deleteRole("x"), RPC_ERRORS.roleNotFound],
    [
      () => auth.grantPermission(create(AuthRoleGrantPermissionRequestSchema, { name: "reader" })),
      RPC_ERRORS.permissionNotGiven,
    ],
    [() => grant("reader", read, "b", "a"), RPC_ERRORS.invalidAuthManagement],
    [() => grant("reader", read, ""), RPC_ERRORS.invalidAuthManagement],
    [() => grant("x", read, "a"), RPC_ERRORS.roleNotFound],
    [
      () => auth.revokePermission(create(AuthRoleRevokePermissionRequestSchema, { role: "x" })),
      RPC_ERRORS.roleNotFound,
    ],
    [
      () =>
        auth.revokePermission(
          create(AuthRoleRevokePermissionRequestSchema, { role: "reader", key: encodeLatin1("a") }),
        ),
      RPC_ERRORS.permissionNotGranted,
    ],
    [() => auth.getUserRoles("x"), RPC_ERRORS.userNotFound],
    [() => auth.getRolePermissions("x"), RPC_ERRORS.roleNotFound],
  ];
  for (const [act, refusal] of rejections) expect(act).toThrow(refusal);
  // Granting a role that the user already has succeeds and changes nothing.
  auth.grantRole("alice", "reader");
  expect(auth.revision).toBe(before);
});

test("while auth is disabled, the root user and role can be deleted", () => {
  const { auth, add } = store();
  add("root");
  auth.grantRole("root", "root");
  auth.addRole("root");
  auth.revokeRole("root", "root");
  auth.deleteRole("root");
  auth.deleteUser("root");
  expect([auth.userNames, auth.roleNames]).toEqual([[], []]);
});

test("deleting a role revokes it from its users", () => {
  const { auth, backend } = createEnabledStore();
  auth.deleteRole("reader");
  expect(auth.getUserRoles("alice")).toEqual([]);
  expect(openStore(backend).auth.getUserRoles("alice")).toEqual([]);
  expect(() => {
    auth.checkRead(auth.createCaller("alice"), encodeLatin1("a"));
  }).toThrow(RPC_ERRORS.permissionDenied);
});

test("permissions are sorted by key, and a grant can replace only a key's first one, as in etcd", () => {
  const { auth, backend, grant } = store();
  auth.addRole("r");
  grant("r", read, "k", "p");
  grant("r", read, "k", "m");
  grant("r", write, "b");
  grant("r", readwrite, "k", "p");
  grant("r", readwrite, "k", "m");
  const listPermissions = (): unknown =>
    auth
      .getRolePermissions("r")
      .map(({ permType, key, rangeEnd }) => [
        permType,
        `${String.fromCharCode(...key)}-${String.fromCharCode(...rangeEnd)}`,
      ]);
  expect(listPermissions()).toEqual([
    [write, "b-"],
    [readwrite, "k-p"],
    [read, "k-m"],
    [readwrite, "k-m"],
  ]);
  expect(readStored(backend, "authRoles")).toEqual([
    [
      "r",
      `0a0172${[`0801${toHex("\x12\x01b")}`, `0802${toHex("\x12\x01k\x1a\x01p")}`, toHex("\x12\x01k\x1a\x01m"), `0802${toHex("\x12\x01k\x1a\x01m")}`].map((perm) => `12${(perm.length / 2).toString(16).padStart(2, "0")}${perm}`).join("")}`,
    ],
  ]);
  auth.revokePermission(
    create(AuthRoleRevokePermissionRequestSchema, {
      role: "r",
      key: encodeLatin1("k"),
      rangeEnd: encodeLatin1("m"),
    }),
  );
  expect(listPermissions()).toEqual([
    [write, "b-"],
    [readwrite, "k-p"],
  ]);
});

test("a plain password from etcd 3.4 is hashed, a hash is kept, and a no-password user gets none", () => {
  const { auth, add } = createEnabledStore();
  const getHash = (name: string): string => auth.getPasswordHash(name).hash;
  auth.addUser(create(AuthUserAddRequestSchema, { name: "old", password: "secret" }));
  auth.addUser(create(AuthUserAddRequestSchema, { name: "both", password: "secret", hashedPassword: HASH }));
  auth.addUser(create(AuthUserAddRequestSchema, { name: "empty" }));
  expect([getHash("old"), getHash("both"), getHash("empty")]).toEqual(["hash of secret", "$2a$10$hash", ""]);
  auth.changePassword(create(AuthUserChangePasswordRequestSchema, { name: "both", password: "other" }));
  expect(getHash("both")).toBe("hash of other");
  add("none", true);
  auth.changePassword(create(AuthUserChangePasswordRequestSchema, { name: "none", password: "secret" }));
  expect(() => getHash("none")).toThrow(RPC_ERRORS.noPasswordUser);
  expect(() => getHash("x")).toThrow(RPC_ERRORS.authFailed);
  auth.disable();
  expect(() => getHash("old")).toThrow(RPC_ERRORS.authNotEnabled);
});

test("a token is valid until it idles out, its user is changed or deleted, or auth is disabled", () => {
  const { auth, add } = createEnabledStore();
  add("none", true);
  expect(auth.authenticate("alice", "AbC", 18, 0)).toBe("AbC.17");
  // etcd 3.5 and etcd 3.4 give the same token different indexes.
  for (const token of ["AbC.17", "AbC.18"]) {
    expect(auth.resolveToken(token, 0)).toEqual({ username: "alice", authRevision: auth.revision });
  }
  for (const token of ["AbC.16", "AbC.19", "AbC", ""]) {
    expect(() => auth.resolveToken(token, 0)).toThrow(RPC_ERRORS.invalidAuthToken);
  }
  for (const name of ["x", "none"])
    expect(() => auth.authenticate(name, "p", 1, 0)).toThrow(RPC_ERRORS.authFailed);
  expect(() => auth.resolveToken("AbC.17", 1000)).toThrow(RPC_ERRORS.invalidAuthToken);
  auth.authenticate("alice", "D", 18, 0);
  auth.changePassword(create(AuthUserChangePasswordRequestSchema, { name: "alice", hashedPassword: HASH }));
  expect(() => auth.resolveToken("D.18", 0)).toThrow(RPC_ERRORS.invalidAuthToken);
  auth.authenticate("alice", "E", 19, 0);
  auth.deleteUser("alice");
  expect(() => auth.resolveToken("E.19", 0)).toThrow(RPC_ERRORS.invalidAuthToken);
  auth.authenticate("root", "F", 20, 0);
  auth.disable();
  expect(() => auth.authenticate("root", "G", 21, 0)).toThrow(RPC_ERRORS.authNotEnabled);
  auth.enable();
  expect(() => auth.resolveToken("F.20", 0)).toThrow(RPC_ERRORS.invalidAuthToken);
});

test("simple tokens survive a snapshot while auth stays enabled, and fail under another token type", () => {
  const tokens = new SimpleTokens(1000);
  const { backend, add } = store();
  add("root");
  const { auth } = openStore(backend, tokens);
  auth.grantRole("root", "root");
  auth.enable();
  auth.authenticate("root", "A", 1, 0);
  expect(openStore(backend, tokens).auth.resolveToken("A.1", 0).username).toBe("root");
  openStore(new MemoryBackend(), tokens);
  expect(tokens.size).toBe(0);
  const other = new AuthStore(backend, { tokens: undefined, hashPassword: () => "" });
  expect(other.authenticate("root", "A", 1, 0)).toBe("");
  expect(() => other.resolveToken("A.1", 0)).toThrow(RPC_ERRORS.invalidAuthToken);
});

test("key access follows the caller's roles, and an outdated auth revision is rejected", () => {
  const { auth, grant } = createEnabledStore();
  const alice = auth.createCaller("alice");
  const key = encodeLatin1("b");
  auth.checkRead(alice, key);
  auth.checkRead(alice, key, encodeLatin1("c"));
  auth.checkKey(alice, "read", "b");
  auth.checkWrite(auth.createCaller("root"), key, encodeLatin1("\0"));
  expect(() => {
    auth.checkWrite(alice, key);
  }).toThrow(RPC_ERRORS.permissionDenied);
  expect(() => {
    auth.checkRead(alice, key, encodeLatin1("c\0"));
  }).toThrow(RPC_ERRORS.permissionDenied);
  expect(() => {
    auth.checkRead(NOBODY, key);
  }).toThrow(RPC_ERRORS.userEmpty);
  expect(() => {
    auth.checkRead(auth.createCaller("x"), key);
  }).toThrow(RPC_ERRORS.permissionDenied);
  grant("reader", readwrite, "b");
  expect(() => {
    auth.checkRead(alice, key);
  }).toThrow(RPC_ERRORS.authOldRevision);
  auth.checkWrite(auth.createCaller("alice"), key);
  auth.disable();
  auth.checkWrite(NOBODY, key);
});

test("admin operations require the root role, regardless of the caller's auth revision", () => {
  const { auth, grant } = createEnabledStore();
  const root = auth.createCaller("root");
  grant("reader", read, "z");
  auth.checkAdmin(root);
  const check = (name: string) => (): void => {
    auth.checkAdmin(auth.createCaller(name));
  };
  expect(check("alice")).toThrow(RPC_ERRORS.permissionDenied);
  expect(check("x")).toThrow(RPC_ERRORS.userNotFound);
  expect(check("")).toThrow(RPC_ERRORS.userEmpty);
  expect(["root", "alice", "x", ""].map((name) => auth.isAdmin(auth.createCaller(name)))).toEqual([
    true,
    false,
    false,
    false,
  ]);
  expect(["reader", "root"].map((role) => auth.hasRole("alice", role))).toEqual([true, false]);
  auth.disable();
  check("")();
  expect(auth.isAdmin(NOBODY)).toBe(true);
});

// Observed in etcd 3.4.23. A stable sort would keep the readwrite permission next to the new one.
test("a grant narrows the same permission as in etcd, among 13 with equal keys", () => {
  const { auth, grant } = store();
  auth.addRole("r");
  for (const [at, key] of Array.from("0000111222332").entries())
    grant("r", readwrite, key, `${key}${10 + at}`);
  grant("r", read, "1", "116");
  expect(auth.getRolePermissions("r")).toHaveLength(13);
});

const revokeFromReader = (auth: AuthStore, key: string, rangeEnd: string): void =>
  auth.revokePermission(
    create(AuthRoleRevokePermissionRequestSchema, {
      role: "reader",
      key: encodeLatin1(key),
      rangeEnd: encodeLatin1(rangeEnd),
    }),
  );

test.for<[string, (made: Store) => void]>([
  ["deleting the user", ({ auth }) => auth.deleteUser("alice")],
  ["revoking the role", ({ auth }) => auth.revokeRole("alice", "reader")],
  ["deleting the role", ({ auth }) => auth.deleteRole("reader")],
  ["revoking the permission", ({ auth }) => revokeFromReader(auth, "a", "c")],
  ["making the permission write-only", ({ grant }) => grant("reader", write, "a", "c")],
])("%s ends a user's access at once, and also after a restart", ([, change]) => {
  const made = createEnabledStore();
  const before = made.auth.createCaller("alice");
  made.auth.checkKey(before, "read", "b");
  change(made);
  for (const { auth } of [made, openStore(made.backend)]) {
    expect(() => auth.checkKey(before, "read", "b")).toThrow(RPC_ERRORS.authOldRevision);
    expect(() => auth.checkKey(auth.createCaller("alice"), "read", "b")).toThrow(RPC_ERRORS.permissionDenied);
  }
});

test("a password change outdates the callers who logged in before it, and survives a restart", () => {
  const { auth, backend } = createEnabledStore();
  const before = auth.createCaller("alice");
  auth.changePassword(create(AuthUserChangePasswordRequestSchema, { name: "alice", password: "new" }));
  expect(() => auth.checkKey(before, "read", "b")).toThrow(RPC_ERRORS.authOldRevision);
  expect(openStore(backend).auth.getPasswordHash("alice")).toEqual({
    hash: "hash of new",
    revision: before.authRevision + 1,
  });
});

test("deleted users and roles stay deleted after a restart", () => {
  const { auth, backend } = createEnabledStore();
  auth.deleteUser("alice");
  auth.deleteRole("reader");
  const again = openStore(backend).auth;
  expect([again.userNames, again.roleNames]).toEqual([["root"], []]);
});

test("a revocation removes only the role or the permission that it names", () => {
  const { auth, grant } = createEnabledStore();
  grant("reader", read, "a", "d");
  grant("reader", read, "b", "c");
  revokeFromReader(auth, "a", "c");
  expect(
    auth.getRolePermissions("reader").map(({ key, rangeEnd }) => String.fromCharCode(...key, ...rangeEnd)),
  ).toEqual(["ad", "bc"]);
  auth.grantRole("alice", "root");
  auth.grantRole("root", "reader");
  auth.revokeRole("alice", "root");
  auth.revokeRole("root", "reader");
  expect([auth.getUserRoles("alice"), auth.getUserRoles("root")]).toEqual([["reader"], ["root"]]);
});

test("a permission for one key does not give access to the keys after it", () => {
  const { auth, grant } = createEnabledStore();
  grant("reader", write, "K");
  const alice = auth.createCaller("alice");
  auth.checkKey(alice, "write", "K");
  expect(() => auth.checkKey(alice, "write", "K\0")).toThrow(RPC_ERRORS.permissionDenied);
  expect(() => auth.checkWrite(alice, encodeLatin1("K"), encodeLatin1("L"))).toThrow(
    RPC_ERRORS.permissionDenied,
  );
});

test("an anonymous caller passes the checks for a user and for keys only while auth is disabled", () => {
  const { auth } = createEnabledStore();
  auth.checkUser(auth.createCaller("alice"));
  const checks = [
    () => auth.checkUser(NOBODY),
    () => auth.checkKey(NOBODY, "write", "a"),
    () => auth.checkRead(NOBODY, encodeLatin1("a")),
  ];
  for (const check of checks) expect(check).toThrow(RPC_ERRORS.userEmpty);
  auth.disable();
  for (const check of checks) expect(check).not.toThrow();
});

test("hasToken is true only for a simple token that was assigned and has not expired", () => {
  const { auth } = createEnabledStore();
  const token = auth.authenticate("alice", "A", 5, 0);
  expect([auth.hasToken(token, 0), auth.hasToken("B.4", 0), auth.hasToken(token, 1000)]).toEqual([
    true,
    false,
    false,
  ]);
});

test("users can be changed and auth can be disabled on a member that uses JWTs", () => {
  const auth = new AuthStore(createEnabledStore().backend, { tokens: undefined, hashPassword: () => "" });
  expect(auth.hasToken("A.1", 0)).toBe(false);
  auth.changePassword(create(AuthUserChangePasswordRequestSchema, { name: "alice", hashedPassword: HASH }));
  auth.deleteUser("alice");
  auth.disable();
  expect([auth.userNames, auth.isEnabled]).toEqual([["root"], false]);
});

test("adding a user, a role or a permission raises the auth revision by one, as on etcd members", () => {
  const { auth, add, grant } = store();
  const changes = [
    () => add("bob"),
    () => auth.addRole("r"),
    () => grant("r", read, "a"),
    () => auth.grantRole("bob", "r"),
  ];
  for (const [earlier, change] of changes.entries()) {
    change();
    expect(auth.revision).toBe(2 + earlier);
  }
});

test("a user that an old etcd stored without options logs in with a password", () => {
  const { backend } = createEnabledStore();
  backend.put(
    "authUsers",
    "old",
    encodeMessage(UserSchema, { name: encodeLatin1("old"), password: encodeLatin1("hash") }),
  );
  expect(openStore(backend).auth.getPasswordHash("old").hash).toBe("hash");
});

test("a grant replaces a permission only if both the key and the range end are the same", () => {
  const { auth, grant } = createEnabledStore();
  grant("reader", write, "A", "c");
  grant("reader", write, "a", "b");
  auth.checkRead(auth.createCaller("alice"), encodeLatin1("a"), encodeLatin1("c"));
  expect(auth.getRolePermissions("reader")).toHaveLength(3);
});
