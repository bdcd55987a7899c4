/**
 * Validates the initial member list before a node founds or joins a cluster. Source: etcd `server/config/config.go`
 * (VerifyBootstrap, VerifyJoinExisting).
 */

import type { InitialCluster } from "#discovery-api/client/registration/initial-cluster.ts";
import { getErrorMessage, RefusedError } from "#lib/errors.ts";
import { formatUrlsMap, parseUrlsMap } from "#lib/flags/go-url.ts";
import type { AddressResolver } from "#lib/resolver.ts";
import { findUrlDifference } from "./same-urls.ts";

/** Parses `--initial-cluster`. @throws RefusedError initial_cluster */
export function parseStaticCluster(text: string, token: string): InitialCluster {
  try {
    const members = parseUrlsMap(text);
    return { text: formatUrlsMap(members), token, members };
  } catch (error) {
    const why = getErrorMessage(error);
    throw new RefusedError("initial_cluster", `error setting up initial cluster: ${why}`, {
      advice: `--initial-cluster must be NAME=URL,NAME=URL…, but is ${JSON.stringify(text)}`,
      cause: error,
    });
  }
}

/** The peer URLs of the named member. @throws RefusedError local_name */
export function getOwnPeerUrls({ members }: InitialCluster, name: string): readonly string[] {
  const urls = members.get(name);
  if (urls !== undefined) return urls;
  throw new RefusedError(
    "local_name",
    `couldn't find local name ${JSON.stringify(name)} in the initial cluster configuration`,
    {
      advice:
        "--name must be one of the names in --initial-cluster, which has " +
        (members.size === 0 ? "none" : [...members.keys()].join(", ")),
    },
  );
}

/** Checks that no peer URL is listed twice. @throws RefusedError duplicate_url */
export function checkUnique({ members, text }: InitialCluster): void {
  const owners = new Map<string, string>();
  for (const [name, urls] of members) {
    for (const url of urls) {
      const owner = owners.get(url);
      if (owner !== undefined) {
        throw new RefusedError(
          "duplicate_url",
          `initial cluster ${text} has duplicate url: ${url} of ${owner} and of ${name}`,
          { advice: "give each member a unique peer URL" },
        );
      }
      owners.set(url, name);
    }
  }
}

/** The advertised peer URLs must match this member's entry in the list. @throws RefusedError advertise_mismatch */
export async function checkAdvertised(
  cluster: InitialCluster,
  name: string,
  advertised: readonly string[],
  resolver: AddressResolver,
): Promise<void> {
  const listed = getOwnPeerUrls(cluster, name);
  const difference = await findUrlDifference(advertised.toSorted(), listed, resolver);
  if (difference === undefined) return;
  const reject = (message: string): never => {
    throw new RefusedError("advertise_mismatch", message);
  };
  const formatEntries = (own: readonly string[]): string => own.map((url) => `${name}=${url}`).join(",");
  const notAdvertised = listed.filter((url) => !advertised.includes(url));
  const shown = advertised.toSorted().join(",");
  if (notAdvertised.length > 0) {
    reject(
      `--initial-cluster has ${formatEntries(notAdvertised)} but missing from --initial-advertise-peer-urls=${shown} (${difference})`,
    );
  }
  const notListed = advertised.filter((url) => !listed.includes(url));
  if (notListed.length > 0) {
    reject(
      `--initial-advertise-peer-urls has ${notListed.join(",")} but missing from --initial-cluster=${formatEntries(advertised)}`,
    );
  }
  reject(
    `failed to resolve ${shown} to match --initial-cluster=${formatEntries(advertised)} (${difference})`,
  );
}
