/** Runs the scripts with etcd 3.6 and 3.7, then with a quorate node as the server, then with `quorate ctl` as the client. */
import { dirname, join } from "node:path";
import { describe, expect, test } from "vitest";
import { hostedCtl } from "#test/interop/ctl/host.ts";
import { both, type EtcdBinaries, etcd36, etcd37, quorateAs } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { shared } from "#test/support/lab/shared.ts";
import { common, referenceTranscript, transcripts } from "./compare.ts";
import { CTL_36 } from "./known.ts";
import { type Script, scripts, scriptsIn, type Typed, typeScript } from "./session.ts";

const SCRIPTS_36 = [...scripts.filter(({ name }) => name !== "snapshot"), ...scriptsIn("scripts-36")];
const sharedCtl = shared(hostedCtl);

const withTools = (script: Script, { etcd }: EtcdBinaries, more = {}): Script => ({
  ...script,
  variables: { ETCDUTL: join(dirname(etcd), "etcdutl"), ...more },
});

/** The output that docs/reference/etcd-3.6-3.7.md lists as different. */
const LISTED = [
  /^Warning: Keys between .*\n/gm,
  /^(?:Usage:|NAME:|Run 'etcdctl --help')[^]*?(?=^\(exit)/gm,
  /rpc error: code = \w+ desc = (?=.*\n\(exit 5\))/g,
];

/** Go's protobuf library doubles this space in some builds of etcdctl, to keep its text format unstable on purpose. */
const RANDOM_SPACE = /(?<=^memberID:\S+ ) (?=alarm:)/gm;

function comparable(typed: Typed): Typed {
  const { command, printed } = common(typed);
  return {
    command,
    printed: [...LISTED, RANDOM_SPACE].reduce((rest, text) => rest.replaceAll(text, ""), printed),
  };
}

describe.for([
  ["3.6", etcd36, SCRIPTS_36],
  ["3.7", etcd37, [...SCRIPTS_36, ...scriptsIn("scripts-37")]],
] as const)("version %s", ([minor, found, all]) => {
  describe("node", () => {
    test.concurrent.for(all)("matches etcd on the etcdctl script $name", async (script, context) => {
      const [lab, [etcd, node]] = openLab(context, both(found, quorateAs(minor)));
      const [theirs, own] = await Promise.all([
        referenceTranscript(lab, etcd, withTools(script, etcd)),
        typeScript(lab, "ours", node, etcd.etcdctl, withTools(script, etcd)),
      ]);
      const { expected, actual } = transcripts(script, theirs, own, []);
      expect(actual).toBe(expected);
    });
  });

  describe("ctl", () => {
    test.concurrent.for(all)("prints the same as etcdctl for the script $name", async (script, context) => {
      const [lab, etcd] = openLab(context, found);
      const pinned = withTools(script, etcd, { ETCDCTL_OUTPUT_VERSION: minor });
      const [theirs, own] = await Promise.all([
        referenceTranscript(lab, etcd, withTools(script, etcd)),
        typeScript(lab, "ctl", { ...etcd, version: `${etcd.version}-ctl` }, await sharedCtl(lab), pinned),
      ]);
      const { expected, actual } = transcripts(script, theirs.map(comparable), own.map(comparable), CTL_36);
      expect(actual).toBe(expected);
    });
  });
});
