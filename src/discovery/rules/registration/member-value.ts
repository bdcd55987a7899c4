/**
 * Parses a member's value, `NAME=URL[,NAME=URL…]`. Each etcd member joins all values and parses the result (etcd
 * `pkg/types/urlsmap.go`), so one malformed value would stop the whole cluster. Pure.
 */
import { type PeerUrl, parsePeerUrl, toCanonicalUrl } from "../peer-url.ts";
import { rejectRequest } from "../rejection.ts";

/** The longest accepted value, in characters. It fits MEMBER_URLS_MAX long host names. */
export const VALUE_LENGTH_MAX = 8192;
/** The maximum number of peer URLs for one member. Members usually have one or two. */
export const MEMBER_URLS_MAX = 16;
/** The longest accepted name, in characters. Any host name fits. */
export const NAME_LENGTH_MAX = 255;

export interface MemberValue {
  readonly name: string;
  /** At least one URL, in the order given. */
  readonly peerUrls: readonly PeerUrl[];
}

const EXPECTED = 'expected NAME=URL[,NAME=URL…], such as "infra0=http://10.0.1.10:2380"';

/** @throws RefusedError value_malformed. */
export function parseMemberValue(value: string): MemberValue {
  if (value === "") return rejectMalformed(`the member's value is empty: ${EXPECTED}`);
  if (value.length > VALUE_LENGTH_MAX)
    return rejectMalformed(
      `the member's value is ${value.length} characters long, more than ${VALUE_LENGTH_MAX}`,
    );
  const pairs = value.split(",").map(splitPair);
  if (pairs.length > MEMBER_URLS_MAX)
    return rejectMalformed(`the member's value has ${pairs.length} peer URLs, more than ${MEMBER_URLS_MAX}`);
  const name = checkName(pairs[0]?.name ?? "");
  const seen = new Map<string, string>();
  const peerUrls: PeerUrl[] = [];
  for (const pair of pairs) {
    if (pair.name !== name)
      return rejectMalformed(
        `the member's value has two names, ${JSON.stringify(name)} and ${JSON.stringify(pair.name)}: a member can register only itself`,
      );
    const url = parsePeerUrl(pair.url);
    const canonical = toCanonicalUrl(url);
    const duplicate = seen.get(canonical);
    if (duplicate !== undefined)
      return rejectMalformed(
        `the member's value has the same peer URL twice, ${duplicate} and ${pair.url}: etcd rejects a cluster with duplicate URLs`,
      );
    seen.set(canonical, pair.url);
    peerUrls.push(url);
  }
  return { name, peerUrls };
}

function splitPair(pair: string): { readonly name: string; readonly url: string } {
  const at = pair.indexOf("=");
  if (at === -1)
    return rejectMalformed(`${JSON.stringify(pair)} in the member's value has no "=": ${EXPECTED}`);
  return { name: pair.slice(0, at), url: pair.slice(at + 1) };
}

function checkName(name: string): string {
  if (name === "") return rejectMalformed(`the member's value has no name before the "=": ${EXPECTED}`);
  if (name.length > NAME_LENGTH_MAX)
    return rejectMalformed(
      `the member's name is ${name.length} characters long, more than ${NAME_LENGTH_MAX}`,
    );
  // etcd accepts any name, but a line break could forge lines in logs and environment files.
  if (/\p{C}/u.test(name))
    return rejectMalformed(
      `the member's name ${JSON.stringify(name)} contains control or invisible characters`,
    );
  // U+FFFD replaces undecodable bytes, so the node would not find its own name in the member list.
  if (name.includes("\uFFFD"))
    return rejectMalformed(`the member's name ${JSON.stringify(name)} is not valid UTF-8`);
  return name;
}

function rejectMalformed(message: string): never {
  return rejectRequest("value_malformed", message);
}
