/** The admin API for storage: `/admin/storage` lists the networks, and `/admin/storage/purge` deletes tokens in bulk. */
import { boolean, integer } from "#lib/flags/flags.ts";
import { NETWORKS_MAX } from "#wire/discovery/admin-api.ts";
import { PURGE_FILTERS } from "../rules/admin-parameters.ts";
import { adminJsonResponse, LIST_PARAMETERS, readParameters } from "./admin.ts";
import type { HttpHandler } from "./context.ts";
import { getAllParameters, getQueryParameters } from "./parameters.ts";
import type { HttpServices } from "./services.ts";

export const STORAGE_PARAMETERS = { limit: integer("maximum number of networks", 100, 1, NETWORKS_MAX) };

export const PURGE_PARAMETERS = {
  ...PURGE_FILTERS,
  confirm: boolean("delete the tokens, instead of only counting them"),
  cursor: LIST_PARAMETERS.cursor,
};

export function handleShowStorage({ discovery }: HttpServices): HttpHandler {
  return (c) =>
    Promise.resolve(
      adminJsonResponse(
        discovery.describeStorage(readParameters(STORAGE_PARAMETERS, getQueryParameters(c)).limit),
      ),
    );
}

/** Responds with one step of a purge. The cursor is the registry's cursor, encoded as base64url. */
export function handlePurgeTokens({ discovery }: HttpServices): HttpHandler {
  return async (c) => {
    const given = readParameters(PURGE_PARAMETERS, await getAllParameters(c));
    const { networks, next } = await discovery.evictor.purge(
      {
        networks: given.network,
        label: given.label,
        olderThanMs: given.olderThan,
        newerThanMs: given.newerThan,
        includesProtected: given.includeProtected,
      },
      given.cursor === "" ? undefined : Buffer.from(given.cursor, "base64url").toString(),
      given.confirm ? c.get("caller") : undefined,
    );
    return adminJsonResponse({ networks, next: next && Buffer.from(next).toString("base64url") });
  };
}
