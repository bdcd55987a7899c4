/** The table of fuzzers that the tests run briefly and `node scripts/fuzz.ts` runs for as long as you like. */

/**
 * Runs one round of about a second. The seed determines every input.
 * @returns The number of operations.
 * @throws On a finding.
 */
export type Fuzzer = (seed: number) => Promise<number>;

/** Each fuzzer is loaded on first use, so that `--only` does not load the others. */
export const FUZZERS: Readonly<Record<string, Fuzzer>> = {
  http2: async (seed) => (await import("./http2.ts")).fuzzHttp2(seed),
  dns: async (seed) => (await import("./dns.ts")).fuzzDns(seed),
  tokens: async (seed) => (await import("./tokens.ts")).fuzzTokens(seed),
  signed: async (seed) => (await import("./signed.ts")).fuzzSigned(seed),
  agent: async (seed) => (await import("./agent.ts")).fuzzAgent(seed),
  backups: async (seed) => (await import("./backups.ts")).fuzzBackups(seed),
  json: async (seed) => (await import("./json.ts")).fuzzJson(seed),
  "v3-calls": async (seed) => (await import("./v3-calls.ts")).fuzzV3Calls(seed),
};
