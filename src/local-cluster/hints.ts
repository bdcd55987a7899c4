/** Suggests commands to try on a running cluster. None of them needs a port of its own. Pure. */
import { quoteForShell } from "#lib/quote-for-shell.ts";
import {
  formatClientAddress,
  getExtraMembers,
  getFounders,
  HEALING_SIZE_MIN,
  type Plan,
  usesOwnResolver,
} from "./plan.ts";

/** More endpoints would not fit on a terminal line, and three are enough to reach a live member in most cases. */
const ENDPOINTS = 3;

/**
 * Returns the hints for a cluster with an open token.
 * @param quorate The command that runs quorate.
 * @param data ` --data-dir DIR`, or empty for the default.
 */
export function listOpenTokenHints(plan: Plan, command: string, quotedFlag: string): readonly string[] {
  const { size, etcd, domain, dnsPort } = plan;
  const addresses = getFounders(plan).slice(0, ENDPOINTS).map(formatClientAddress);
  // etcd's own proxy does not forward the v3 API.
  const [proxy] = etcd === "" ? getExtraMembers(plan).map(formatClientAddress) : [];
  return [
    ...(etcd === "" ? [`Status page: http://${addresses[0]}/ui/`] : []),
    "Try in another terminal:",
    domain === undefined
      ? `  curl ${quoteForShell(plan.discoveryUrl)}`
      : `  dig @127.0.0.1 -p ${quoteForShell(dnsPort)} +short SRV _etcd-server${usesOwnResolver(plan) ? "-ssl" : ""}._tcp.${quoteForShell(domain)}`,
    `  export ETCDCTL_ENDPOINTS=${quoteForShell(addresses.join(","))}`,
    `  ${command} ctl put greeting hello`,
    ...(proxy === undefined
      ? []
      : [`  ETCDCTL_ENDPOINTS=${quoteForShell(proxy)} ${command} ctl get greeting`]),
    `  ${command} ctl endpoint status -w table`,
    ...(size > 2 ? [`  ${command} up kill leader${quotedFlag}`] : []),
  ];
}

/** Returns the hints for a restored cluster. @param script The file that sets a shell's variables. */
export function listRestoredHints(command: string, script: string): readonly string[] {
  return [
    "Try in another terminal:",
    `  . ${quoteForShell(script)}`,
    `  ${command} ctl get --prefix --keys-only --limit 20 ""`,
  ];
}

/** Returns the hints for a signed cluster. @param script The file that sets a shell's variables. */
export function listSignedHints(
  plan: Plan,
  command: string,
  quotedFlag: string,
  { joinUrl, script }: Record<"joinUrl" | "script", string>,
): readonly string[] {
  return [
    `Join URL: ${joinUrl}`,
    `Status page: ${plan.discoveryUrl}`,
    "Try in another terminal:",
    `  . ${quoteForShell(script)}`,
    `  ${command} ctl put greeting hello`,
    `  ${command} status`,
    ...(plan.size >= HEALING_SIZE_MIN ? [`  ${command} up destroy leader${quotedFlag}`] : []),
  ];
}
