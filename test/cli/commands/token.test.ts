import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { listText } from "#cli/commands/token/text.ts";
import type { TokenSummary } from "#wire/discovery/admin-api.ts";
import { quorate, serveHttp } from "../support/command.ts";

const rowOf = (problem: string): string => {
  const token = {
    hash: "0123456789ab",
    state: "waiting",
    size: 3,
    registered: 1,
    created_at: "1970-01-01",
    problem,
    advice: "give each member a unique --name",
  };
  return listText([token as TokenSummary], 0).split("\n")[1] ?? "";
};

test("the token list shows the cause of a refusal without its remedy, and cuts a long cause", () => {
  const cause = 'refused 10.0.1.11: the name "infra1" is taken by http://10.0.1.10:2380';
  expect(rowOf(cause).endsWith(cause)).toBe(true);
  expect(rowOf("x".repeat(1000))).toMatch(/ x{100}…$/);
});

test.for(["extend --by=1h", "delete", "show --json"])(
  "token %s does not let the service control the terminal",
  async (command) => {
    const text = "\u001b[2J\u009b2J\u202e";
    const details = {
      hash: text,
      token: text,
      url: text,
      label: text,
      state: text,
      summary: text,
      created_at: text,
      expires_at: text,
      size: 1,
      registered: 0,
      missing: 1,
      client_port: 2379,
      members: [],
      waiting: [],
      warnings: [],
      refusals: [],
    };
    const service = await serveHttp((_request, response) => response.end(JSON.stringify(details)));
    onTestFinished(service.close);
    const folder = mkdtempSync(join(tmpdir(), "quorate-token-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    writeFileSync(join(folder, "key"), "k".repeat(32));
    const flags = ["--server", service.url, "--access-key-file", join(folder, "key")];
    const { stdout } = await quorate(["token", ...command.split(" "), "a", ...flags]);
    expect(stdout).toContain(String.raw`\u001b[2J\u009b2J\u202e`);
    expect(stdout.replaceAll("\n", "")).not.toMatch(/\p{C}/u);
  },
);
