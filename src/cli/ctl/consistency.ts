/** The `--consistency` flag. */
import { text, withChoices } from "#lib/flags/flags.ts";
import { CtlError, ExitCode } from "./exit.ts";

export const CONSISTENCY = withChoices(
  ["l", "s"],
  text("l (linearizable), or s (serializable, may be stale)", "l"),
);

/** Whether the value of `--consistency` asks for a serializable read. @throws CtlError for an unknown value. */
export function isSerializable(consistency: string): boolean {
  if (consistency === "l" || consistency === "s") return consistency === "s";
  throw new CtlError(
    ExitCode.badFeature,
    `unknown consistency flag "${consistency}"`,
    "use l (linearizable) or s (serializable)",
  );
}
