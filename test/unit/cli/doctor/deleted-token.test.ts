/** Doctor and ctl pass on what the real service says about a token that is gone. */
import { expect, onTestFinished, test } from "vitest";
import { readServeOptions } from "#discovery/config/serve-flags.ts";
import { startServing } from "#discovery/server.ts";
import { must } from "#lib/assert.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { runHere } from "#test/unit/cli/support/run-here.ts";
import { buildMemberCommand, examine, getFreeUrl } from "./support.ts";

test("doctor advises a sync if no member answers, and like ctl says how to bring back a deleted token", async () => {
  const args = ["--listen-http=http://127.0.0.1:0", "--listen-dns=127.0.0.1:0", "--follow=off"];
  const options = readServeOptions([...args, `--data-dir=${createTemporaryFolder()}`], {});
  const service = await startServing(
    must(options, () => "no options"),
    silentLogger,
  );
  onTestFinished(() => service.close());
  const [base = ""] = service.httpAddresses;
  const url = await (await fetch(`${base}/new?size=1`)).text();
  const [peerUrl, clientUrl] = [await getFreeUrl(), await getFreeUrl()];
  await (
    await fetch(`${url}/1`, { method: "PUT", body: new URLSearchParams({ value: `a=${peerUrl}` }) })
  ).text();
  const silent = (await examine([url])).find(({ code }) => code === "peer_refused");
  expect(silent?.fix).toContain("`quorate token sync URL --endpoints");
  await (await fetch(url, { method: "DELETE" })).text();

  const member = { name: "a", dataDir: `${createTemporaryFolder()}/a`, peerUrl, clientUrl };
  const v3 = [`--discovery-token=${url.slice(-32)}`, `--discovery-endpoints=${base}`];
  const findings = [...(await examine([url])), ...(await examine([], buildMemberCommand(member, ...v3)))];
  const { stderr } = await runHere(["ctl", `--discovery=${url}`, "get", "k"]);
  const texts = findings
    .filter(({ code }) => code === "token_unknown")
    .map(({ what, fix }) => `${what} ${fix}`);
  const explained = expect.stringMatching(/was deleted at \d{4}-.*`quorate token restore URL`/s) as string;
  expect([...texts, stderr]).toEqual([explained, explained, explained]);
});
