/** Runs the DNS and v3 discovery commands from a cluster's page, without a browser. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { both, etcd35, quorateNode } from "../support/lab/binaries.ts";
import { READY } from "../support/lab/etcd.ts";
import { openLab } from "../support/lab/lab.ts";
import { namespaces, openNamespace } from "../support/lab/namespace.ts";
import { Quorate } from "../support/lab/quorate.ts";

/** The first command of a program, as text. */
function commandOf(page: string, program: string): string {
  const [, command = ""] = new RegExp(`>${program}</label>.*?<code>(.*?)</code>`, "s").exec(page) ?? [];
  return command.replaceAll("&#39;", "'").replaceAll("&quot;", '"').replaceAll("&amp;", "&");
}

test("the DNS and v3 discovery commands on a cluster's page each start a member", async (context) => {
  const [lab, [, [etcd]]] = openLab(context, both(namespaces, both(etcd35, quorateNode)));
  const place = await openNamespace(lab, { addresses: ["10.0.1.10", "10.0.1.11"], nameserver: "127.0.0.1" });
  const flags = ["--dns-allow-domain", "example.com"];
  const service = await Quorate.start(lab, { place, flags, dns: "127.0.0.1:53" });
  const page = async (query: string): Promise<string> =>
    service.curl("-L", "-H", "Accept: text/html", `/new?${query}`);
  const run = async (name: string, command: string): Promise<void> =>
    void (await lab.start(name, "sh", ["-c", `set -x\n${command}`], { place }).says(READY));

  const byDns = commandOf(
    await page("size=1&domain=example.com&member=infra0=http://10.0.1.10:2380"),
    "DNS SRV",
  );
  expect(byDns).toContain("--initial-advertise-peer-urls http://infra0.example.com:2380");
  await run("by DNS", byDns.replace("etcd", `exec ${etcd.etcd}`));

  // Its first address is one that only a real network card has.
  const byToken = commandOf(await page("size=1"), "etcd 3.6 and newer").replace(/^IP=.*$/m, "IP=10.0.1.11");
  const node = `exec ${join(import.meta.dirname, "../../bin/quorate")} node`;
  await run("by token", byToken.replace(",http://127.0.0.1:2379", "").replace("etcd", node));
});
