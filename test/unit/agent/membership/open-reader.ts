import { openReportMemory } from "#agent/token/report-memory.ts";
import { TokenReader } from "#agent/token/token-reader.ts";
import type { SignedToken } from "#discovery-api/client/signed/signed-token.ts";

/** Returns the token reader of a machine that has just started and has no stored report. */
export function openReader(token: SignedToken): TokenReader {
  const name = token.key.token;
  return new TokenReader(
    name,
    () => token,
    openReportMemory(name),
    () => 0,
  );
}
