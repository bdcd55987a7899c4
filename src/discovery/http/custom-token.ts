/**
 * Serves custom tokens below `/v2/keys`. `PUT /v2/keys/ANY/PATH/_config/size` creates one, as etcd's guides do with a
 * real etcd. Their names contain slashes, so no route can tell where the token ends, and we parse the path ourselves.
 */
import { Hono } from "hono";
import * as v from "valibot";
import { SYNC_PATH } from "#discovery-api/messages/sync.ts";
import { SEND_KEY } from "../access/access.ts";
import { isMemberId, type Token } from "../rules/cluster.ts";
import { isMintedToken } from "../rules/dns/domain-name.ts";
import { TOKEN_SETTINGS } from "../rules/settings.ts";
import { checkNotSigned } from "../rules/signed/signed-only.ts";
import { rejectMissingToken } from "../rules/token-state.ts";
import type { BrowserPages } from "./browser/pages.ts";
import {
  type App,
  type HttpContext,
  type HttpEnv,
  type HttpServices,
  OWNER_KEY_HEADER,
  wantsPage,
} from "./context.ts";
import { serveOwnKeyPoll } from "./long-poll.ts";
import { allowOnly } from "./middleware.ts";
import { setSettings } from "./owner-edits.ts";
import {
  defineBoolean,
  getQueryParameters,
  OWNER_KEY_PARAMETER,
  parseEtcdParameters,
  requireDecodedPath,
} from "./parameters.ts";
import { KEYS_ROOT } from "./paths.ts";
import { V2Rejection, v2Response } from "./responses.ts";
import { syncToken } from "./sync.ts";
import {
  deleteMember,
  deleteToken,
  getPutParameters,
  isPoll,
  putMember,
  READ_MEMBER_PARAMETERS,
  readConfig,
  readMember,
  readToken,
  rejectDirectoryWrite,
  rejectOtherMethod,
  rejectSizeChange,
} from "./token.ts";
import { configNode, formatEventBody, sizeNode } from "./v2-node.ts";

/** The longest custom token, including slashes. */
const NAME_LENGTH_MAX = 255;
const EXPECTED_SIZE = "expected value=N, the number of members";

export function customTokenRoutes(services: HttpServices, pages: BrowserPages): App {
  return new Hono<HttpEnv>()
    .use((c, next) => {
      if (services.options.allowCustomTokens) return next();
      if (wantsPage(c)) c.set("errorFormat", "page");
      throw new V2Rejection(
        "keyNotFound",
        "custom tokens are disabled (--allow-custom-tokens); get a token from /new",
      );
    })
    .post("/*", (c, next) =>
      isSyncPath(c) && selectWrittenKey(c).key === SYNC_PATH ? syncToken(services, c) : next(),
    )
    .use(async (c, next) => (isSyncPath(c) ? allowOnly("POST")(c) : next()))
    .get("/*", async (c) => {
      const query = await parseReadQuery(c);
      // A founder polls the path of its PUT, and must get its response even if the registry cannot be read.
      const { token, key: id } = selectWrittenKey(c);
      const mayConfirm = isPoll(c, query) && isMemberId(id);
      const confirmation = mayConfirm
        ? await serveOwnKeyPoll(services, c, token, { ...query, id })
        : undefined;
      if (confirmation !== undefined) return confirmation;
      const { key } = await selectExistingKey(c);
      if (key === "") return readToken(services, c, pages);
      if (key === "_config") return readConfig(services, c, configNode);
      if (key === "_config/size") return readConfig(services, c, sizeNode);
      return readMember(services, c, key);
    })
    .put((c) => {
      const { key } = selectWrittenKey(c);
      if (key === "" || key === "_config") return rejectDirectoryWrite(c);
      if (key === "_config/size") return createCustomToken(services, c);
      return putMember(services, c, key);
    })
    .delete(async (c) => {
      const { key } = await selectExistingKey(c);
      if (key === "") return deleteToken(services, c);
      if (key === "_config" || key === "_config/size") return rejectSizeChange(c);
      return deleteMember(services, c, key);
    })
    .patch(async (c) =>
      (await selectExistingKey(c)).key === "" ? setSettings(services, c) : rejectOtherMethod(c),
    )
    .all(async (c) => {
      if (c.req.method !== "OPTIONS") await selectExistingKey(c);
      return rejectOtherMethod(c);
    });
}

function isSyncPath(c: HttpContext): boolean {
  return c.req.path.endsWith(`/${SYNC_PATH}`);
}

async function parseReadQuery(c: HttpContext): Promise<v.InferOutput<typeof READ_MEMBER_PARAMETERS>> {
  try {
    return parseEtcdParameters(READ_MEMBER_PARAMETERS, getQueryParameters(c));
  } catch (error) {
    // A v2 error includes the index of its token, so find out which token the path names before we throw.
    await selectExistingKey(c);
    throw error;
  }
}

export const CUSTOM_SIZE_PARAMETERS = v.object({
  value: v.pipe(
    v.string(EXPECTED_SIZE),
    v.description("number of voting members"),
    v.metadata({ type: "integer" }),
    v.regex(/^\d{1,15}$/, EXPECTED_SIZE),
    v.transform(Number),
  ),
  label: TOKEN_SETTINGS.entries.label,
  "owner-key": OWNER_KEY_PARAMETER,
  prevExist: defineBoolean("whether the token must exist already, or must not"),
});

async function createCustomToken(
  { access, discovery, rateLimit }: HttpServices,
  c: HttpContext,
): Promise<Response> {
  const { token, credentials } = c.var;
  const given = parseEtcdParameters(CUSTOM_SIZE_PARAMETERS, getPutParameters(c));
  const { value, label, prevExist } = given;
  rateLimit.admit(credentials.from, access.isStrongCreator(credentials.key));
  const caller = access.authenticateCreator(credentials, SEND_KEY);
  if (prevExist !== undefined) {
    const exists = (await discovery.tokens.find(token)).type === "live";
    if (exists !== prevExist)
      throw new V2Rejection(exists ? "alreadyExists" : "keyNotFound", `/${token}/_config/size`);
  }
  const owner = access.offerOwnerKey(given["owner-key"]);
  const request = { size: value, caller, settings: { label }, ownerKeyHash: owner?.hash };
  const { cluster, created, index } = await discovery.createCustom(token, request);
  const headers = created && owner !== undefined ? { [OWNER_KEY_HEADER]: owner.key } : undefined;
  return v2Response(created ? 201 : 200, formatEventBody("set", sizeNode(cluster)), index, headers);
}

// ---- the path parser

interface CustomKey {
  readonly token: Token;
  /** The path below the token. It is empty for the token itself. */
  readonly key: string;
}

/**
 * Returns the one or two meanings of the request's path, the longer token first. `discovery/abc` is either a token, or
 * the member `abc` of the token `discovery`.
 */
function parseCustomPath(c: HttpContext): readonly [CustomKey, CustomKey | undefined] {
  const path = requireDecodedPath(c).slice(KEYS_ROOT.length);
  if (path === "" || /\p{Cc}/u.test(path)) return rejectMissingToken(undefined);
  const segments = path.split("/");
  // No custom token may take the name of a signed token, or look like one of its keys.
  checkNotSigned(segments[0] ?? "");
  const config = segments.indexOf("_config");
  if (config === 0)
    throw new V2Rejection("invalidField", "the token has no name; expected /v2/keys/NAME/_config/size");
  const ends = config === -1 ? [segments.length, segments.length - 1] : [config];
  const meanings = ends
    .map((end) => ({ token: segments.slice(0, end).join("/") as Token, key: segments.slice(end).join("/") }))
    .filter(({ token }) => token !== "" && token.length <= NAME_LENGTH_MAX);
  if (meanings.length === 0)
    throw new V2Rejection(
      "invalidField",
      `the token's name is too long; the limit is ${NAME_LENGTH_MAX} characters`,
    );
  // A minted token must have only one URL, because member IDs hash that URL.
  const [first, second] = meanings.filter(({ token }) => !isMintedToken(token));
  return [first ?? rejectMissingToken(undefined), second];
}

/** Sets the context's `token` for a PUT, whose last segment is the member. */
function selectWrittenKey(c: HttpContext): CustomKey {
  const [longer, shorter = longer] = parseCustomPath(c);
  c.set("token", shorter.token);
  return shorter;
}

/** Sets the context's `token` to the meaning that the registry knows. It prefers a live token, and then a tombstone. */
async function selectExistingKey(c: HttpContext): Promise<CustomKey> {
  const [longer, shorter] = parseCustomPath(c);
  const { findToken } = c.var;
  c.set("token", longer.token);
  if (shorter === undefined) return longer;
  const first = await findToken(longer.token);
  if (first.type === "live") return longer;
  const second = await findToken(shorter.token);
  const isShorter = second.type === "live" || (second.type === "gone" && first.type === "unknown");
  const selected = isShorter ? shorter : longer;
  c.set("token", selected.token);
  c.set("readIndex", isShorter ? second.index : first.index);
  return selected;
}
