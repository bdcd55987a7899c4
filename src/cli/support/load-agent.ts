/** Loads a part of the optional agent. No other file outside src/agent imports any of its code. */
import { EnvironmentError, getErrorCode } from "#lib/errors.ts";

type Parts = typeof import("#agent/entrance.ts").AGENT_PARTS;
type Loaded = { [Name in keyof Parts]: Awaited<ReturnType<Parts[Name]>> };

/** @throws EnvironmentError agent_missing */
export async function loadAgent<Name extends keyof Parts>(name: Name): Promise<Loaded[Name]> {
  // oxlint-disable-next-line no-restricted-imports -- This is the one way in.
  const entrance = await import("#agent/entrance.ts").catch((cause: unknown) => {
    if (getErrorCode(cause) !== "ERR_MODULE_NOT_FOUND") throw cause;
    throw new EnvironmentError(
      "agent_missing",
      "this needs quorate's agent, which is missing from this installation",
      {
        advice: "use a complete installation, or restore the folder src/agent",
        cause,
      },
    );
  });
  const parts: { [Each in keyof Parts]: () => Promise<Loaded[Each]> } = entrance.AGENT_PARTS;
  return parts[name]();
}
