/** Serves `PATCH /TOKEN`, and has what all edits by a token's owner share. etcd never sends them, so errors are plain text. */
import * as v from "valibot";
import type { SettingsChange } from "#discovery-api/messages/token-status.ts";
import type { TokenCluster } from "../rules/cluster.ts";
import { requireUnsigned } from "../rules/edit-token.ts";
import { rejectMissingToken } from "../rules/token-state.ts";
import { listTokenWarnings } from "../rules/warnings.ts";
import type { HttpContext, HttpServices } from "./context.ts";
import {
  getAllParameters,
  ParameterError,
  parseParameters,
  SETTING_PARAMETERS,
  toSettings,
} from "./parameters.ts";
import { JSON_TYPE, NO_STORE } from "./responses.ts";

/** The other settings are part of the names that running members and clients use. */
const CHANGEABLE = ["client-port", "client-scheme", "client-host", "follow"];

export const SETTINGS_PARAMETERS = v.strictObject(
  Object.fromEntries(Object.entries(SETTING_PARAMETERS).filter(([name]) => CHANGEABLE.includes(name))),
);

export async function setSettings(services: HttpServices, c: HttpContext): Promise<Response> {
  const { access, discovery } = services;
  c.set("errorFormat", "text");
  const cluster = requireUnsigned(await admitEdit(services, c));
  const caller = access.authenticateOwner(c.get("credentials"), cluster);
  const given = getAllParameters(c);
  if (given.size === 0)
    throw new ParameterError("client-port", "the request changes nothing", `send ${CHANGEABLE.join(" or ")}`);
  const named = toSettings(parseParameters(SETTINGS_PARAMETERS, given), given);
  const { state, changes } = await discovery.edits.setSettings(cluster.token, named, caller);
  const warnings = listTokenWarnings(discovery.rules, state);
  const result: SettingsChange = { settings: changes, warnings };
  return respondToEdit(c, result);
}

/** Applies `--rate-limit`, and finds the context's token. */
export async function admitEdit(
  { access, discovery, rateLimit }: HttpServices,
  c: HttpContext,
  credentials = c.get("credentials"),
): Promise<TokenCluster> {
  // Like a new token, each edit costs a write, and a transfer to every secondary.
  rateLimit.admit(credentials.from, access.isStrongCreator(credentials.key));
  const found = await discovery.tokens.find(c.get("token"));
  return found.type === "live" ? found.cluster : rejectMissingToken(found.tombstone);
}

export function respondToEdit(c: HttpContext, result: object, status: 200 | 201 = 200): Response {
  return c.body(`${JSON.stringify(result, undefined, 2)}\n`, status, {
    "Content-Type": JSON_TYPE,
    ...NO_STORE,
  });
}
