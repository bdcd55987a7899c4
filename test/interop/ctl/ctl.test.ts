/**
 * Runs the scripts of `v3-etcdctl` with etcdctl 3.5 and with `quorate ctl`, each against its own etcd. Output and exit
 * codes must match. The comparison ignores our hints, etcdctl's log, its help after a wrong flag, and `stty` errors.
 * The scripts also run against a quorate node here, so that each reference is recorded once.
 */
import { describe, expect, test } from "vitest";
import { etcd35 } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { shared } from "#test/support/lab/shared.ts";
import { common, compareScripts, referenceTranscript, transcripts } from "../v3/etcdctl/compare.ts";
import { CTL } from "../v3/etcdctl/known.ts";
import { scripts, typeScript } from "../v3/etcdctl/session.ts";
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
