/** Servers that stand in for a bucket or a source of credentials, and an environment without this machine's settings. */
import { once } from "node:events";
import { createServer, type RequestListener, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { pipeline, Readable } from "node:stream";
import { onTestFinished, vi } from "vitest";

export const NO_KEYS = { AWS_ACCESS_KEY_ID: "", AWS_SECRET_ACCESS_KEY: "" };

/** Removes every variable that affects a request to a bucket, also for child processes. */
export function clearOutgoingVariables(): void {
  for (const name of Object.keys(process.env))
    if (/^AWS_|^(https?|no)_proxy$|_CA_BUNDLE$|^SSL_CERT_|^NODE_EXTRA_CA/i.test(name))
      vi.stubEnv(name, undefined);
  onTestFinished(() => void vi.unstubAllEnvs());
}

export function stubAwsVariables(variables: Readonly<Record<string, string>> = {}): void {
  clearOutgoingVariables();
  const defaults = {
    AWS_CONFIG_FILE: "/dev/null",
    AWS_SHARED_CREDENTIALS_FILE: "/dev/null",
    AWS_REGION: "us-east-1",
    AWS_ACCESS_KEY_ID: "key",
    AWS_SECRET_ACCESS_KEY: "secret",
    AWS_MAX_ATTEMPTS: "1",
  };
  for (const [name, value] of Object.entries({ ...defaults, ...variables })) vi.stubEnv(name, value);
}

/** Starts a server, and returns its URL. */
export async function serve(listener: RequestListener): Promise<string> {
  const server = createServer(listener);
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Sends an endless body, as fast as the client reads it. */
export function flood(response: ServerResponse, status = 200): void {
  const chunk = Buffer.alloc(64 * 1024, "<Contents><Key>a</Key></Contents>");
  const endless = new Readable({ read: () => endless.push(chunk) });
  pipeline(endless, response.writeHead(status), () => undefined);
}

/** Sends an endless body, one byte at a time. */
export function trickle(response: ServerResponse): void {
  const timer = setInterval(() => response.write(" "), 5);
  response.once("close", () => clearInterval(timer)).flushHeaders();
}
