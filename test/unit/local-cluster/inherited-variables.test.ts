import { expect, test } from "vitest";
import { JOIN_FLAGS } from "#agent/member/settings/join-flags.ts";
import { findJoinUrl, findPreviousJoinUrl } from "#discovery-api/client/signed/find-join-url.ts";
import { type FlagTable, listFlagVariables } from "#lib/flags/flags.ts";
import { dropSettings, HIDDEN_VARIABLES, hideSettings } from "#local-cluster/inherited-variables.ts";

const AGENT_VARIABLES = Object.values<FlagTable>(JOIN_FLAGS)
  .flatMap((group) => Object.entries(group))
  .flatMap(([name, flag]) => listFlagVariables(name, flag));
const INHERITED = Object.fromEntries(
  [...AGENT_VARIABLES, "QUORATE_JOIN_URL", "QUORATE_PREVIOUS_JOIN_URL", "ETCD_DISCOVERY"].map((name) => [
    name,
    "production",
  ]),
);

test("the processes of a local cluster inherit no join URL and no setting of an agent", () => {
  expect(dropSettings({ ...INHERITED, HOME: "/home/me" })).toEqual({ HOME: "/home/me" });
});

test("the command of up --exec inherits only the harmless settings of an agent", () => {
  const kept = AGENT_VARIABLES.filter((name) => name.startsWith("QUORATE_") && !(name in HIDDEN_VARIABLES));
  expect(kept).toEqual(["QUORATE_DRY_RUN", "QUORATE_LOG_FORMAT"]);
});

test("the command of up --exec finds no inherited join URL", () => {
  const environment = { ...INHERITED, ...HIDDEN_VARIABLES };
  expect(findJoinUrl({ joinUrl: "", secretFile: "" }, environment)).toBeUndefined();
  expect(findPreviousJoinUrl(environment)).toBeUndefined();
});

test("neither a drill's command nor a local cluster inherits the credentials for the backups", () => {
  const credentials = { AWS_SECRET_ACCESS_KEY: "k", RCLONE_CONFIG_AZURE_KEY: "k" };
  expect(Object.keys(hideSettings(credentials))).toEqual(Object.keys(credentials));
  expect(dropSettings(credentials)).toEqual({});
});
