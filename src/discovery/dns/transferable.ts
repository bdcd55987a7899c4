/** Decides which of a cluster's record sets go to secondaries. One unacceptable set makes BIND reject the whole zone. Pure. */
import type { RRset } from "../rules/dns-records.ts";
import { isHostLabel } from "../rules/domain-name.ts";

/** BIND's default `max-records-per-type`. This many records of up to 530 bytes also fit in one message. */
const SET_RECORDS_MAX = 100;

/**
 * Whether secondaries will accept the set. BIND's `check-names` requires an SRV target to be a host name, which
 * excludes underscores. A set is either sent whole or left out, because members that saw only some of their peers would
 * bootstrap the wrong cluster.
 */
export function isTransferable(set: RRset): boolean {
  if (set.data.length > SET_RECORDS_MAX) return false;
  return set.type !== "SRV" || set.data.every(({ target }) => target.split(".").every(isHostLabel));
}
