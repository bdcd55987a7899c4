/** Starts a forwarding HTTP proxy for `--discovery-proxy`. */
import { join } from "node:path";
import { getFreePort } from "../ports.ts";
import type { Lab, Place } from "./lab.ts";
import type { Program } from "./program.ts";

export interface ForwardProxy {
  readonly url: string;
  /** Prints each request. */
  readonly program: Program;
}

/**
 * Starts the proxy.
 * @param options.from The source address of the proxy's own requests.
 */
export async function startForwardProxy(
  lab: Lab,
  options: { readonly from?: string; readonly place?: Place } = {},
): Promise<ForwardProxy> {
  const port = await getFreePort();
  const args = [join(import.meta.dirname, "forward-proxy-program.ts"), String(port)];
  if (options.from !== undefined) args.push(options.from);
  const program = lab.start("proxy", process.execPath, args, { place: options.place });
  await program.waitForOutput(/the proxy is ready/);
  return { url: `http://127.0.0.1:${port}`, program };
}
