/** The access that a web page has to nodes and proxies, in a real browser. It resolves every host name to 127.0.0.1. */
import { hostname } from "node:os";
import { chromium, type Page } from "playwright-core";
import { expect, test } from "vitest";
import { startCluster } from "#local-cluster/start-cluster.ts";
import { chromiumFound } from "#test/release/browser/support/browser.ts";
import { quorateNode, requireFound } from "#test/support/lab/binaries.ts";
import { PROXY_READY, READY, startMember } from "#test/support/lab/etcd.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { getFreePort } from "#test/support/ports.ts";
import { serveHttp } from "#test/unit/cli/support/command.ts";

const KEY = btoa("secret");

const post = (url: string, path: string, body: object): Promise<Response> =>
  fetch(`${url}/v3/kv/${path}`, { method: "POST", body: JSON.stringify(body) });

/** Lets the page write and read in each way that a browser has, and returns those that have worked. */
async function tryAll(page: Page, url: string, member = url): Promise<string[]> {
  await post(member, "put", { key: KEY, value: KEY });
  await post(member, "deleterange", { key: btoa("by-page") });
  const worked = await page.evaluate<string[]>(`(async () => {
    const post = (path, body, more) => fetch("${url}/v3/kv/" + path, { method: "POST", body: JSON.stringify(body), ...more });
    const read = (more) => post("range", { key: "${KEY}" }, more).then((r) => r.json()).then((r) => "kvs" in r, () => false);
    await post("put", { key: btoa("by-page") }, { mode: "no-cors" }).catch(() => {});
    const results = {
      fetch: await read(),
      preflight: await read({ headers: { "Content-Type": "application/json" } }),
      socket: await new Promise((resolve) => {
        const socket = new WebSocket("${url.replace("http", "ws")}/v3/watch");
        socket.onopen = () => resolve(true);
        socket.onerror = () => resolve(false);
      }),
    };
    return Object.keys(results).filter((way) => results[way]);
  })()`);
  const written = await (await post(member, "range", { key: btoa("by-page") })).text();
  return written.includes("kvs") ? ["write", ...worked] : worked;
}

test("only the pages that --cors allows can use a node or a proxy, and its own pages keep working", async (context) => {
  const [lab, executablePath] = openLab(context, chromiumFound);
  const node = requireFound(context, quorateNode);
  const servePage = async (): Promise<string> => {
    const site = await serveHttp((_request, response) =>
      response.setHeader("Content-Type", "text/html").end("page"),
    );
    lab.onClose(site.close);
    return site.url;
  };
  const stranger = await servePage();
  const friend = await servePage();
  const [peerPort, clientPort, metricsPort] = [await getFreePort(), await getFreePort(), await getFreePort()];
  const url = `http://127.0.0.1:${clientPort}`;
  const tlsUrl = `https://127.0.0.1:${await getFreePort()}`;
  const initialCluster = `--initial-cluster=a=http://127.0.0.1:${peerPort}`;
  const flags = [
    initialCluster,
    `--listen-client-urls=${url},${tlsUrl}`,
    `--listen-metrics-urls=http://127.0.0.1:${metricsPort}`,
    `--cors=${friend}`,
    "--auto-tls",
    "--ui-write",
  ];
  const member = await startMember(lab, node, { name: "a", peerPort, clientPort, flags });
  await member.program.waitForOutput(READY);
  const startProxy = async (...more: string[]): Promise<string> => {
    const proxy = await startMember(lab, node, { name: "p", flags: [initialCluster, "--proxy=on", ...more] });
    await proxy.program.waitForOutput(PROXY_READY);
    return proxy.clientUrl;
  };
  const proxy = await startProxy();
  const openProxy = await startProxy("--cors=*", "--host-whitelist=proxy.test");
  const local = await startCluster({ size: 1 });
  lab.onClose(() => local.stop());

  const args = [
    "--no-sandbox",
    "--disable-gpu",
    "--no-proxy-server",
    "--host-resolver-rules=MAP * 127.0.0.1",
  ];
  const browser = await chromium.launch({ executablePath, args });
  lab.onClose(() => browser.close());
  const page = await browser.newPage({ ignoreHTTPSErrors: true });

  await page.goto(stranger);
  expect.soft(await tryAll(page, local.endpoints[0] ?? ""), "startCluster()").toEqual([]);
  for (const each of [url, tlsUrl, proxy]) expect.soft(await tryAll(page, each, url), each).toEqual([]);
  // A proxy does not forward WebSockets.
  expect.soft(await tryAll(page, openProxy, url)).toEqual(["write", "fetch", "preflight"]);
  await page.goto(friend);
  for (const each of [url, tlsUrl])
    expect.soft(await tryAll(page, each, url), each).toEqual(["write", "fetch", "preflight", "socket"]);
  expect.soft(await tryAll(page, proxy, url)).toEqual([]);

  // After DNS rebinding, a page has the same origin as the port that it reads.
  const open = async (base: string, name: string, path: string) =>
    (await page.goto(base.replace("127.0.0.1", name) + path))?.status();
  const ports = [
    [url, "/ui/keys"],
    [proxy, "/ui/keys"],
    [member.peerUrl, "/members"],
    [`http://127.0.0.1:${metricsPort}`, "/health"],
  ] as const;
  for (const [base, path] of ports) {
    expect.soft(await open(base, "stranger.test", path), base).toBe(421);
    expect.soft(await open(base, hostname(), path), base).toBe(200);
  }

  const curl = ["-sS", "--noproxy", "*", "-H", "Host: stranger.test"];
  for (const [base, path] of ports) await lab.ok("curl", [...curl, "--fail", base + path]);

  // The member knows neither the proxy's name nor its origin.
  for (const [base, name] of [
    [url, hostname()],
    [openProxy, "proxy.test"],
    [tlsUrl, "any.test"],
  ] as const) {
    await open(base, name, "/ui/keys?key=secret");
    await page.getByRole("link", { name: "Edit" }).click();
    await page.locator("textarea").fill(name);
    await Promise.all([page.waitForEvent("load"), page.getByRole("button", { name: "Save" }).click()]);
    expect.soft(await (await post(url, "range", { key: KEY })).text()).toContain(btoa(name));
  }
});
