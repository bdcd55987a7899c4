/**
 * A story costs a real cluster, so it usually runs with one program, and the programs are spread over the stories.
 * `TEST_MATRIX=true` runs every story with every program that suits it.
 */
import { type EtcdBinaries, etcd34, etcd35, etcd36, etcd37, type Found, quorateNode } from "./binaries.ts";

const IS_WHOLE_MATRIX = process.env["TEST_MATRIX"] === "true";

const PROGRAMS = {
  "etcd 3.4": etcd34,
  "etcd 3.5": etcd35,
  "etcd 3.6": etcd36,
  "etcd 3.7": etcd37,
  "quorate node": quorateNode,
};

export type ProgramName = keyof typeof PROGRAMS;

/** Returns the rows for `test.for`: the first of these programs that is installed, or all of them for the whole matrix. */
export function selectPrograms(...names: ProgramName[]): (readonly [ProgramName, Found<EtcdBinaries>])[] {
  const rows = names.map((name) => [name, PROGRAMS[name]] as const);
  if (IS_WHOLE_MATRIX) return rows;
  const installed = rows.filter(([, program]) => program.type === "found");
  return (installed.length > 0 ? installed : rows).slice(0, 1);
}

/** Does the same for rows that have more than a program. `others` may only repeat the stories of `usual`. */
export function selectRows<const T>(usual: readonly T[], others: readonly T[]): readonly T[] {
  return IS_WHOLE_MATRIX ? [...usual, ...others] : usual;
}
