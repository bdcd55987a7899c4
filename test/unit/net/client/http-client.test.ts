import { once } from "node:events";
import { createServer, type RequestListener, type Server } from "node:http";
import { createServer as createTcpServer } from "node:net";
import { afterEach, describe, expect, test } from "vitest";
import { HttpClient } from "#net/client/outside-client.ts";
import { UnreachableError } from "#net/client/unreachable-error.ts";
import { UNKNOWN_HOST } from "#test/support/host/unknown-host.ts";
import { getFreePort } from "#test/support/ports.ts";

const NO_TLS = { caFile: "", certFile: "", keyFile: "" };
const closing: (() => unknown)[] = [];

afterEach(async () => {
  for (const close of closing.splice(0)) await close();
});

async function listen(server: Server | ReturnType<typeof createTcpServer>): Promise<URL> {
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  closing.push(() => {
    if ("closeAllConnections" in server) server.closeAllConnections();
    server.close();
  });
  const address = server.address();
  if (address === null || typeof address === "string") throw new Error("no port");
  return new URL(`http://127.0.0.1:${address.port}/`);
}

const serve = (listener: RequestListener): Promise<URL> => listen(createServer(listener));

const client = (): HttpClient => HttpClient.fromFiles(NO_TLS);

async function catchReason(request: Promise<unknown>): Promise<string> {
  const error: unknown = await request.catch((thrown: unknown) => thrown);
  if (!(error instanceof UnreachableError)) throw new Error("expected UnreachableError", { cause: error });
  return error.reason;
}

test("HttpClient sends a form and returns the status, headers and body", async () => {
  const url = await serve((request, response) => {
    let body = "";
    request.on("data", (chunk: Buffer) => {
      body += chunk.toString();
    });
    request.on("end", () => {
      response.writeHead(201, { "X-Etcd-Index": "7" });
      response.end(`${request.method} ${request.headers["content-type"]} ${body}`);
    });
  });
  const headers = { "Content-Type": "application/x-www-form-urlencoded" };
  const form = new URLSearchParams({ value: "m=http://a:1" });
  const answer = await client().request(url, {
    method: "PUT",
    headers,
    body: form.toString(),
    timeoutMs: 5000,
  });
  expect(answer).toMatchObject({
    status: 201,
    body: "PUT application/x-www-form-urlencoded value=m%3Dhttp%3A%2F%2Fa%3A1",
  });
  expect(answer.headers["x-etcd-index"]).toBe("7");
});

/** Answers every request with exactly this text. */
function serveRaw(text: string): Promise<URL> {
  return listen(
    createTcpServer((socket) => socket.on("error", () => {}).once("data", () => socket.end(text))),
  );
}

test("interim responses do not count as redirects, whose number is limited", async () => {
  const target = await serve((_request, response) => response.end("there"));
  const hints = "HTTP/1.1 103 Early Hints\r\n\r\n".repeat(50);
  const url = await serveRaw(
    `${hints}HTTP/1.1 307 Moved\r\nLocation: ${target.href}\r\nContent-Length: 0\r\n\r\n`,
  );
  expect(await client().request(url, { method: "GET", timeoutMs: 5000 })).toMatchObject({ body: "there" });
});

test.for(["2000 OK", "200 OK\r\nno colon"])("a malformed response is called invalid: %j", async (head) => {
  const url = await serveRaw(`HTTP/1.1 ${head}\r\nContent-Length: 0\r\n\r\n`);
  expect(await catchReason(client().request(url, { method: "GET", timeoutMs: 5000 }))).toBe(
    "it sent an invalid HTTP response",
  );
});

test("redirects are followed, up to a limit", async () => {
  const targets: Record<string, string> = { "/": "/there", "/a": "/b", "/b": "/a", "/ftp": "ftp://x/" };
  const url = await serve((request, response) => {
    const path = request.url ?? "";
    const target = path.startsWith("/on") ? `${path}on` : targets[path];
    if (target === undefined) response.end("there");
    else response.writeHead(307, { Location: target }).end();
  });
  const get = (path: string): ReturnType<HttpClient["request"]> =>
    client().request(new URL(path, url), { method: "GET", timeoutMs: 5000 });
  expect(await get("/")).toMatchObject({ status: 200, body: "there" });
  for (const path of ["/a", "/ftp"])
    expect(await catchReason(get(path))).toBe("it redirects in a loop or to a non-HTTP URL");
  expect((await get("/on")).status).toBe(307);
});

test("an absolute redirect is followed", async () => {
  const target = await serve((_request, response) => response.end("there"));
  const url = await serve((_request, response) => response.writeHead(307, { Location: target.href }).end());
  expect((await client().request(url, { method: "GET", timeoutMs: 5000 })).body).toBe("there");
});

test("credentials follow a redirect only within their origin", async () => {
  const echo: RequestListener = (request, response) => {
    if (request.url === "/") response.end(request.headers.authorization);
    else response.writeHead(307, { Location: request.url === "/away" ? other.href : "/" }).end();
  };
  const url = await serve(echo);
  const other = await serve(echo);
  const request = { method: "GET", headers: { Authorization: "secret" } } as const;
  expect((await client().request(new URL("/near", url), request)).body).toBe("secret");
  expect((await client().request(new URL("/away", url), request)).body).toBe("");
  url.username = "me";
  expect((await client().request(url, { method: "GET" })).body).toBe(`Basic ${btoa("me:")}`);
});

test("a request is sent only once, even if the connection closes without a response", async () => {
  let count = 0;
  const url = await serve((request) => {
    count++;
    request.destroy();
  });
  const request = client().request(url, { method: "PUT", body: "value=x", timeoutMs: 5000 });
  expect(await catchReason(request)).toBe("the connection closed before the response was complete");
  expect(count).toBe(1);
});

test("the values of a repeated header are joined", async () => {
  const url = await serve((_request, response) => response.writeHead(200, { "X-A": ["1", "2"] }).end());
  expect((await client().request(url, { method: "GET" })).headers["x-a"]).toBe("1, 2");
});

describe("HttpClient explains the failure", () => {
  test("when the connection is refused", async () => {
    const url = new URL(`http://127.0.0.1:${await getFreePort()}/`);
    const request = client().request(url, { method: "GET", timeoutMs: 5000 });
    expect(await catchReason(request)).toBe("connection refused; is the service running there?");
  });

  test("of a refused connection even on a port that browsers block", async () => {
    const request = client().request(new URL("http://127.0.0.1:1/"), { method: "GET", timeoutMs: 5000 });
    expect(await catchReason(request)).toBe("connection refused; is the service running there?");
  });

  test("when the host does not exist", async () => {
    const request = client().request(new URL(`http://${UNKNOWN_HOST}/`), {
      method: "GET",
      timeoutMs: 5000,
    });
    expect(await catchReason(request)).toMatch(/no such host|name server does not answer/);
  });

  test("when the request times out in the middle of the body", async () => {
    const url = await serve((_request, response) => {
      response.writeHead(200, { "Content-Length": "10" });
      response.write("half");
    });
    const request = client().request(url, { method: "GET", timeoutMs: 50 });
    await expect(request).rejects.toMatchObject({ timedOut: true, reason: "no answer within 0.05s" });
  });

  test("when the connection closes before the response is complete", async () => {
    const url = await serve((_request, response) => {
      response.writeHead(200, { "Content-Length": "10" });
      response.write("half", () => response.destroy());
    });
    const request = client().request(url, { method: "GET", timeoutMs: 5000 });
    expect(await catchReason(request)).toBe("the connection closed before the response was complete");
  });

  test("when the response exceeds the size limit", async () => {
    const url = await serve((_request, response) => {
      const chunk = "x".repeat(1 << 20);
      const more = (): boolean => {
        while (response.write(chunk)) continue;
        return true;
      };
      response.on("drain", more);
      more();
    });
    const request = client().request(url, { method: "GET", timeoutMs: 5000 });
    expect(await catchReason(request)).toMatch(/^the response is longer than \d+ bytes$/);
  });

  test("when the server does not use TLS", async () => {
    const url = await listen(createTcpServer((socket) => socket.end("hello\n")));
    const request = client().request(new URL(url.href.replace("http:", "https:")), {
      method: "GET",
      timeoutMs: 5000,
    });
    expect(await catchReason(request)).toBe(
      "it does not use TLS on that port; try http://, or quorate+http:// in a join URL",
    );
  });
});

test("an aborted HttpClient request rejects with the abort reason", async () => {
  const url = await serve(() => {});
  const stopped = new Error("stopped");
  const controller = new AbortController();
  const request = client().request(url, { method: "GET", timeoutMs: 5000, signal: controller.signal });
  controller.abort(stopped);
  await expect(request).rejects.toBe(stopped);
});

test("HttpClient names a CA file that it cannot read", () => {
  expect(() => HttpClient.fromFiles({ ...NO_TLS, caFile: "/no/such/ca.pem" })).toThrow(
    expect.objectContaining({
      code: "file_unreadable",
      message: expect.stringContaining("/no/such/ca.pem") as string,
    }),
  );
});
