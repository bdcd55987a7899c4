/**
 * Runs the etcdctl scripts in `scripts` with one version of etcdctl, against a real etcd of that version and against
 * quorate. The output must be the same, except for IDs, times, ports and sizes. The tests for etcd 3.5 are in
 * `test/e2e/cli/ctl/ctl.test.ts`, which needs the same transcripts.
 */
import { expect, test } from "vitest";
import { must } from "#lib/assert.ts";
import { type EtcdBinaries, type Found, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { selectRows } from "#test/support/lab/matrix.ts";
import type { KnownDifference } from "./known.ts";
import { type CommandOutput, runScript, type Script } from "./session.ts";

const references = new Map<string, readonly CommandOutput[]>();

/** Returns what a script prints with a real etcd and its own etcdctl. Later tests in this process reuse the result. */
export async function getReferenceTranscript(
  lab: Lab,
  etcd: EtcdBinaries,
  script: Script,
): Promise<readonly CommandOutput[]> {
  const key = `${etcd.version} ${script.name}`;
  const typed = references.get(key) ?? (await runScript(lab, "real", etcd, etcd.etcdctl, script));
  references.set(key, typed);
  return typed;
}

/** Returns the named scripts, or all of them for the whole matrix. */
export function selectScripts(all: readonly Script[], ...names: readonly string[]): readonly Script[] {
  const usual = names.map((name) =>
    must(
      all.find((script) => script.name === name),
      () => `there is no script ${name}`,
    ),
  );
  return selectRows(
    usual,
    all.filter((script) => !usual.includes(script)),
  );
}

/** Declares a test for each script. @param known The allowed differences. */
export function compareScripts(
  found: Found<EtcdBinaries>,
  scripts: readonly Script[],
  known: readonly KnownDifference[],
): void {
  test.concurrent.for(scripts)("quorate matches etcd on etcdctl script $name", async (script, context) => {
    const [lab, [real, ours]] = openLab(context, requireBoth(found, quorateNode));
    const [theirs, own] = await Promise.all([
      getReferenceTranscript(lab, real, script),
      runScript(lab, "ours", ours, real.etcdctl, script),
    ]);
    const { expected, actual } = pairTranscripts(script, theirs, own, known);
    expect(actual).toBe(expected);
  });
}

/**
 * Returns both transcripts for comparison. The output of a known difference is replaced by its reason.
 * @throws Error if `known` names a command that is not in the script.
 */
export function pairTranscripts(
  { name }: Script,
  expected: readonly CommandOutput[],
  actual: readonly CommandOutput[],
  known: readonly KnownDifference[],
): { readonly expected: string; readonly actual: string } {
  const meant = known.filter(({ script }) => script === name);
  const lost = meant.find((one) => !expected.some(({ command }) => command.startsWith(one.command)));
  if (lost !== undefined) throw new Error(`known.ts has a command that ${name}.sh has not: ${lost.command}`);
  const pairs = expected.map(({ command, printed }, at) => {
    const other = actual[at]?.printed ?? "";
    const why = meant.find((one) => command.startsWith(one.command))?.why;
    const isGone = why !== undefined && printed === other;
    const theirs = why ?? printed;
    const ours = isGone ? "the same by now, so known.ts is wrong" : (why ?? other);
    return { expected: `$ ${command}\n${theirs}\n`, actual: `$ ${command}\n${ours}\n` };
  });
  const whole = (which: "expected" | "actual"): string => pairs.map((pair) => pair[which]).join("\n");
  return { expected: whole("expected"), actual: whole("actual") };
}

const ALONE = [
  /^ *(?:1 )?(?:\{"level":|hint: |In etcd v3\.6, the operation will).*\n?/gm,
  /^Deprecated: Use `etcdutl .*\n\n/gm,
  /^(?:Password.*: )?stty: .*\n\n?/gm,
];

/** Removes the output that only one of etcdctl and `quorate ctl` has. */
export function keepCommonOutput({ command, printed }: CommandOutput): CommandOutput {
  const once = printed.replaceAll(/^(Error: .*)\n(?:NAME:\n[^]*?\n|Run .* for usage\.)\n\1$/gm, "$1");
  const text = ALONE.reduce((rest, alone) => rest.replaceAll(alone, ""), once);
  return { command, printed: text.replaceAll("quorate ctl", "etcdctl").trimEnd() };
}

/** `endpoint status -w fields` repeats the term here in the releases that quorate presents. Later patch releases do not. */
const MISSING_TERM = /(?<=^"RaftIndex" : …\n)(?="RaftAppliedIndex")/gm;

/** Returns the output of etcdctl 3.6 or 3.7 as the patch release that quorate presents would print it. */
export function withRepeatedTerm({ command, printed }: CommandOutput): CommandOutput {
  return { command, printed: printed.replaceAll(MISSING_TERM, '"RaftTerm" : …\n') };
}
