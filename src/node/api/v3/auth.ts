/**
 * `etcdserverpb.Auth`. Requests go through the log, so that all members agree. Passwords are hashed and compared
 * beforehand, off the main thread. Source: etcd `server/etcdserver/api/v3rpc/auth.go`,
 * `server/etcdserver/v3_server.go`.
 */

import { create, type DescMessage, type DescMethodUnary } from "@bufbuild/protobuf";
import { type GenMessage } from "@bufbuild/protobuf/codegenv2";
import { customAlphabet } from "nanoid";
import { isVersionAtLeast } from "#etcd-api/proto/etcd-version.ts";
import { Permission_Type, PermissionSchema } from "#etcd-api/proto/gen/auth_pb.ts";
import { InternalAuthenticateRequestSchema } from "#etcd-api/proto/gen/raft_internal_pb.ts";
import { Auth } from "#etcd-api/proto/gen/rpc_pb.ts";
import { Code, RPC_ERRORS, RpcError } from "#etcd-api/proto/rpc-error.ts";
import type { V3Kind, V3Requests, V3Responses } from "#etcd-api/proto/v3-requests.ts";
import { buildPasswordFields, canBeProposed } from "#etcd-core/state/old-members.ts";
import { encodeRawText } from "#lib/bytes/raw-text.ts";
import type { Lane } from "#lib/limits/scheduler.ts";
import type { V3Context } from "./context.ts";
import type { MethodTable } from "./method-table.ts";
import { withRpcErrors } from "./with-rpc-errors.ts";

/** The limit and the error message of Go's bcrypt. */
const PASSWORD_BYTES_MAX = 72;
const PASSWORD_TOO_LONG = new RpcError(Code.unknown, "bcrypt: password length exceeds 72 bytes");

const ALL_KEYS = create(PermissionSchema, {
  permType: Permission_Type.READWRITE,
  rangeEnd: Uint8Array.of(0),
});

export function addAuthService(table: MethodTable, context: V3Context): void {
  const { node, proposer, authenticator, timers, tokens } = context;

  table.unaryWithHeader(Auth.method.authenticate, async ({ name, password }, { lane }) => {
    await node.linearize();
    for (;;) {
      const revision = await checkPassword(context, name, password, lane);
      if (tokens.simple === undefined && tokens.jwt === undefined) throw RPC_ERRORS.authFailed;
      const request = create(InternalAuthenticateRequestSchema, { name, simpleToken: newTokenPrefix() });
      const response = await timers.timeRequest("authenticate", () => node.propose("authenticate", request));
      // The auth data changed after the password check, so the password may no longer be valid. Check it again.
      if (node.machine.auth.revision !== revision) continue;
      return tokens.jwt === undefined
        ? response
        : { ...response, token: await tokens.jwt.sign(name, revision) };
    }
  });

  table.unaryWithHeader(Auth.method.authStatus, async (request, call) => {
    const isPublic = isVersionAtLeast(node.serverVersion, "3.7");
    if (!isPublic && canBeProposed("authStatus", node.clusterVersion))
      return proposer.propose("authStatus", request, call);
    // Read locally instead of proposing, because an AuthStatus entry in the log crashes every etcd 3.4 member.
    await node.linearize();
    // Since etcd 3.7 the status needs no credentials, but invalid credentials are still rejected.
    await (isPublic ? authenticator.identifyCaller(call) : authenticator.requireRoot(call));
    const { isEnabled, revision } = node.machine.auth;
    return { enabled: isEnabled, authRevision: BigInt(revision) };
  });

  table.unaryWithHeader(Auth.method.userAdd, async (request, call) => {
    const fields =
      request.options?.noPassword === true ? {} : await hashPasswordFields(context, request.password);
    return proposer.propose("authUserAdd", { ...request, ...fields }, call);
  });

  table.unaryWithHeader(Auth.method.userChangePassword, async (request, call) => {
    const fields = request.password === "" ? {} : await hashPasswordFields(context, request.password);
    return proposer.propose("authUserChangePassword", { ...request, ...fields }, call);
  });

  table.unaryWithHeader(Auth.method.roleGet, async (request, call) => {
    const response = await proposer.propose("authRoleGet", request, call);
    // Since etcd 3.6, the root role is shown with access to all keys, whatever permissions were granted to it.
    const showsAll = request.role === "root" && isVersionAtLeast(node.serverVersion, "3.6");
    return showsAll ? { ...response, perm: [ALL_KEYS] } : response;
  });

  /** Adds a method whose request is proposed unchanged. */
  const addProposedMethod = <K extends Extract<V3Kind, `auth${string}`>>(
    method: DescMethodUnary<GenMessage<V3Requests[K]>, GenMessage<V3Responses[K]>>,
    kind: K,
  ): void =>
    table.unaryWithHeader<DescMessage, DescMessage>(method, (request, call) =>
      proposer.propose(kind, request as V3Requests[K], call),
    );
  addProposedMethod(Auth.method.authEnable, "authEnable");
  addProposedMethod(Auth.method.authDisable, "authDisable");
  addProposedMethod(Auth.method.userGet, "authUserGet");
  addProposedMethod(Auth.method.userList, "authUserList");
  addProposedMethod(Auth.method.userDelete, "authUserDelete");
  addProposedMethod(Auth.method.userGrantRole, "authUserGrantRole");
  addProposedMethod(Auth.method.userRevokeRole, "authUserRevokeRole");
  addProposedMethod(Auth.method.roleAdd, "authRoleAdd");
  addProposedMethod(Auth.method.roleList, "authRoleList");
  addProposedMethod(Auth.method.roleDelete, "authRoleDelete");
  addProposedMethod(Auth.method.roleGrantPermission, "authRoleGrantPermission");
  addProposedMethod(Auth.method.roleRevokePermission, "authRoleRevokePermission");
}

/**
 * Checks a user's password.
 * @returns The auth revision at the time of the check.
 * @throws RpcError authNotEnabled, authFailed, noPasswordUser
 */
async function checkPassword(
  { node, passwords, logger }: V3Context,
  name: string,
  password: string,
  lane: Lane,
): Promise<number> {
  try {
    const { hash, revision } = node.machine.auth.getPasswordHash(name);
    if (!(await withRpcErrors(Promise.resolve(passwords.matches(password, hash, lane)))))
      throw RPC_ERRORS.authFailed;
    return revision;
  } catch (error) {
    if (error instanceof RpcError && error !== RPC_ERRORS.authNotEnabled)
      logger.warn({ user: name, error }, "invalid authentication was requested");
    throw error;
  }
}

async function hashPasswordFields(
  { node, passwords }: V3Context,
  password: string,
): Promise<ReturnType<typeof buildPasswordFields>> {
  if (encodeRawText(password).length > PASSWORD_BYTES_MAX) throw PASSWORD_TOO_LONG;
  const hash = await withRpcErrors(passwords.hash(password));
  return buildPasswordFields(password, Buffer.from(hash).toString("base64"), node.clusterVersion);
}

const LETTERS = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
const LENGTH = 16;

/** The random part of a simple token. Source: etcd `server/auth/simple_token.go` (genTokenPrefix). */
export const newTokenPrefix: () => string = customAlphabet(LETTERS, LENGTH);
