/** Two values for each of `TOKEN_SETTINGS`. Add a new setting here, and the tests of `/new` and of both stores cover it. */
import type { TokenSettings } from "#discovery/rules/settings.ts";

type AllSettings = { readonly [Name in keyof TokenSettings]-?: NonNullable<TokenSettings[Name]> };

/** Each value is valid under `rules()` in make.ts, and is spelled as it is stored. */
export const SAMPLE_SETTINGS: AllSettings = {
  label: "blue",
  domain: "blue.example.com",
  clientPort: 4001,
  clientScheme: "https",
  clientHost: "advertised",
  srvName: "main",
  follow: true,
};

/** Differs from `SAMPLE_SETTINGS` in every value. */
export const OTHER_SETTINGS: AllSettings = {
  label: "green",
  domain: "green.example.com",
  clientPort: 4002,
  clientScheme: "http",
  clientHost: "peer",
  srvName: "events",
  follow: false,
};
