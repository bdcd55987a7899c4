/**
 * A keyspace on a single member, without failover. The failover's probes would fail in a test that moves the clock or
 * blocks its process.
 */
import { EtcdKeyspace } from "#etcd-api/client/etcd-keyspace.ts";
import type { Keyspace } from "#etcd-api/client/keyspace.ts";
import { MemberConnection } from "#etcd-api/client/member-connection.ts";

const TIMEOUT_MS = 24 * 3_600_000;

export function openSingleMemberKeyspace(endpoint: string): Keyspace {
  const member = new MemberConnection(endpoint, {});
  return new EtcdKeyspace({
    call: (method, request) => member.call(method, request, performance.now() + TIMEOUT_MS),
    async *stream(method, request, signal) {
      const stream = await member.stream(method, signal);
      stream.write(request);
      yield* stream;
    },
    close: () => member.close(),
  });
}
