/**
 * Runs the scripts of `v3-etcdctl` with etcdctl 3.5 and with `quorate ctl`, each against its own etcd. Output and exit
 * codes must match. The comparison ignores our hints, etcdctl's log, its help after a wrong flag, and `stty` errors.
 */
import { describe, expect, test } from "vitest";
import { hostedCtl } from "./ctl/host.ts";
import { etcd35 } from "./support/binaries.ts";
import { openLab } from "./support/lab.ts";
import { compareScripts, referenceTranscript, transcripts } from "./v3-etcdctl/compare.ts";
import { CTL } from "./v3-etcdctl/known.ts";
import { scripts, type Typed, typeScript } from "./v3-etcdctl/session.ts";

describe("etcdctl 3.5 against a quorate node", () => {
  compareScripts(etcd35, []);
});

test.concurrent.for(scripts)("$name", async (script, context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const [theirs, own] = await Promise.all([
    referenceTranscript(lab, etcd, script),
    typeScript(lab, "ctl", { ...etcd, version: "its-own" }, await hostedCtl(lab), script),
  ]);
  const { expected, actual } = transcripts(script, theirs.map(common), own.map(common), CTL);
  expect(actual).toBe(expected);
});

const ALONE = [
  /^ *(?:1 )?(?:\{"level":|hint: |In etcd v3\.6, the operation will).*\n?/gm,
  /^Deprecated: Use `etcdutl .*\n\n/gm,
  /^(?:Password.*: )?stty: .*\n\n?/gm,
];

function common({ command, printed }: Typed): Typed {
  const once = printed.replaceAll(/^(Error: .*)\n(?:NAME:\n[^]*?\n|Run .* for usage\.)\n\1$/gm, "$1");
  const text = ALONE.reduce((rest, alone) => rest.replaceAll(alone, ""), once);
  return { command, printed: text.replaceAll("quorate ctl", "etcdctl").trimEnd() };
}
