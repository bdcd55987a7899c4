/** Requires the root role, or a login, for operations that are not authorized when a log entry is applied. */

import type { Caller } from "#node/state/auth/caller.ts";
import type { Call } from "#wire/grpc/service.ts";
import { isAtLeast } from "#wire/proto/etcd-version.ts";
import { RPC_ERRORS, RpcError } from "#wire/proto/rpc-error.ts";
import type { Authenticator } from "./authenticator.ts";
import type { V3NodePort } from "./node-port.ts";

export class RootOnly {
  readonly #node: V3NodePort;
  readonly #authenticator: Authenticator;

  constructor(node: V3NodePort, authenticator: Authenticator) {
    this.#node = node;
    this.#authenticator = authenticator;
  }

  /** Passes if auth is disabled. @throws RpcError userEmpty, userNotFound, permissionDenied, invalidAuthToken */
  async check(call: Call): Promise<void> {
    if (!this.#node.machine.auth.isEnabled) return;
    const caller: Caller = await this.#authenticator.callerOf(call);
    this.#node.machine.auth.checkAdmin(caller);
  }

  /** Passes without credentials, but not with wrong ones. @throws RpcError invalidAuthToken */
  async checkToken(call: Call): Promise<void> {
    await this.#authenticator.callerOf(call);
  }

  /** etcd 3.6 shows its status, members and alarms only to users. @throws RpcError userEmpty, invalidAuthToken */
  async checkLoginSince36(call: Call): Promise<void> {
    if (!isAtLeast(this.#node.serverVersion, "3.6")) return;
    const caller = await this.#authenticator.callerOf(call);
    this.#node.machine.auth.checkUser(caller);
  }

  /** Like `check`, but throws the untranslated errors that etcd's maintenance service returns before 3.6. */
  async checkForMaintenance(call: Call): Promise<void> {
    try {
      await this.check(call);
    } catch (error) {
      if (isAtLeast(this.#node.serverVersion, "3.6")) throw error;
      throw error instanceof RpcError ? (UNTRANSLATED.get(error) ?? error) : error;
    }
  }
}

const UNTRANSLATED: ReadonlyMap<RpcError, RpcError> = new Map([
  [RPC_ERRORS.userEmpty, RPC_ERRORS.maintenanceUserEmpty],
  [RPC_ERRORS.permissionDenied, RPC_ERRORS.maintenancePermissionDenied],
  [RPC_ERRORS.invalidAuthToken, RPC_ERRORS.maintenanceInvalidToken],
  [RPC_ERRORS.userNotFound, RPC_ERRORS.maintenanceUserNotFound],
]);
