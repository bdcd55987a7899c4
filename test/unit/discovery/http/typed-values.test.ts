/** The parameters of `/new` and of a token's edits, with the accidents of typing. */
import { expect, test } from "vitest";
import { NEW_PARAMETERS } from "#discovery/http/new.ts";
import { editMemberList } from "#discovery/rules/dns/dns-token.ts";
import { parseKnownUrls } from "#discovery/rules/peer-url.ts";
import { newDnsCluster, rules } from "../support/make.ts";
import { form, openHarness } from "./harness.ts";

const PEER = "http://10.0.0.1:2380";
const KELVIN = "http://\u212aafka.example.com:2380";

const SAMPLES: Readonly<Record<string, string>> = {
  size: "5",
  label: "blue",
  domain: "a.example.com",
  "client-port": "4001",
  "client-scheme": "https",
  "client-host": "advertised",
  "srv-name": "blue",
  follow: "false",
  "owner-key": "true",
  member: `a=${PEER}`,
};

async function openToken() {
  const { app } = await openHarness({ allowedDomains: ["example.com"] });
  const send = async (method: string, path: string, fields: Record<string, string>): Promise<string> => {
    const response = await app.request(path, { method, body: form(fields) });
    return `${response.status} ${await response.text()}`;
  };
  const path = new URL((await send("POST", "/new", { member: `a=${PEER}` })).slice(4)).pathname;
  return { send, path };
}

test.for([" %", "% ", "%\r", "% # a comment"])(
  "no parameter or field takes %j for a value",
  async (shape) => {
    const { send, path } = await openToken();
    const type = (text: string): string => shape.replace("%", text);
    expect(Object.keys(SAMPLES)).toEqual(Object.keys(NEW_PARAMETERS.entries));
    const other = "http://10.0.0.2:2380";
    const answers = [
      await send("PUT", `${path}/members/b`, { url: type(other) }),
      await send("POST", `${path}/members`, { from: "", name: "b", url: type(other) }),
      await send("POST", `${path}/members`, { from: "", name: type("b"), url: other }),
    ];
    for (const [name, value] of Object.entries(SAMPLES)) {
      const field = { [name]: type(value) };
      answers.push(
        await send("POST", "/new", field),
        await send("PUT", `${path}/members`, { member: `a=${PEER}`, ...field }),
        await send("PATCH", path, field),
      );
    }
    expect(answers.filter((answer) => !answer.startsWith("4"))).toEqual([]);
    for (const [name, value] of Object.entries(SAMPLES))
      expect(await send("POST", "/new", { [name]: value })).toMatch(/^200/);
  },
);

test.for([
  ["sise=5", "did you mean size?"],
  ["szie=5", "did you mean size?"],
  ["lable=a", "did you mean label?"],
  ["client-schema=https", "did you mean client-scheme?"],
  ["folow=false", "did you mean follow?"],
  [`member=a=${PEER}&menber=b=${PEER}1`, "send member=NAME=URL once for each member"],
])("/new rejects the near miss in %s", async ([query, advice = ""]) => {
  const { app } = await openHarness();
  const response = await app.request(`/new?${query}`);
  expect([response.status, await response.text()]).toEqual([400, expect.stringContaining(advice)]);
});

test.for(["_=1&time=2&sig=a&sid=b&level=c&number=4&allow=d&utm_source=e", "site=a&size=3"])(
  "/new ignores the foreign parameters in %s",
  async (query) => {
    const { app } = await openHarness();
    expect((await app.request(`/new?${query}`)).status).toBe(200);
  },
);

test("the edit of one member rejects the token's settings, and ignores foreign parameters", async () => {
  const { send, path } = await openToken();
  for (const [name, value] of Object.entries(SAMPLES))
    expect(await send("PUT", `${path}/members/a`, { url: PEER, [name]: value })).toMatch(
      `400 ${name} belongs to the whole token`,
    );
  const fields = { name: "a", url: PEER };
  expect(await send("POST", `${path}/members`, { ...fields, client_scheme: "https" })).toMatch(/^400/);
  expect(await send("POST", `${path}/members`, { ...fields, key: "", utm_source: "a" })).toMatch(/^303/);
});

test("a host or a domain may have an upper-case K, but not a Kelvin sign", async () => {
  const { send } = await openToken();
  expect(await send("POST", "/new", { member: `a=${KELVIN}` })).toMatch(
    /^400 .*neither a name nor an address/,
  );
  expect(await send("POST", "/new", { domain: "\u212a.example.com" })).toMatch(/^400 .*is not a domain/);
  const upper = { member: "a=http://Kafka.example.com:2380", domain: "K.example.com" };
  expect(await send("POST", "/new", upper)).toMatch(/^200/);
});

test("a stored host with a Kelvin sign can still be read and corrected", () => {
  expect(parseKnownUrls([KELVIN])).toMatchObject([{ text: KELVIN, host: "kafka.example.com" }]);
  const cluster = newDnsCluster([
    { name: "a", peerUrl: PEER },
    { name: "b", peerUrl: "http://10.0.0.2:2380" },
  ]);
  const members = cluster.members.map((each) => (each.name === "a" ? { ...each, peerUrl: KELVIN } : each));
  for (const name of ["a", "b"])
    expect(() =>
      editMemberList(rules(), { ...cluster, members }, { name, peerUrl: "http://10.0.0.3:2380" }),
    ).not.toThrow();
});
