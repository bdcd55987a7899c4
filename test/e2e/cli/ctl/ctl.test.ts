/**
 * Runs the scripts of `v3-etcdctl` with etcdctl 3.5 and with `quorate ctl`, each against its own etcd. Output and exit
 * codes must match. The comparison ignores our hints, etcdctl's log, its help after a wrong flag, and `stty` errors.
 * The scripts also run against a quorate node here, so that each reference is recorded once.
 */
import { describe, expect, test } from "vitest";
import {
  compareScripts,
  getReferenceTranscript,
  keepCommonOutput,
  pairTranscripts,
} from "#test/e2e/node/v3/etcdctl/compare.ts";
import { CTL } from "#test/e2e/node/v3/etcdctl/known.ts";
import { runScript, scripts } from "#test/e2e/node/v3/etcdctl/session.ts";
import { etcd35 } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { shareAcrossTests } from "#test/support/lab/shared.ts";
import { startHostedCtl } from "./host.ts";

const sharedCtl = shareAcrossTests(startHostedCtl);

describe("etcdctl 3.5 against a quorate node", () => {
  compareScripts(etcd35, scripts, []);
});

test.concurrent.for(scripts)("quorate ctl matches etcdctl on the script $name", async (script, context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const ctl = await sharedCtl(lab);
  const [theirs, own] = await Promise.all([
    getReferenceTranscript(lab, etcd, script),
    runScript(lab, "ctl", { ...etcd, version: "its-own" }, ctl, script),
  ]);
  const { expected, actual } = pairTranscripts(
    script,
    theirs.map(keepCommonOutput),
    own.map(keepCommonOutput),
    CTL,
  );
  expect(actual).toBe(expected);
});
