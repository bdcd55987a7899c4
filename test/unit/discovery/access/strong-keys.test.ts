/** A client with a long random key keeps working, whatever other clients at the same address do. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { startSession } from "#discovery/http/console/sign-in.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { fakeConnection, openHarness } from "../http/harness.ts";

const STRONG = "5d1c9e07b3a84f62c07e91ab48d3f625";
const SHORT = "admin-secret-0123456789";
const REPETITIVE = "secret".repeat(8);

async function open(file: "adminKeyFile" | "newKeyFile", rateLimit = 0) {
  const path = join(createTemporaryFolder(), "keys");
  writeFileSync(path, [STRONG, SHORT, REPETITIVE].map((key) => `ops ${key}`).join("\n"));
  const { app } = await openHarness({ access: { [file]: path }, rateLimit });
  stopClock();
  const send = async (target: string, headers: Record<string, string>): Promise<number> =>
    (await app.request(`https://quorate.test${target}`, { headers }, fakeConnection("192.0.2.1"))).status;
  return {
    sendKey: (target: string, key: string) => send(target, { Authorization: `Bearer ${key}` }),
    sendSession: async (key: string) => {
      const [cookie = ""] = startSession("https://quorate.test", "ops", key).split(";");
      return send("/admin/list", { cookie });
    },
  };
}

test("wrong admin keys delay only the keys and sessions that could be guessed", async () => {
  const { sendKey, sendSession } = await open("adminKeyFile");
  for (let n = 0; n < 5; n++) await sendKey("/admin/tokens", `wrong-${n}`);
  const keys = [STRONG, SHORT, REPETITIVE, STRONG.replace("5", "6")];
  expect(await Promise.all(keys.map((key) => sendKey("/admin/tokens", key)))).toEqual([200, 429, 429, 429]);
  expect(await Promise.all(keys.map(sendSession))).toEqual([200, 429, 429, 429]);
});

test("stray Authorization headers at an open /new do not delay any key at the admin API", async () => {
  const { sendKey } = await open("adminKeyFile");
  for (let n = 0; n < 10; n++) expect(await sendKey("/new", `for-a-proxy-${n}`)).toBe(200);
  expect(await sendKey("/admin/tokens", SHORT)).toBe(200);
});

test.for(["adminKeyFile", "newKeyFile"] as const)(
  "anonymous clients do not use up the rate of a strong key in the %s, which has the same limit",
  async (file) => {
    const { sendKey } = await open(file, 1);
    await sendKey("/new", "wrong");
    const statuses: number[] = [];
    for (const key of [SHORT, STRONG, STRONG]) statuses.push(await sendKey("/new", key));
    expect(statuses).toEqual([429, 200, 429]);
  },
);
