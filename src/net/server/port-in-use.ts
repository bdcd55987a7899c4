/** Explains EADDRINUSE. Pure. */

import type { Problem } from "#lib/errors.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";

const ETCD = "an etcd that the system started (`systemctl status etcd`), or another quorate";
const WEB_SERVER = "a web server such as nginx";
const USUAL_HOLDERS: Readonly<Record<number, string>> = {
  53: "systemd-resolved or another DNS server",
  80: WEB_SERVER,
  443: WEB_SERVER,
  2379: ETCD,
  2380: ETCD,
};

/**
 * Says which program probably holds a port, and what to do about it.
 * @param flag The flag that sets the port, with its dashes.
 */
export function describePortInUse(port: number, flag: string): Problem {
  const holder = USUAL_HOLDERS[port] ?? "another quorate, such as `npm start` or `npm run up`";
  return {
    problem: `the port is in use, probably by ${holder}`,
    advice: `stop that program (\`sudo ss -ltunp ${quoteForShell(`sport = :${port}`)}\` names it), or choose another port with ${flag}`,
  };
}
