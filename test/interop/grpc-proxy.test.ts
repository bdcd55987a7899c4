/** The same etcdctl commands print the same through our gRPC proxy and etcd's, in front of a real etcd. */
import { describe, expect, test } from "vitest";
import { must } from "../../src/lib/assert.ts";
import { both, type EtcdBinaries, etcd35, quorateNode } from "./support/binaries.ts";
import { etcdctl, startLoner } from "./support/etcd.ts";
import { startGrpcProxy } from "./support/grpc-proxy.ts";
import { openLab } from "./support/lab.ts";
import { type Script, scripts, type Typed, typeScript } from "./v3-etcdctl/session.ts";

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
      for (const page of ["/health", "/proxy/health"])
        lines.push(await (await fetch(`${url}${page}`)).text());
      return lines;
    };
    expect(await printed(ours, "a")).toEqual(await printed(etcd, "b"));
  },
);

/** The scripts in which a proxy does more than forward. */
const TYPED = ["kv", "streams", "txn"];

const shown = (typed: readonly Typed[]): string =>
  typed.map(({ command, printed }) => `$ ${command}\n${printed}\n`).join("\n");

describe.concurrent("etcdctl prints", () => {
  const named = (name: string): Script =>
    must(
      scripts.find((script) => script.name === name),
      () => `no script ${name}`,
    );

  test.for(TYPED)(
    "through our proxy to a quorate node what it does at an etcd: %s",
    async (name, context) => {
      const [lab, [etcd, ours]] = openLab(context, both(etcd35, quorateNode));
      const front = async (endpoints: readonly string[]): Promise<string> =>
        // This matches the members' limit, so that the members reject oversized requests.
        (await startGrpcProxy(lab, ours, endpoints, ["--max-send-bytes=2097152"])).url;
      const [expected, actual] = await Promise.all([
        typeScript(lab, "real", etcd, etcd.etcdctl, named(name)),
        typeScript(lab, "ours", ours, etcd.etcdctl, named(name), front),
      ]);
      expect(shown(actual)).toBe(shown(expected));
    },
  );

  test("through etcd's proxy to a quorate node what it does to an etcd", async (context) => {
    const [lab, [etcd, ours]] = openLab(context, both(etcd35, quorateNode));
    const front = async (endpoints: readonly string[]): Promise<string> =>
      (await startGrpcProxy(lab, etcd, endpoints)).url;
    const [expected, actual] = await Promise.all([
      typeScript(lab, "real", etcd, etcd.etcdctl, named("streams"), front),
      typeScript(lab, "ours", ours, etcd.etcdctl, named("streams"), front),
    ]);
    expect(shown(actual)).toBe(shown(expected));
  });
});
