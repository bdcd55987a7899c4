/** The flags that vary the output within one `--write-out` format. Pure. */

export const OUTPUT_VERSIONS = ["auto", "3.5", "3.6", "3.7"] as const;

export interface OutputStyle {
  readonly hex: boolean;
  /** The etcdctl release to print like. `auto` is 3.5, plus the fields that newer members send. */
  readonly outputVersion: (typeof OUTPUT_VERSIONS)[number];
}

/** @param hasNewFields Whether the response has fields that etcd 3.5 lacks. */
export function printsAs36({ outputVersion }: OutputStyle, hasNewFields = false): boolean {
  return outputVersion === "auto" ? hasNewFields : outputVersion !== "3.5";
}
