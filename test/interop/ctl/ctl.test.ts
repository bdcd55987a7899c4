/**
 * Runs the scripts of `v3-etcdctl` with etcdctl 3.5 and with `quorate ctl`, each against its own etcd. Output and exit
 * codes must match. The comparison ignores our hints, etcdctl's log, its help after a wrong flag, and `stty` errors.
 * The scripts also run against a quorate node and through gRPC proxies here, so that each reference is recorded once.
 */
import { describe, expect, test } from "vitest";
import { must } from "#lib/assert.ts";
import { both, etcd35, quorateNode } from "#test/support/lab/binaries.ts";
import { startGrpcProxy } from "#test/support/lab/grpc-proxy.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { shared } from "#test/support/lab/shared.ts";
import { common, compareScripts, referenceTranscript, transcripts } from "../v3/etcdctl/compare.ts";
import { CTL } from "../v3/etcdctl/known.ts";
import { type Script, scripts, type Typed, typeScript } from "../v3/etcdctl/session.ts";
import { hostedCtl } from "./host.ts";

const sharedCtl = shared(hostedCtl);

describe("etcdctl 3.5 against a quorate node", () => {
  compareScripts(etcd35, []);
});

test.concurrent.for(scripts)("quorate ctl matches etcdctl on the script $name", async (script, context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const [theirs, own] = await Promise.all([
    referenceTranscript(lab, etcd, script),
    typeScript(lab, "ctl", { ...etcd, version: "its-own" }, await sharedCtl(lab), script),
  ]);
  const { expected, actual } = transcripts(script, theirs.map(common), own.map(common), CTL);
  expect(actual).toBe(expected);
});

/** The scripts in which a proxy does more than forward. */
const PROXIED = ["kv", "streams", "txn"];

const shown = (typed: readonly Typed[]): string =>
  typed.map(({ command, printed }) => `$ ${command}\n${printed}\n`).join("\n");

describe.concurrent("etcdctl prints", () => {
  const named = (name: string): Script =>
    must(
      scripts.find((script) => script.name === name),
      () => `no script ${name}`,
    );

  test.for(PROXIED)(
    "through our proxy to a quorate node what it does at an etcd: %s",
    async (name, context) => {
      const [lab, [etcd, ours]] = openLab(context, both(etcd35, quorateNode));
      const front = async (endpoints: readonly string[]): Promise<string> =>
        // This matches the members' limit, so that the members reject oversized requests.
        (await startGrpcProxy(lab, ours, endpoints, ["--max-send-bytes=2097152"])).url;
      const [expected, actual] = await Promise.all([
        referenceTranscript(lab, etcd, named(name)),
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
