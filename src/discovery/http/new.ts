/**
 * Serves `/new`, which creates a token and returns its URL as plain text without a newline, like discovery.etcd.io.
 * `createCluster` in ../rules/create-cluster.ts applies the rules, and ../rules/settings.ts lists the settings.
 */

import { Hono } from "hono";
import * as v from "valibot";
import { IDEMPOTENCY_HEADER, LIFETIME_HEADER, REPLAYED_HEADER } from "#discovery-api/messages/protocol.ts";
import { RefusedError } from "#lib/errors.ts";
import { SEND_KEY } from "../access/access.ts";
import { parseKeyField } from "../access/key-file.ts";
import type { TokenCluster } from "../rules/cluster.ts";
import { deriveIdempotency } from "../rules/idempotency.ts";
import { describeLifetime } from "../rules/lifetime.ts";
import type { Caller, CreateRequest, ListedMember } from "../rules/requests.ts";
import { listTokenWarnings } from "../rules/warnings.ts";
import type { BrowserPages } from "./browser/pages.ts";
import {
  type App,
  type HttpContext,
  type HttpEnv,
  type HttpServices,
  mayBeFromOtherSite,
  OWNER_KEY_HEADER,
  wantsPage,
} from "./context.ts";
import { toV2Rejection } from "./error-response.ts";
import { allowOnly } from "./middleware.ts";
import {
  getAllParameters,
  getFormParameters,
  parseParameters,
  SETTING_PARAMETERS,
  toSettings,
} from "./parameters.ts";
import { buildWarningHeader, plainText } from "./responses.ts";

const DEFAULT_SIZE = 3;

export const NEW_PARAMETERS = v.object({
  size: v.optional(
    v.pipe(
      v.string(),
      v.description(
        `number of voting members; by default ${DEFAULT_SIZE}, or the number of \`member\` parameters`,
      ),
      v.metadata({ type: "integer", minimum: 1 }),
      v.regex(/^(?:[+-]?\d{1,15})?$/, "expected a whole number such as 3, 5 or 7"),
      v.transform(toOptionalNumber),
    ),
  ),
  ...SETTING_PARAMETERS,
  member: v.pipe(
    v.array(v.string()),
    v.description("each member of a DNS token, as `NAME=PEER_URL`; such a token is permanent"),
    // The browser's form sends all members in one field, one per line, even if the field is empty.
    v.transform((fields) => fields.flatMap((field) => field.split(/\r?\n/)).filter((line) => line !== "")),
    v.array(
      v.pipe(
        v.string(),
        v.regex(/^[^=]+=./s, "expected NAME=URL, such as member=infra0=http://10.0.1.10:2380"),
        v.transform(toListedMember),
      ),
    ),
  ),
});

export function newRoutes(services: HttpServices, pages: BrowserPages): App {
  return new Hono<HttpEnv>()
    .on(["GET", "PUT", "POST"], "/", async (c, next) => {
      // hono passes HEAD to this route too, but a link checker must not create tokens.
      if (c.req.method === "HEAD") return next();
      if (wantsPage(c)) return createFromForm(services, c, pages);
      const { cluster, ownerKey, isReplay } = await createToken(services, c);
      return plainText(`${services.urls.getBaseUrl(c)}/${cluster.token}`, {
        [LIFETIME_HEADER]: describeLifetime(cluster),
        ...buildWarningHeader(listTokenWarnings(cluster)),
        ...(ownerKey && { [OWNER_KEY_HEADER]: ownerKey }),
        ...(isReplay !== undefined && { [REPLAYED_HEADER]: String(isReplay) }),
      });
    })
    .all(allowOnly("GET, PUT, POST"));
}

/** A browser is redirected to the new cluster, or gets the form again with the error. */
function createFromForm(services: HttpServices, c: HttpContext, pages: BrowserPages): Promise<Response> {
  return createToken(services, c).then(
    ({ cluster, ownerKey }) => pages.serveCreated(c, cluster.token, ownerKey),
    (error: unknown) => {
      const { status, message } = toV2Rejection(services, c, error);
      return pages.serveHome(c, status, { input: readFormInput(c), message, error });
    },
  );
}

/** If the parameters cannot be read, the form is shown without the user's input. */
function readFormInput(c: HttpContext): URLSearchParams {
  try {
    return getAllParameters(c);
  } catch {
    return new URLSearchParams();
  }
}

interface CreatedToken {
  readonly cluster: TokenCluster;
  readonly ownerKey: string | undefined;
  /** Undefined unless the request has an idempotency key. */
  readonly isReplay?: boolean;
}

async function createToken(services: HttpServices, c: HttpContext): Promise<CreatedToken> {
  const { access, discovery } = services;
  const caller = admitCreator(services, c);
  const request = readCreateRequest(c);
  checkNotFromOtherSite(services, c, request);
  const key = c.req.header(IDEMPOTENCY_HEADER);
  const idempotency = key === undefined ? undefined : deriveIdempotency(key, request, caller.keyName);
  const owner = access.generateOwnerKey(idempotency?.ownerKey);
  const wanted = { caller, ownerKeyHash: owner?.hash, ...request };
  if (idempotency === undefined) return { cluster: await discovery.create(wanted), ownerKey: owner?.key };
  const { cluster, created } = await discovery.createOnce({ ...wanted, ...idempotency.hashes });
  // Return an owner key only if the stored token has one, because `--require-owner-key` may have changed since the
  // first request.
  return { cluster, ownerKey: cluster.ownerKeyHash && idempotency.ownerKey, isReplay: !created };
}

/**
 * Applies `--rate-limit` and `--new-key`. The form's key field takes precedence over the Authorization header, because
 * a browser may also send the credentials of a reverse proxy.
 */
function admitCreator({ access, rateLimit }: HttpServices, c: HttpContext): Caller {
  const { from, key } = c.get("credentials");
  rateLimit.admit(from, access.isStrongCreator(key));
  if (access.newKeys === undefined && key === undefined) return { from };
  const typed = c.req.method === "GET" ? undefined : parseKeyField(getFormParameters(c).get("key"));
  const advice = wantsPage(c) ? "enter it here" : `${SEND_KEY} or use \`quorate new --access-key-file\``;
  return access.authenticateCreator({ from, key: typed || key }, advice);
}

function readCreateRequest(c: HttpContext): CreateRequest {
  const parameters = getAllParameters(c);
  const given = parseParameters(NEW_PARAMETERS, parameters);
  const settings = toSettings(given);
  // The browser's form sends its optional field even if it is empty. From a script, an empty domain is a mistake.
  const hasEmptyDomain = parameters.get("domain") === "" && !wantsPage(c);
  return {
    size: given.size ?? (given.member.length || DEFAULT_SIZE),
    settings: hasEmptyDomain ? { ...settings, domain: "" } : settings,
    members: given.member,
  };
}

/**
 * Any web page can make its visitors' browsers request `/new`. It must not create permanent tokens that way, because
 * nobody would know their URLs, and they would use up the limit of the visitors' network for good.
 */
function checkNotFromOtherSite(
  services: HttpServices,
  c: HttpContext,
  { settings, members = [] }: CreateRequest,
): void {
  if ((settings?.domain === undefined && members.length === 0) || !mayBeFromOtherSite(services, c)) return;
  throw new RefusedError(
    "bad_parameter",
    "this request may come from another website, so it cannot create a token with a member list or a domain",
    {
      advice: "request the same URL with curl",
    },
  );
}

/** discovery.etcd.io treats an empty value as the default, and scripts rely on that. */
function toOptionalNumber(text: string): number | undefined {
  return text === "" ? undefined : Number(text);
}

function toListedMember(text: string): ListedMember {
  const at = text.indexOf("=");
  return { name: text.slice(0, at), peerUrl: text.slice(at + 1) };
}
