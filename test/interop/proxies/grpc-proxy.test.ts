/** The same etcdctl commands print the same through our gRPC proxy and etcd's, in front of a real etcd. */
import { expect, test } from "vitest";
import { both, type EtcdBinaries, etcd35, quorateNode } from "#test/support/lab/binaries.ts";
import { etcdctl, startLoner } from "#test/support/lab/etcd.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { startGrpcProxy } from "#test/support/lab/grpc-proxy.ts";
import { openLab } from "#test/support/lab/lab.ts";

const COMMANDS = [
  ["put", "a", "1"],
  ["put", "a", "2", "--prev-kv"],
  ["get", "a", "--consistency=s"],
  ["put", "a/b", "3"],
  ["get", "a", "--prefix", "--keys-only"],
  ["get", "a", "--from-key", "--order=DESCEND", "--limit=1"],
  ["del", "a/b", "--prev-kv"],
  ["get", "a/b", "--consistency=s", "--print-value-only"],
];

/** A health check fails if its read takes more than a second. */
function healthyPage(url: string): Promise<string> {
  return eventually(`${url} answers 200`, async () => {
    const response = await fetch(url);
    const text = await response.text();
    return response.ok ? text : undefined;
  });
}

test.for([["--debug"], ["--experimental-serializable-ordering"]])(
  "what is asked through a proxy with %j is answered as through etcd's",
  async (flags, context) => {
    const [lab, [etcd, ours]] = openLab(context, both(etcd35, quorateNode));
    const printed = async (kind: EtcdBinaries, name: string): Promise<readonly string[]> => {
      const { clientUrl } = await startLoner(lab, etcd, name);
      const { url } = await startGrpcProxy(lab, kind, [clientUrl], flags);
      const lines: string[] = [];
      for (const command of COMMANDS) lines.push(await etcdctl(lab, etcd, [url], "3", ...command));
      lines.push(await etcdctl(lab, etcd, [clientUrl], "3", "get", "", "--prefix"));
      for (const page of ["/health", "/proxy/health"]) lines.push(await healthyPage(`${url}${page}`));
      return lines;
    };
    expect(await printed(ours, "a")).toEqual(await printed(etcd, "b"));
  },
);
