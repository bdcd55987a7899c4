/** Runs the scripts with etcd 3.6 and 3.7, then with a quorate node as the server, then with `quorate ctl` as the client. */
import { dirname, join } from "node:path";
import { describe, expect, test } from "vitest";
import { startHostedCtl } from "#test/e2e/cli/ctl/host.ts";
import {
  type EtcdBinaries,
  etcd36,
  etcd37,
  pinQuorateTo,
  requireBoth,
  withPresentedVersion,
} from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { shareAcrossTests } from "#test/support/lab/shared.ts";
import {
  getReferenceTranscript,
  keepCommonOutput,
  pairTranscripts,
  selectScripts,
  withRepeatedTerm,
} from "./compare.ts";
import { CTL_36 } from "./known.ts";
import { type CommandOutput, readScripts, runScript, type Script, scripts } from "./session.ts";

const SCRIPTS_36 = [...scripts.filter(({ name }) => name !== "snapshot"), ...readScripts("scripts-36")];
const SCRIPTS_37 = [...SCRIPTS_36, ...readScripts("scripts-37")];
const sharedCtl = shareAcrossTests(startHostedCtl);

const withTools = (script: Script, { etcd }: EtcdBinaries, more = {}): Script => ({
  ...script,
  variables: { ETCDUTL: join(dirname(etcd), "etcdutl"), ...more },
});

/** The output that differs on purpose: the warning before a range is deleted, the help, and the prefix of a rejected snapshot. */
const LISTED = [
  /^Warning: Keys between .*\n/gm,
  /^(?:Usage:|NAME:|Run 'etcdctl --help')[^]*?(?=^\(exit)/gm,
  /rpc error: code = \w+ desc = (?=.*\n\(exit 5\))/g,
];

/** Go's protobuf library doubles this space in some builds of etcdctl, to keep its text format unstable on purpose. */
const RANDOM_SPACE = /(?<=^memberID:\S+ ) (?=alarm:)/gm;

function toComparable(typed: CommandOutput): CommandOutput {
  const { command, printed } = keepCommonOutput(typed);
  return {
    command,
    printed: [...LISTED, RANDOM_SPACE].reduce((rest, text) => rest.replaceAll(text, ""), printed),
  };
}

// These scripts show what each version has changed. presented.test.ts runs "additions" with 3.6, and
// "range-stream" with 3.7.
describe.for([
  ["3.6", etcd36, selectScripts(SCRIPTS_36, "snapshot")],
  ["3.7", etcd37, selectScripts(SCRIPTS_37, "additions", "watch")],
] as const)("version %s", ([minor, found, all]) => {
  describe("node", () => {
    test.concurrent.for(all)("matches etcd on the etcdctl script $name", async (script, context) => {
      const [lab, [etcd, node]] = openLab(context, requireBoth(found, pinQuorateTo(minor)));
      const [theirs, own] = await Promise.all([
        getReferenceTranscript(lab, etcd, withTools(script, etcd)),
        runScript(lab, "ours", node, etcd.etcdctl, withTools(script, etcd)),
      ]);
      const { expected, actual } = pairTranscripts(script, theirs, own, []);
      expect(actual).toBe(withPresentedVersion(expected, etcd));
    });
  });

  describe("ctl", () => {
    test.concurrent.for(all)("prints the same as etcdctl for the script $name", async (script, context) => {
      const [lab, etcd] = openLab(context, found);
      const pinned = withTools(script, etcd, { ETCDCTL_OUTPUT_VERSION: minor });
      const ctl = await sharedCtl(lab);
      const [theirs, own] = await Promise.all([
        getReferenceTranscript(lab, etcd, withTools(script, etcd)),
        runScript(lab, "ctl", { ...etcd, version: `${etcd.version}-ctl` }, ctl, pinned),
      ]);
      const { expected, actual } = pairTranscripts(
        script,
        theirs.map(withRepeatedTerm).map(toComparable),
        own.map(toComparable),
        CTL_36,
      );
      expect(actual).toBe(expected);
    });
  });
});
