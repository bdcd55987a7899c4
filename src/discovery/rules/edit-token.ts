/** The edits that an open token and a DNS token share: their settings, and their owner key. Pure. */
import type { SettingChange } from "#discovery-api/messages/token-status.ts";
import { compareSettings } from "./check-settings.ts";
import type { DnsCluster, OpenCluster, TokenCluster } from "./cluster.ts";
import { rejectRequest } from "./rejection.ts";
import type { TokenSettings } from "./settings.ts";

export interface EditedSettings {
  /** The input object itself if nothing has changed. */
  readonly state: OpenCluster | DnsCluster;
  readonly changes: readonly SettingChange[];
}

/** @throws RefusedError not_editable. */
export function requireUnsigned(cluster: TokenCluster): OpenCluster | DnsCluster {
  if (cluster.kind !== "signed") return cluster;
  return rejectRequest(
    "not_editable",
    "a signed token takes no settings, owner key or sync, because its cluster reports its members and their client URLs",
    { advice: "check those reports with `quorate status`" },
  );
}

/**
 * Changes the settings that `named` has. One whose value is undefined returns to its default.
 * @param named Only settings whose schema says everything (see `checkSettings`).
 */
export function editSettings(cluster: OpenCluster | DnsCluster, named: TokenSettings): EditedSettings {
  const settings = { ...cluster.settings, ...named };
  const changes = compareSettings(cluster.settings, settings);
  return { state: changes.length === 0 ? cluster : { ...cluster, settings }, changes };
}

/** @throws RefusedError owner_key_exists. */
export function setOwnerKey(
  cluster: OpenCluster | DnsCluster,
  ownerKeyHash: string,
  mayReplace: boolean,
): OpenCluster | DnsCluster {
  if (cluster.ownerKeyHash === undefined || mayReplace) return { ...cluster, ownerKeyHash };
  return rejectRequest(
    "owner_key_exists",
    "this token already has an owner key, which a timer or a script may use",
    {
      advice:
        "if that key is lost or has leaked, replace it with --replace, or replace=true in the admin API",
    },
  );
}
