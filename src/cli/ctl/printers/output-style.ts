/** The flags that choose and vary the output format. Pure. */

export const FORMAT_NAMES = ["simple", "json", "fields", "table", "protobuf"] as const;
export const OUTPUT_VERSIONS = ["auto", "3.5", "3.6", "3.7"] as const;

export interface OutputStyle {
  /** One of `FORMAT_NAMES`, unless the user has mistyped it. */
  readonly writeOut: string;
  readonly hex: boolean;
  /** The etcdctl release to print like. `auto` is 3.5, plus the fields that newer members send. */
  readonly outputVersion: (typeof OUTPUT_VERSIONS)[number];
}

/**
 * Whether to print like etcdctl 3.6 or later.
 * @param hasNewFields Whether the response has fields that etcd 3.5 lacks.
 */
export function printsAs36({ outputVersion }: OutputStyle, hasNewFields = false): boolean {
  return outputVersion === "auto" ? hasNewFields : outputVersion !== "3.5";
}
