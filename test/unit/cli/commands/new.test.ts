import { readFileSync, statSync, writeFileSync } from "node:fs";
import type { IncomingMessage, ServerResponse } from "node:http";
import { describe, expect, test, vi } from "vitest";
import { getFreePort } from "#test/support/ports.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { type CommandResult, serveHttp } from "#test/unit/cli/support/command.ts";
import { runHere } from "#test/unit/cli/support/run-here.ts";
import { startService } from "#test/unit/discovery/support/start-service.ts";

const URL_GIVEN = "https://discovery.example.com/0123456789abcdef0123456789abcdef";

/**
 * Runs `quorate new` against a fake service that responds with `answer`. In the result, `asked` records what the
 * service received.
 */
async function runAgainst(
  answer: (request: IncomingMessage, response: ServerResponse) => void,
  ...args: readonly string[]
): Promise<Omit<CommandResult, "signal"> & { readonly asked: readonly string[] }> {
  const asked: string[] = [];
  const { url, close } = await serveHttp((request, response) => {
    // Like discovery.etcd.io, this service has no DNS.
    if (request.method === "GET") response.end("{}");
    else {
      asked.push(`${request.method} ${request.url}`);
      answer(request, response);
    }
  });
  try {
    return { ...(await runHere(["new", "--server", url, ...args])), asked };
  } finally {
    close();
  }
}

test("quorate new prints the discovery URL and nothing else", async () => {
  const { code, stdout, stderr, asked } = await runAgainst((_request, response) => response.end(URL_GIVEN));
  expect({ code, stdout, stderr }).toEqual({ code: 0, stdout: `${URL_GIVEN}\n`, stderr: "" });
  expect(asked).toEqual(["POST /new?size=3"]);
});

test("quorate new sends its flags as query parameters", async () => {
  const { asked } = await runAgainst(
    (_request, response) => response.end(URL_GIVEN),
    "--size=5",
    "--domain=example.com",
    "--client-port=4001",
    "--label=blue",
    "--srv-name=main",
    "--member=infra0=http://10.0.1.10:2380",
    "--member=infra1=http://10.0.1.11:2380",
  );
  expect(asked).toEqual([
    "POST /new?size=5&member=infra0%3Dhttp%3A%2F%2F10.0.1.10%3A2380&member=infra1%3Dhttp%3A%2F%2F10.0.1.11%3A2380&label=blue&domain=example.com&client-port=4001&srv-name=main",
  ]);
});

test("without --size, quorate new counts its --member flags", async () => {
  const members = ["--member=a=http://10.0.1.10:2380", "--member=b=http://10.0.1.11:2380"];
  const { asked } = await runAgainst((_request, response) => response.end(URL_GIVEN), ...members);
  expect(asked).toEqual([expect.stringContaining("?size=2&")]);
});

test("quorate new --signed signs its flags into the token's descriptor", async () => {
  stopClock("Date");
  const { admin, adminFlags } = await startService(["--dns-allow-domain=example.com"]);
  const flags =
    "--size=5 --founding-window=2h --label=blue --domain=a.example.com --client-port=4001 --srv-name=main";
  const { stdout } = await runHere(["new", "--signed", ...flags.split(" "), ...adminFlags]);
  const { url } = await admin.show(stdout.trim());
  const { descriptor } = (await (await fetch(`${url}?signed`)).json()) as { descriptor: { message: string } };
  expect(JSON.parse(descriptor.message)).toMatchObject({
    size: 5,
    foundUntil: Date.now() + 2 * 3_600_000,
    label: "blue",
    domain: "a.example.com",
    clientPort: 4001,
    srvName: "main",
  });
});

test("quorate new asks QUORATE_SERVER, which may have a path, and prints the DNS domain and its lifetime to standard error", async () => {
  const status = {
    kind: "open",
    state: "waiting",
    summary: "",
    size: 7,
    registered: 0,
    proxy_count: 0,
    missing: 7,
    client_port: 2379,
    permanent: true,
    created_at: "",
    members: [],
    waiting: [],
    warnings: [],
    refusals: [],
    domain: "dns1.example.com",
    lifetime: "this token never expires",
  };
  const asked: string[] = [];
  const { url, close } = await serveHttp((request, response) => {
    asked.push(request.url ?? "");
    response.end(request.method === "GET" ? JSON.stringify(status) : URL_GIVEN);
  });
  vi.stubEnv("QUORATE_SERVER", `${url}/discovery/`);
  vi.stubEnv("QUORATE_SIZE", "7");
  const outcome = await runHere(["new"]);
  close();
  expect(outcome).toMatchObject({
    code: 0,
    stdout: `${URL_GIVEN}\n`,
    stderr: "quorate: DNS domain: dns1.example.com\nquorate: this token never expires\n",
  });
  expect(asked).toEqual(["/discovery/new?size=7", `/discovery${new URL(URL_GIVEN).pathname}?status`]);
});

test("the service's warning goes to standard error", async () => {
  const { stdout, stderr } = await runAgainst((_request, response) =>
    response
      .writeHead(200, { "X-Quorate-Warning": "size 4 tolerates no more failures than 3" })
      .end(URL_GIVEN),
  );
  expect(stdout).toBe(`${URL_GIVEN}\n`);
  expect(stderr).toBe("quorate: warning: size 4 tolerates no more failures than 3\n");
});

describe("quorate new fails with one line", () => {
  test("that quotes the service's reason", async () => {
    const outcome = await runAgainst(
      (_request, response) => response.writeHead(400).end("size is 99; this service allows 1 to 9\n"),
      "--size=99",
    );
    expect(outcome).toMatchObject({
      code: 1,
      stdout: "",
      stderr:
        "quorate: the service rejected the request with status 400: size is 99; this service allows 1 to 9\n",
    });
  });

  test("that includes Retry-After on 429", async () => {
    const outcome = await runAgainst((_request, response) =>
      response.writeHead(429, { "Retry-After": "7" }).end("too many"),
    );
    expect(outcome.stderr).toBe(
      "quorate: the service rejected the request with status 429: too many (Retry-After: 7)\n",
    );
  });

  test.each([
    [200, "<html>It works!</html>"],
    [404, "404 page not found"],
  ])("when a server that is not a discovery service answers %i %j", async (status, body) => {
    const { code, stdout, stderr } = await runAgainst((_request, response) =>
      response.writeHead(status).end(body),
    );
    expect({ code, stdout }).toEqual({ code: 1, stdout: "" });
    expect(stderr).toMatch(
      new RegExp(
        `^quorate: http://127\\.0\\.0\\.1:\\d+ is not a discovery service, or .*: /new answered ${status}: ${body}\n$`,
      ),
    );
  });

  test("when the connection is refused", async () => {
    const url = `http://127.0.0.1:${await getFreePort()}`;
    expect(await runHere(["new", "--server", url])).toMatchObject({
      code: 1,
      stdout: "",
      stderr: `quorate: cannot reach ${url}: connection refused; is the service running there?\n`,
    });
  });

  test("when the request times out", async () => {
    const outcome = await runAgainst(() => {}, "--timeout", "50ms");
    expect(outcome.code).toBe(1);
    expect(outcome.stderr).toMatch(/^quorate: cannot reach http:\S+: no answer within 0\.05s\n$/);
  });

  test("when the CA file cannot be read", async () => {
    const { code, stderr } = await runHere(["new", "--discovery-cacert", "/no/such/ca.pem"]);
    expect(code).toBe(1);
    expect(stderr).toMatch(/^quorate: cannot read \/no\/such\/ca\.pem: ENOENT[^\n]*\n$/);
  });

  test.each([
    [["--server", "discovery.example.com"], "expected a URL such as https://discovery.example.com"],
    [["--size", "0"], "expected a whole number from 1 to 1000"],
    [["--discovery-cert", "x.pem"], "--discovery-cert and --discovery-key must be set together"],
  ])("on the bad usage %j", async (args, message) => {
    const { code, stderr } = await runHere(["new", ...args]);
    expect(code).toBe(2);
    expect(stderr).toMatch(/^quorate: [^\n]+\n$/);
    expect(stderr).toContain(message);
  });
});

test("quorate new sends exactly one key, and never loses or overwrites an owner key", async () => {
  const folder = createTemporaryFolder();
  const run = (...args: string[]) =>
    runAgainst(
      ({ headers }, response) =>
        response.setHeader("X-Quorate-Owner-Key", `for ${headers.authorization}`).end(URL_GIVEN),
      `--access-key-file=${folder}/key`,
      ...args,
    );
  writeFileSync(`${folder}/key`, "# ours\nteam-a a#b\n");
  expect(await run(`--owner-key-file=${folder}/owner`)).toMatchObject({
    stdout: `${URL_GIVEN}\n`,
    stderr: "",
  });
  expect(await run(`--owner-key-file=${folder}/owner`)).toMatchObject({ code: 2, asked: [] });
  expect(readFileSync(`${folder}/owner`, "utf8")).toBe("for Bearer a#b\n");
  expect(statSync(`${folder}/owner`).mode & 0o777).toBe(0o600);
  expect(await run(`--owner-key-file=${folder}/key/owner`)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("for Bearer a#b"),
  });
  writeFileSync(`${folder}/key`, "-----BEGIN PRIVATE KEY-----\nabc\n");
  expect(await run()).toMatchObject({ code: 2, asked: [] });
});

test("quorate new sends an idempotency key, and accepts the owner key file of its previous run", async () => {
  const folder = createTemporaryFolder();
  const key = "k".repeat(32);
  const flag = `--idempotency-key-file=${folder}/key`;
  const run = (headers: Record<string, string>, ...args: string[]) =>
    runAgainst(
      (request, response) =>
        response.writeHead(request.headers["idempotency-key"] === key ? 200 : 404, headers).end(URL_GIVEN),
      flag,
      ...args,
    );
  writeFileSync(`${folder}/key`, `${key}\n`);
  const repeat = (ownerKey: string) =>
    run(
      { "Idempotent-Replayed": "true", "X-Quorate-Owner-Key": ownerKey },
      `--owner-key-file=${folder}/owner`,
    );
  for (const _ of [1, 2])
    expect(await repeat("one")).toMatchObject({ code: 0, stdout: `${URL_GIVEN}\n`, stderr: "" });
  expect(await repeat("two")).toMatchObject({ code: 1 });
  expect(readFileSync(`${folder}/owner`, "utf8")).toBe("one\n");
  expect((await run({})).stderr).toContain("the service ignored the idempotency key");
  expect(await run({}, "--signed")).toMatchObject({ code: 2, asked: [] });
  writeFileSync(`${folder}/key`, "\n");
  expect(await run({})).toMatchObject({
    code: 2,
    asked: [],
    stderr: expect.stringContaining("has 0 characters"),
  });
});
