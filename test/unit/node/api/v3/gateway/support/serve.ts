/** The gateway in front of the v3 API of a cluster of one member in memory, on a real port. */

import type { Code } from "#etcd-api/proto/rpc-error.ts";
import type { RpcType } from "#etcd-api/proto/rpc-method.ts";
import type { Methods } from "#etcd-api/server/service.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { Gateway, type JsonGatewayOptions } from "#node/api/v3/gateway/gateway.ts";
import { serveApi } from "#test/unit/node/api/v2/support/serve.ts";
import type { TestNode } from "#test/unit/node/api/v3/support/node.ts";
import { openApi } from "#test/unit/node/api/v3/support/open.ts";

/** The counters of one method. */
export interface MethodCounts {
  started: number;
  received: number;
  sent: number;
  readonly handled: Code[];
}

export interface ServedGateway {
  readonly node: TestNode;
  readonly port: number;
  readonly url: string;
  /** The counters, by method path. */
  readonly counted: ReadonlyMap<string, MethodCounts>;
}

/**
 * Serves the gateway on a free port.
 * @param methods Methods that replace the API's own, by path.
 */
export async function serveGateway(
  options: Partial<JsonGatewayOptions> = {},
  methods: Methods = new Map(),
): Promise<ServedGateway> {
  const { api, node } = openApi();
  const counted = new Map<string, MethodCounts>();
  const metrics = (path: string, _type: RpcType) => {
    const counts: MethodCounts = counted.get(path) ?? { started: 0, received: 0, sent: 0, handled: [] };
    counted.set(path, counts);
    return {
      started: () => void (counts.started += 1),
      received: () => void (counts.received += 1),
      sent: () => void (counts.sent += 1),
      handled: (code: Code) => void counts.handled.push(code),
    };
  };
  const gateway = new Gateway({
    methods: new Map([...api.methods, ...methods]),
    metrics,
    receiveBytesMax: 2_097_152,
    clientCertAuth: false,
    serverVersion: () => node.serverVersion,
    isAuthEnabled: () => node.machine.auth.isEnabled,
    logger: silentLogger,
    ...options,
  });
  const { port, url } = await serveApi({ gateway });
  return { node, port, url, counted };
}
