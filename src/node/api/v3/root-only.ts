/** Requires the root role for operations that are not authorized when a log entry is applied. */

import type { Call } from "../../../wire/grpc/service.ts";
import { RPC_ERRORS, RpcError } from "../../../wire/proto/rpc-error.ts";
import type { Caller } from "../../state/auth/caller.ts";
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

  /** Like `check`, but throws the untranslated errors that etcd's maintenance service returns. */
  async checkForMaintenance(call: Call): Promise<void> {
    try {
      await this.check(call);
    } catch (error) {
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
