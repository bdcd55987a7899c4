/** Starts a complete proxy from its flags, in front of fake members. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { createLogger } from "#lib/log/logger.ts";
import { type Proxy, startProxy } from "#node/proxy/start.ts";
import { buildNodeConfig } from "#test/support/node-config.ts";
import { type FakeMember, openMember } from "./support.ts";

interface Started extends Proxy {
  readonly dataDir: string;
  readonly lines: string[];
  /** How often the proxy has looked up its peer URLs from its flags. */
  readonly asked: () => number;
}

export function newDataDir(): string {
  const folder = mkdtempSync(join(tmpdir(), "quorate-proxy-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

export async function start(
  peerUrls: readonly string[],
  flags: readonly string[] = [],
  dataDir = newDataDir(),
  origin?: string,
): Promise<Started> {
  const lines: string[] = [];
  let asked = 0;
  const given = ["--proxy=on", `--data-dir=${dataDir}`, "--listen-client-urls=http://127.0.0.1:0", ...flags];
  const proxy = await startProxy(
    buildNodeConfig("--proxy-dial-timeout=60000", ...given),
    {
      origin,
      findPeers() {
        asked++;
        return Promise.resolve({ peerUrls });
      },
    },
    createLogger("info", (line) => lines.push(line)),
  );
  onTestFinished(() => proxy.close(0));
  return { ...proxy, dataDir, lines, asked: () => asked };
}

/** Opens a fake member that uses one URL for both peers and clients. */
export async function openCluster(
  answer = "got",
  advertised = {},
  others: readonly object[] = [],
): Promise<FakeMember> {
  const member: FakeMember = await openMember((incoming, outgoing) => {
    if (incoming.url !== "/members") {
      outgoing.end(answer);
      return;
    }
    outgoing.writeHead(200, { "Content-Type": "application/json", "X-Etcd-Cluster-Id": "cdf818194e3a8c32" });
    const one = { id: 1, peerURLs: [member.url], name: "m1", clientURLs: [member.url], ...advertised };
    outgoing.end(`${JSON.stringify([one, ...others])}\n`);
  });
  return member;
}

export const text = async (proxy: Proxy, path = "/v2/keys/a"): Promise<string> =>
  (await fetch(`${proxy.clientUrls[0]}${path}`)).text();
