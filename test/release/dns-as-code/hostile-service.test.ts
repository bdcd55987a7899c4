/** Nothing that a service says becomes code, a file or an address to call, in the module or in the playbook. */
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { createServer, type OutgoingHttpHeaders } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { expect, type TestContext, test } from "vitest";
import { automation } from "#test/support/lab/automation.ts";
import { HERE, type Lab, openLab } from "#test/support/lab/lab.ts";
import { FOUNDERS, readDomain, toPeerUrls, writeFile } from "./site.ts";
import { type Code, openModule, openPlaybook, type ToolOpener } from "./tools.ts";

const TOOLS = [
  ["module", openModule],
  ["playbook", openPlaybook],
] as const;
const TOKEN = "5b0e7c1a9d3f48e2a6c4b8d07f12e935";
const DOMAIN = "dns1.example.com";
const PRIVATE_TEXT = "the operator's private key";

interface Reply {
  readonly status?: number;
  readonly headers?: OutgoingHttpHeaders;
  readonly body?: string;
}

/** Starts a server that accepts every request, until the test changes its `replies`. */
async function startServer(lab: Lab) {
  const requests: string[] = [];
  const bodies: string[] = [];
  const replies: { POST?: Reply; PUT?: Reply } = {};
  const server = createServer((request, response) => {
    const { method = "" } = request;
    requests.push(`${method} ${request.url}`);
    request.on("data", (chunk) => bodies.push(String(chunk)));
    const usualBody = method === "POST" ? `${url}/${TOKEN}` : "{}";
    const {
      status = 200,
      headers,
      body = usualBody,
    } = (method === "POST" ? replies.POST : replies.PUT) ?? {};
    request.on("end", () => response.writeHead(status, { "X-Quorate-Domain": DOMAIN, ...headers }).end(body));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  lab.onClose(() => server.close().closeAllConnections());
  const url: string = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { url, requests, bodies, replies };
}

async function openHostileSite(context: TestContext, openTool: ToolOpener) {
  const [lab, programs] = openLab(context, automation);
  const service = await startServer(lab);
  const code: Code = {
    service: service.url,
    key: "9f2c41d7e08b4a6395c1f7d20e6b83a4",
    members: toPeerUrls(FOUNDERS),
    settings: {},
  };
  return { lab, service, code, tool: await openTool(lab, HERE, programs) };
}

test.concurrent("a service cannot make the module send or write a file", async (context) => {
  const { lab, service, code, tool } = await openHostileSite(context, openModule);
  const profile = join(lab.dir, "bashrc");
  const lines = [
    `${service.url}/steal"`,
    `data-binary = "@${writeFile(lab, "private", PRIVATE_TEXT)}"`,
    `output = "${profile}"`,
    `url = "${service.url}/${TOKEN}`,
  ];
  service.replies.POST = { body: lines.join("\n") };
  await tool.apply(code);
  expect(service.bodies.join("")).not.toContain(PRIVATE_TEXT);
  expect(existsSync(profile)).toBe(false);
  expect(service.requests).toEqual(["POST /new", `PUT /${TOKEN}/members`]);
});

test.concurrent("the module stops at an owner key with a quote", async (context) => {
  const { service, code, tool } = await openHostileSite(context, openModule);
  service.replies.POST = { headers: { "X-Quorate-Owner-Key": 'key" output = "bashrc' } };
  expect((await tool.apply(code)).code).not.toBe(0);
  expect(service.requests).toEqual(["POST /new"]);
});

test.concurrent.for(TOOLS)(
  "the %s stops if the service returns a file's URL",
  async ([, openTool], context) => {
    const { lab, service, code, tool } = await openHostileSite(context, openTool);
    service.replies.POST = { body: `file://${writeFile(lab, "private", PRIVATE_TEXT)}#` };
    const run = await tool.apply(code);
    expect(run.output).not.toContain(PRIVATE_TEXT);
    expect(run.output).toContain("did not return a token's URL");
    expect(run.code).not.toBe(0);
  },
);

test.concurrent.for(TOOLS)(
  "the %s sends its list to the configured service and path, whichever address the service advertises",
  async ([, openTool], context) => {
    const { lab, service, code, tool } = await openHostileSite(context, openTool);
    const trap = await startServer(lab);
    service.replies.POST = { body: `${trap.url}/other/${TOKEN}` };
    expect(readDomain(await tool.apply({ ...code, service: `${service.url}/prefix/` }))).toBe(DOMAIN);
    expect(trap.requests).toEqual([]);
    expect(service.requests).toEqual(["POST /prefix/new", `PUT /prefix/${TOKEN}/members`]);
  },
);

test.concurrent("the module's output has the token's URL at the configured service", async (context) => {
  const { lab, service, code, tool } = await openHostileSite(context, openModule);
  service.replies.POST = { body: `${service.url}/$(reboot)/${TOKEN}` };
  await tool.apply(code);
  const state = JSON.parse(readFileSync(join(lab.dir, "terraform.tfstate"), "utf8"));
  expect(state.outputs.url.value).toBe(`${service.url}/${TOKEN}`);
});

test.concurrent.for(TOOLS)(
  "the %s stops at a domain that would be a command, a flag or a path",
  async ([, openTool], context) => {
    const { service, code, tool } = await openHostileSite(context, openTool);
    for (const domain of [`${DOMAIN}; reboot`, "--force-new-cluster", "a/../../etc"]) {
      service.replies.POST = { headers: { "X-Quorate-Domain": domain } };
      const run = await tool.apply(code);
      expect(run.code).not.toBe(0);
      expect(run.output).toContain("a valid domain");
      expect(run.output).not.toContain(TOKEN);
      expect(run.output).not.toMatch(/\b(etcd_)?domain"? *[=:] "/);
    }
  },
);

test.concurrent("the playbook shows the service's text without evaluating it", async (context) => {
  const { lab, service, code, tool } = await openHostileSite(context, openPlaybook);
  const marker = join(lab.dir, "marker");
  const template = `{{ lookup('pipe', 'touch ${marker}') }}`;
  service.replies.POST = { headers: { "X-Quorate-Warning": `warning ${template}` } };
  service.replies.PUT = {
    headers: { "Content-Type": "application/json" },
    body: JSON.stringify({ changed: template, steps: [`step ${template}`] }),
  };
  const { output } = await tool.apply(code);
  expect(output).toContain(`warning ${template}`);
  expect(output).toContain(`step ${template}`);

  service.replies.PUT = { status: 400, body: `error ${template}` };
  expect((await tool.apply(code)).output).toContain(`error ${template}`);
  expect(existsSync(marker)).toBe(false);
});

// The module's request to /new is missing here, because OpenTofu's HTTP provider always follows redirects.
test.concurrent.for([
  ["playbook", "POST", openPlaybook],
  ["playbook", "PUT", openPlaybook],
  ["module", "PUT", openModule],
] as const)("the %s does not follow a redirect of its %s", async ([, method, openTool], context) => {
  const { lab, service, code, tool } = await openHostileSite(context, openTool);
  const trap = await startServer(lab);
  service.replies[method] = { status: 307, headers: { Location: trap.url } };
  await tool.apply(code);
  expect(service.requests.at(-1)).toContain(method);
  expect(trap.requests).toEqual([]);
});
