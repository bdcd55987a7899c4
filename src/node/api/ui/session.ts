/**
 * Who reads a page: signed in by a token of the v3 API, which the browser keeps in a cookie. The node keeps nothing; a token
 * ends as any other does.
 */
import type { IncomingMessage } from "node:http";
import { hostOf, isEncrypted, NodeExchange } from "../http/exchange.ts";

export interface Session {
  /** Empty: nobody has signed in. */
  readonly user: string;
  readonly token: string | undefined;
  /** Whom the client's certificate names. */
  readonly commonName: string | undefined;
}

/** @param clusterId Cookies know no ports: of two nodes on one machine each has its own. */
export function sessionOf(incoming: IncomingMessage, clusterId: bigint): Session {
  const [commonName] = new NodeExchange(incoming, "", "").certificateNames();
  const pairs = (incoming.headers.cookie ?? "").split(/; */);
  const value = pairs.find((pair) => pair.startsWith(`${nameOf(clusterId)}=`))?.split("=")[1] ?? "";
  const [user = "", token] = value.split(":").map(decoded);
  return token === undefined || token === ""
    ? { user: commonName ?? "", token: undefined, commonName }
    : { user, token, commonName };
}

/** The header that remembers a session, or with an empty token ends it. Scripts, and other sites, never see it. */
export function sessionCookie(
  incoming: IncomingMessage,
  clusterId: bigint,
  user: string,
  token: string,
): string {
  const value = [user, token].map(encodeURIComponent).join(":");
  const secure = isEncrypted(incoming.socket) ? "; Secure" : "";
  const end = token === "" ? "; Max-Age=0" : "";
  // Without a path: it goes to the pages beside the one that set it, and not to the API.
  return `${nameOf(clusterId)}=${value}; HttpOnly; SameSite=Strict${secure}${end}`;
}

const nameOf = (clusterId: bigint): string => `quorate-${clusterId.toString(16)}`;

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return "";
  }
}

/** Whether one of our own pages has made this request: a browser says on every POST where it comes from. */
export function isOwnPage(incoming: IncomingMessage): boolean {
  const { origin = "" } = incoming.headers;
  const own = `http://${hostOf(incoming)}`;
  return URL.canParse(origin) && URL.canParse(own) && new URL(origin).host === new URL(own).host;
}
