/**
 * Compares the client SRV records with the client URLs that the members advertise. Members do not register those URLs,
 * so a token's records only follow from its settings, and the cluster itself works even if they are wrong. Pure.
 */
import type { Member } from "#etcd-api/peers/member.ts";
import { parseUrl } from "#lib/flags/go-url.ts";
import { type Finding, warning } from "../finding.ts";
import { classifyReach, getUrlHost } from "../hosts.ts";

export interface ClientRecord {
  readonly scheme: string;
  /** Undefined if any port will do. */
  readonly port?: number;
}

/** Reports the members that no record leads to. Hosts are not compared, because the peers' records already cover them. */
export function* assessClientRecords(
  records: readonly ClientRecord[],
  members: readonly Pick<Member, "clientUrls">[],
): Generator<Finding> {
  const isPublished = (url: string): boolean => {
    const { scheme, port } = parseUrl(url);
    return records.some((record) => record.scheme === scheme && (record.port ?? port) === port);
  };
  const missed = members
    .map(listPublishableUrls)
    .filter((urls) => !urls.some(isPublished))
    .flat();
  if (records.length === 0 || missed[0] === undefined) return;
  const published = new Set(records.map(({ scheme, port }) => (port ? `${scheme} on port ${port}` : scheme)));
  const { scheme, port } = parseUrl(missed[0]);
  const mayLeak = scheme === "https" && records.some((record) => record.scheme === "http");
  yield warning(
    "client_srv_differs",
    `the client SRV records say ${[...published].join(" and ")}, but members advertise ${missed.join(", ")}, ` +
      `so clients that use the records fail${mayLeak ? ", and may send their password unencrypted" : ""}`,
    `for a DNS token, give all members the same client port and scheme, and run \`quorate token set-members URL NAME=PEER_URL… --client-scheme ${scheme} --client-port ${port}\` with its current list; ` +
      "an open token's settings cannot be changed, so give its clients --endpoints; in a zone of your own, correct the _etcd-client records",
  );
}

/** A loopback URL only counts if the member has no other. A member that has never started has none at all. */
function listPublishableUrls({ clientUrls }: Pick<Member, "clientUrls">): readonly string[] {
  const valid = clientUrls.filter((url) => url.startsWith("http") && getUrlHost(url) !== "");
  const remote = valid.filter((url) => classifyReach(url) !== "local");
  return remote.length > 0 ? remote : valid;
}
