/** Runs the real command, because only there do the client's errors name flags. token.test.ts has the other tests. */
import { join } from "node:path";
import { getRequestListener } from "@hono/node-server";
import { expect, onTestFinished, test } from "vitest";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { quorate, serveHttp } from "#test/unit/cli/support/command.ts";
import { openHarness } from "#test/unit/discovery/http/harness.ts";

test("token set-member sends a key only to --server, and remove-member cannot delete the token", async () => {
  const { app } = await openHarness({ access: { requireOwnerKey: true }, getDomain: () => "d.test" });
  const listener = getRequestListener(app.fetch);
  const service = await serveHttp((request, response) => void listener(request, response));
  onTestFinished(service.close);
  const keyFile = join(createTemporaryFolder(), "owner.key");
  const server = `--server=${service.url}`;
  const created = await quorate([
    "new",
    server,
    "--member=a=http://10.0.0.1:2380",
    `--owner-key-file=${keyFile}`,
  ]);
  const url = created.stdout.trim();
  const add = ["token", "set-member", url, "b=http://10.0.0.2:2380"];
  const key = `--access-key-file=${keyFile}`;
  expect((await quorate(add)).stderr).toMatch(/needs the owner key.*--access-key-file/);
  expect((await quorate([...add, key])).stderr).toContain(`add --server ${service.url}`);
  expect((await quorate(["token", "remove-member", url, "..", key, server])).code).toBe(2);
  expect((await quorate([...add, key, server])).stdout).toContain(
    "`etcdctl member add b --learner --peer-urls http://b.d.test:2380`",
  );
  expect((await quorate(["token", "remove-member", url, "a", key, server])).stdout).toContain(
    "`etcdctl member remove ID`",
  );
});
