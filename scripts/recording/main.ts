/**
 * `node scripts/recording/main.ts` records the README's picture, docs/images/token.svg. Three real etcds and a node start with one
 * token, in a network namespace, while Chromium shows the token's page. `node scripts/recording/main.ts FILE` writes elsewhere.
 */
import { writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { chromium, type Page } from "playwright-core";
import { UsageError } from "#lib/errors.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { etcd35, findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import { Lab, type Place } from "#test/support/lab/lab.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { runMain } from "../run-main.ts";
import { type ColorScheme, drawRecording, type Frame, PAGE, type Recording } from "./draw.ts";

const ROOT = resolve(import.meta.dirname, "../..");
const SERVICE = { host: "discovery.example", address: "10.0.1.5" };
const CREATE = `curl ${SERVICE.host}/new?size=3`;

/** For each machine, the message of etcd's log that the picture shows, and the text that the page must show by then. */
const MACHINES = [
  { name: "infra1", address: "10.0.1.11", logs: /waiting for more/, shows: "1 of 3 members" },
  { name: "infra2", address: "10.0.1.12", logs: /waiting for more/, shows: "2 of 3 members" },
  { name: "infra3", address: "10.0.1.13", logs: /ready to serve client requests/, shows: "3 of 3 members" },
  // etcd's own proxy would not register, so the page could not list it.
  {
    name: "infra4",
    address: "10.0.1.14",
    program: "quorate node",
    logs: /falling back to proxy/,
    shows: "infra4",
  },
];

async function record(lab: Lab): Promise<Recording> {
  const found = requireBoth(namespaces, requireBoth(etcd35, findProgram("chromium")));
  if (found.type === "missing") throw new UsageError(found.reason, { advice: "run .ci/install" });
  const [, [{ etcd }, browser]] = found.value;
  const place = await openNamespace(lab, {
    nameserver: "127.0.0.1",
    addresses: [SERVICE.address, ...MACHINES.map(({ address }) => address)],
    hosts: [`${SERVICE.address} ${SERVICE.host}`],
  });
  await Quorate.start(lab, { place, host: SERVICE.host, port: 80 });
  const url = await lab.ok("sh", ["-c", `${CREATE} 2> /dev/null`], { place });
  const page = await openPage(lab, place, browser);
  await page.goto(url);
  await page.getByText("Updates live").waitFor();

  const frames: Frame[] = [
    { lines: [{ machine: "laptop", text: CREATE }, { text: url }], page: await takeScreenshots(page) },
  ];
  for (const { name, address, program = "etcd", logs, shows } of MACHINES) {
    const command = `${program} --discovery $URL`;
    const env = {
      PATH: `${join(ROOT, "bin")}:${dirname(process.execPath)}:${dirname(etcd)}:${process.env["PATH"]}`,
      URL: url,
      ...describeMachine(lab, name, address),
    };
    const member = lab.start(name, "sh", ["-c", `exec ${command}`], { place, env });
    const [, message = ""] = await member.waitForOutput(new RegExp(`"msg":"([^"]*${logs.source}[^"]*)"`));
    await page.getByText(shows).first().waitFor();
    frames.push({
      lines: [{ machine: name, text: command }, { text: message }],
      page: await takeScreenshots(page),
    });
  }
  return {
    title: "Three etcd members register with one token, and a quorate node becomes a proxy",
    url,
    frames,
  };
}

/** Returns the settings that belong to one machine, which would be in a file such as /etc/default/etcd there. */
function describeMachine(lab: Lab, name: string, address: string): Record<string, string> {
  return {
    ETCD_NAME: name,
    ETCD_DATA_DIR: join(lab.dir, name),
    ETCD_LISTEN_PEER_URLS: `http://${address}:2380`,
    ETCD_INITIAL_ADVERTISE_PEER_URLS: `http://${address}:2380`,
    ETCD_LISTEN_CLIENT_URLS: `http://${address}:2379`,
    ETCD_ADVERTISE_CLIENT_URLS: `http://${address}:2379`,
  };
}

/** Starts the browser inside the namespace, through a script that enters it. */
async function openPage(lab: Lab, place: Place, program: string): Promise<Page> {
  const executablePath = join(lab.dir, "chromium");
  const command = place.wrap(program, []).flat().map(quoteForShell).join(" ");
  writeFileSync(executablePath, `#!/bin/sh\nexec ${command} "$@"\n`, { mode: 0o755 });
  const args = ["--no-sandbox", "--disable-gpu", "--disable-lcd-text", "--no-proxy-server"];
  const browser = await chromium.launch({ executablePath, args });
  lab.onClose(() => browser.close());
  return browser.newPage({ viewport: PAGE, deviceScaleFactor: 1.25 });
}

async function takeScreenshots(page: Page): Promise<Frame["page"]> {
  const take = async (colorScheme: ColorScheme): Promise<Buffer> => {
    await page.emulateMedia({ colorScheme });
    // Leave out the site's header, so that the members fit.
    const top = ((await page.locator("main").boundingBox())?.y ?? 0) - 24;
    return page.screenshot({ type: "webp", quality: 60, fullPage: true, clip: { x: 0, y: top, ...PAGE } });
  };
  return { light: await take("light"), dark: await take("dark") };
}

await runMain("recording", async ([file = join(ROOT, "docs/images/token.svg"), ...rest]) => {
  if (file.startsWith("-") || rest.length > 0)
    throw new UsageError("usage: node scripts/recording/main.ts [FILE]");
  const lab = new Lab();
  try {
    writeFileSync(file, drawRecording(await record(lab)));
    process.stdout.write(`recorded ${file}\n`);
  } finally {
    await lab.close();
  }
  return 0;
});
