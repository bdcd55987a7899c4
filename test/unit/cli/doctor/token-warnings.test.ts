/** Doctor repeats the warnings of the real service, however it learns of the token. */
import { expect, onTestFinished, test } from "vitest";
import { describeReport } from "#cli/doctor/report.ts";
import { readServeOptions } from "#discovery/config/serve-flags.ts";
import { startServing } from "#discovery/server.ts";
import { must } from "#lib/assert.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { buildMemberCommand, createFolderWith, examine, getFreeUrl } from "./support.ts";

test("each form of doctor repeats a token's warnings, except those about its size and about loopback", async () => {
  const args = ["--listen-http=http://127.0.0.1:0", "--listen-dns=127.0.0.1:0", "--follow=off"];
  const options = readServeOptions([...args, `--data-dir=${createTemporaryFolder()}`], {});
  const service = await startServing(
    must(options, () => "no options"),
    silentLogger,
  );
  onTestFinished(() => service.close());
  const [base = ""] = service.httpAddresses;
  const create = async (query: string): Promise<string> =>
    (await fetch(`${base}/new?client-port=1&${query}`)).text();
  const url = await create("size=2");
  const value = `default=${await getFreeUrl()}`;
  await (await fetch(`${url}/1`, { method: "PUT", body: new URLSearchParams({ value }) })).text();
  const dnsToken = await create(`member=${value}`);
  const member = {
    name: "b",
    dataDir: `${createTemporaryFolder()}/b`,
    peerUrl: await getFreeUrl(),
    clientUrl: await getFreeUrl(),
  };
  const command = buildMemberCommand(member, `--discovery=${url}`);
  const folder = createFolderWith({
    "b.service": `[Service]\nExecStart=${command.join(" ")}\n`,
    "b.env": command
      .slice(1)
      .map((flag) =>
        flag.replace(/^--([^=]*)/, (_, name: string) => `ETCD_${name.toUpperCase().replaceAll("-", "_")}`),
      )
      .join("\n"),
  });
  const forms: Parameters<typeof examine>[] = [
    [[url]],
    [[dnsToken]],
    [[], command],
    [[], buildMemberCommand(member, `--discovery=${dnsToken}`)],
    [[], buildMemberCommand(member, `--discovery-token=${url.slice(-32)}`, `--discovery-endpoints=${base}`)],
    [[`${folder}/b.service`]],
    [[`${folder}/b.env`]],
  ];
  const expected = {
    code: "token_warning",
    severity: "warning",
    what: 'the token warns that a member is named "default", so a second member without --name will be rejected; set --name on each member',
    fix: "",
  };
  for (const form of forms) {
    const warnings = (await examine(...form)).filter(({ code }) => code === "token_warning");
    expect([form, warnings]).toEqual([form, [expected]]);
    expect(describeReport([{ name: "token", seen: "", findings: warnings }])).not.toContain("fix:");
  }
});
