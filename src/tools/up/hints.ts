/** What to try with a cluster that is up. Pure. */
import { clientAddress, type Plan } from "./plan.ts";

/** More would not fit on a line of a terminal, and one of them is always up where any should be. */
const ENDPOINTS = 3;

/** @param quorate How a person here calls us. @param data ` --data DIR`; empty where it is the default. */
export function hintsFor({ members, size }: Plan, quorate: string, data: string): readonly string[] {
  const addresses = members.slice(0, Math.min(size, ENDPOINTS)).map(clientAddress);
  return [
    "Try in another terminal:",
    `  export ETCDCTL_ENDPOINTS=${addresses.join(",")}`,
    "  etcdctl put greeting hello",
    `  ${quorate} ctl endpoint status -w table`,
    `  curl http://${addresses[0]}/health`,
    ...(size > 2 ? [`  ${quorate} up${data} --kill leader`] : []),
    "Ctrl-C stops all.",
  ];
}
