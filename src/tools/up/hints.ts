/** Suggests commands to try on a running cluster. Pure. */
import { clientAddress, type Plan } from "./plan.ts";

/** More endpoints would not fit on a terminal line, and three are enough to reach a live member in most cases. */
const ENDPOINTS = 3;

/** @param quorate The command that runs quorate. @param data ` --data-dir DIR`, or empty for the default. */
export function hintsFor({ members, size, etcd }: Plan, quorate: string, data: string): readonly string[] {
  const addresses = members.slice(0, Math.min(size, ENDPOINTS)).map(clientAddress);
  return [
    ...(etcd === "" ? [`Status page: http://${addresses[0]}/ui/`] : []),
    "Try in another terminal:",
    `  export ETCDCTL_ENDPOINTS=${addresses.join(",")}`,
    `  ${quorate} ctl put greeting hello`,
    `  ${quorate} ctl endpoint status -w table`,
    `  curl http://${addresses[0]}/health`,
    ...(size > 2 ? [`  ${quorate} up${data} --kill leader`] : []),
    "Press Ctrl-C to stop the cluster.",
  ];
}
