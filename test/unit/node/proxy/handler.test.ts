/** The proxy's own responses, and those that it relays. */
import { once } from "node:events";
import { request, type ServerResponse } from "node:http";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { stopClock } from "#test/support/stop-clock.ts";
import { exchange, findUnusedUrl, openMember, openProxy, type TestProxy } from "./support.ts";

const CORS = {
  "access-control-allow-methods": "POST, GET, OPTIONS, PUT, DELETE",
  "access-control-allow-origin": "*",
  "access-control-allow-headers": "accept, content-type, authorization",
};

async function counters({ metrics }: TestProxy): Promise<string[]> {
  const text = await metrics.registry.metrics();
  return text.split("\n").filter((line) => /^etcd_proxy_(?!.*(bucket|_sum))/.test(line));
}

describe("the proxy itself", () => {
  test("lists its endpoints at /v2/config/local/proxy", async () => {
    const dead = await findUnusedUrl();
    const { url } = await openProxy([dead, "http://10.0.0.1:1"]);
    const response = await fetch(`${url}/v2/config/local/proxy`);
    expect(await response.text()).toBe(`{"endpoints":["${dead}","http://10.0.0.1:1"]}\n`);
    expect(Object.fromEntries(response.headers)).toMatchObject({
      "content-type": "text/plain; charset=utf-8",
      ...CORS,
    });
    const posted = await fetch(`${url}/v2/config/local/proxy`, { method: "POST" });
    expect([posted.status, posted.headers.get("allow"), await posted.text()]).toEqual([
      405,
      "GET",
      "Method Not Allowed\n",
    ]);
    const none = await fetch(`${(await openProxy([])).url}/v2/config/local/proxy`);
    expect(await none.text()).toBe('{"endpoints":[],"problem":"100% lost","advice":"look again"}\n');
  });

  test("serves its own metrics at /metrics", async () => {
    const member = await openMember((_incoming, outgoing) => outgoing.writeHead(201).end("made"));
    const proxy = await openProxy([await findUnusedUrl(), member.url]);
    await fetch(`${proxy.url}/v2/keys/a`, { method: "PUT", body: "value=1" });
    const text = await (await fetch(`${proxy.url}/metrics`)).text();
    expect(text).toContain("# HELP etcd_proxy_requests_total Counter requests incoming by method.");
    expect(await counters(proxy)).toEqual([
      'etcd_proxy_requests_total{method="PUT"} 1',
      'etcd_proxy_handled_total{code="201",method="PUT"} 1',
      'etcd_proxy_dropped_total{method="PUT",proxying_error="failed_sending_request"} 1',
      'etcd_proxy_handling_duration_seconds_count{method="PUT"} 1',
    ]);
    expect(member.seen).toHaveLength(1);
  });

  test("answers OPTIONS with CORS headers", async () => {
    const response = await fetch(`${(await openProxy([])).url}/v2/keys/a`, { method: "OPTIONS" });
    expect([response.status, await response.text()]).toEqual([200, ""]);
    expect(Object.fromEntries(response.headers)).toMatchObject(CORS);
  });

  test("redirects an unclean path to the clean one", async () => {
    const { port } = await openProxy([]);
    const text = await exchange(
      port,
      "GET /v2//keys/../keys/a?x=1 HTTP/1.1\r\nHost: q\r\nConnection: close\r\n\r\n",
    );
    expect(text).toMatch(/^HTTP\/1\.1 301 Moved Permanently\r\n/);
    expect(text).toContain("Location: /v2/keys/a?x=1\r\n");
    expect(text).toContain('<a href="/v2/keys/a?x=1">Moved Permanently</a>.\n\n');
  });

  test("rejects a malformed request target with 400", async () => {
    const { port } = await openProxy([]);
    const text = await exchange(port, "GET /a%zz HTTP/1.1\r\nHost: q\r\nConnection: close\r\n\r\n");
    expect(text).toMatch(/^HTTP\/1\.1 400 Bad Request\r\n/);
  });
});

test("a read-only proxy answers 501 to every method except GET", async () => {
  const member = await openMember((_incoming, outgoing) => outgoing.end("got"));
  const { url } = await openProxy([member.url], { isReadonly: true });
  expect(await (await fetch(`${url}/v2/keys/a`)).text()).toBe("got");
  for (const method of ["PUT", "POST", "DELETE", "HEAD", "OPTIONS"]) {
    const response = await fetch(`${url}/v2/keys/a`, { method });
    expect([method, response.status, await response.text()]).toEqual([method, 501, ""]);
  }
  const read = await fetch(`${url}/v3/kv/range`, { method: "POST" });
  expect([read.status, await read.text()]).toEqual([501, expect.stringContaining("--proxy readonly")]);
  expect(member.seen).toHaveLength(1);
});

describe("the proxy", () => {
  test("forwards requests and responses unchanged, except for hop-by-hop and forwarding headers", async () => {
    const member = await openMember((_incoming, outgoing) => {
      outgoing.writeHead(412, "Not Now", ["X-Etcd-Index", "7", "x-ODD", "a", "x-ODD", "b"]);
      outgoing.end("some body");
    });
    const { port } = await openProxy([member.url]);
    const body = "5\r\nvalue\r\n2\r\n=1\r\n0\r\n\r\n";
    const text = await exchange(
      port,
      `PUT /v2/keys/%61%20b?x=%20 HTTP/1.1\r\nhost: q:1\r\nX-oDd: 1\r\nTransfer-Encoding: chunked\r\nConnection: close\r\n\r\n${body}`,
    );
    expect(text).toMatch(/^HTTP\/1\.1 412 Not Now\r\n/);
    expect(text).toContain("\r\nX-Etcd-Index: 7\r\nx-ODD: a\r\nx-ODD: b\r\n");
    expect(text).toMatch(/\r\n\r\n.*some body/s);
    expect(member.seen).toEqual([
      {
        line: "PUT /v2/keys/%61%20b?x=%20",
        headers: expect.arrayContaining([
          "Host",
          "q:1",
          "X-oDd",
          "1",
          "X-Forwarded-For",
          "127.0.0.1",
        ]) as string[],
        body: "value=1",
      },
    ]);
    expect(member.seen[0]?.headers.join("|")).toContain("Content-Length|7");
  });

  test("splits an absolute request target into path and Host", async () => {
    const member = await openMember((_incoming, outgoing) => outgoing.end("got"));
    const { port } = await openProxy([member.url]);
    await exchange(port, "GET http://x.test:9/v2/keys/a?b HTTP/1.1\r\nHost: q\r\nConnection: close\r\n\r\n");
    expect(member.seen[0]?.line).toBe("GET /v2/keys/a?b");
    expect(member.seen[0]?.headers.slice(0, 2)).toEqual(["Host", "x.test:9"]);
  });

  test("replaces the member's CORS headers with its own, and does not forward Origin", async () => {
    const member = await openMember((_incoming, outgoing) => {
      outgoing.writeHead(200, { "Access-Control-Allow-Origin": "http://member.test" }).end();
    });
    const { port } = await openProxy([member.url]);
    const text = await exchange(
      port,
      "GET /a HTTP/1.1\r\nHost: q\r\nOrigin: http://page.test\r\nConnection: close\r\n\r\n",
    );
    expect(text.match(/Access-Control-Allow-Origin: .*/g)).toEqual(["Access-Control-Allow-Origin: *"]);
    expect(member.seen[0]?.headers).not.toContain("Origin");
  });

  test("relays HEAD and 204 responses without a body", async () => {
    const member = await openMember((incoming, outgoing) => {
      outgoing.writeHead(incoming.method === "HEAD" ? 200 : 204, { "X-Etcd-Index": "3" }).end();
    });
    const { url } = await openProxy([member.url]);
    for (const [method, status] of [
      ["HEAD", 200],
      ["GET", 204],
    ] as const) {
      const response = await fetch(`${url}/a`, { method });
      expect([response.status, response.headers.get("x-etcd-index"), await response.text()]).toEqual([
        status,
        "3",
        "",
      ]);
    }
  });

  test("repeats a read at the next member when a connection breaks", async () => {
    const dead = await findUnusedUrl();
    const breaking = await openMember((incoming) => incoming.socket.destroy());
    const member = await openMember((_incoming, outgoing) => outgoing.end("got"));
    const proxy = await openProxy([dead, breaking.url, member.url]);
    expect(await (await fetch(`${proxy.url}/v2/keys/a`)).text()).toBe("got");
    expect(proxy.failed).toEqual([dead, breaking.url]);
  });

  test.each(["POST", "PUT", "DELETE"])(
    "takes a %s past a member that is down, but never sends it twice",
    async (method) => {
      const dead = await findUnusedUrl();
      const breaking = await openMember((incoming) => incoming.socket.destroy());
      const member = await openMember((_incoming, outgoing) => outgoing.end("got"));
      const proxy = await openProxy([dead, breaking.url, member.url]);
      const send = (body: string) => fetch(`${proxy.url}/v2/keys/a`, { method, body });
      const response = await send("value=1");
      expect([response.status, await response.json()]).toEqual([
        502,
        {
          message: `httpproxy: no response from ${breaking.url}: socket hang up; the request may still take effect`,
        },
      ]);
      expect(await (await send("value=2")).text()).toBe("got");
      expect(breaking.seen.map(({ body }) => body)).toEqual(["value=1"]);
      expect(member.seen.map(({ body }) => body)).toEqual(["value=2"]);
      expect(proxy.failed).toEqual([dead, breaking.url]);
    },
  );

  test("fails only one write if all idle connections to a member have broken unnoticed", async () => {
    const waiting: ServerResponse[] = [];
    const member = await openMember(({ socket }, outgoing) => {
      if (broken.has(socket)) socket.resetAndDestroy();
      else if (waiting.push(outgoing) >= 3) for (const each of waiting) each.end("got");
    });
    let broken = new Set<Socket>();
    const { url } = await openProxy([member.url]);
    const put = async (): Promise<number> => {
      const response = await fetch(`${url}/a`, { method: "PUT" });
      await response.text();
      return response.status;
    };
    await Promise.all([put(), put(), put()]);
    broken = new Set(member.sockets);
    waiting.length = 0;
    expect(await put()).toBe(502);
    expect(await Promise.all([put(), put(), put()])).toEqual([200, 200, 200]);
  });

  test("keeps using a verified connection while no member can be verified", async () => {
    const member = await openMember((_incoming, outgoing) => outgoing.end("got"));
    const proxy = await openProxy([member.url, await findUnusedUrl()]);
    const put = async (): Promise<string> => (await fetch(`${proxy.url}/a`, { method: "PUT" })).text();
    await put();
    for (const endpoint of proxy.endpoints.all) {
      endpoint.mismatch = "silent";
      endpoint.fail("silent");
    }
    expect([await put(), member.sockets.size]).toEqual(["got", 1]);
  });

  test("borrows another member's idle connection while none can be verified, but stays with its own", async () => {
    const arrived = Promise.withResolvers<ServerResponse>();
    const other = await openMember((_incoming, outgoing) => outgoing.end("other"));
    const own = await openMember(({ url }, outgoing) =>
      url === "/slow" ? arrived.resolve(outgoing) : outgoing.end("own"),
    );
    const { url, port, endpoints } = await openProxy([other.url, own.url]);
    const get = async (path: string): Promise<string> => (await fetch(url + path)).text();
    // This connection must end, because it would keep its member.
    await exchange(port, "GET / HTTP/1.1\r\nHost: q\r\nConnection: close\r\n\r\n");
    endpoints.all = endpoints.all.toReversed();
    await get("/");
    for (const endpoint of endpoints.all) endpoint.mismatch = "silent";
    const slow = get("/slow");
    const outgoing = await arrived.promise;
    expect(await get("/")).toBe("other");
    outgoing.end("own");
    expect([await slow, await get("/")]).toEqual(["own", "own"]);
  });

  test("relays an error status without marking the member as failed", async () => {
    const member = await openMember((_incoming, outgoing) => outgoing.writeHead(503).end("no leader"));
    const proxy = await openProxy([member.url, await findUnusedUrl()]);
    expect((await fetch(`${proxy.url}/a`)).status).toBe(503);
    expect(proxy.failed).toEqual([]);
  });

  test("answers 502 when all members fail, and then 503", async () => {
    const proxy = await openProxy([await findUnusedUrl(), await findUnusedUrl()]);
    const getKey = async (): Promise<unknown[]> => {
      const response = await fetch(`${proxy.url}/a`);
      return [response.status, response.headers.get("content-type"), await response.text()];
    };
    expect(await getKey()).toEqual([
      502,
      "application/json",
      '{"message":"httpproxy: unable to get response from 2 endpoint(s): 100% lost; look again"}',
    ]);
    expect(await getKey()).toEqual([
      503,
      "application/json",
      '{"message":"httpproxy: zero endpoints currently available: 100% lost; look again"}',
    ]);
    expect(await counters(proxy)).toEqual(
      expect.arrayContaining([
        'etcd_proxy_dropped_total{method="GET",proxying_error="failed_getting_response"} 1',
        'etcd_proxy_dropped_total{method="GET",proxying_error="zero_endpoints"} 1',
      ]),
    );
  });

  test("retries on a stale idle connection without marking the member as failed", async () => {
    let requests = 0;
    const server = createServer((socket) => {
      socket.on("error", () => undefined);
      socket.on("data", () => {
        requests++;
        // Reset the connection when its second request arrives, as if the member had closed it at that moment.
        if (requests === 2) socket.resetAndDestroy();
        else socket.write("HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\ngot");
      });
    });
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    onTestFinished(() => {
      server.close();
    });
    const proxy = await openProxy([`http://127.0.0.1:${(server.address() as AddressInfo).port}`]);
    expect(await (await fetch(`${proxy.url}/a`)).text()).toBe("got");
    expect(await (await fetch(`${proxy.url}/b`)).text()).toBe("got");
    expect(requests).toBe(3);
    expect(proxy.failed).toEqual([]);
  });

  test("sends nothing on a new connection until its member is verified, even when it retries", async () => {
    const stray = await openMember((_incoming, outgoing) => outgoing.end("first"));
    const member = await openMember((_incoming, outgoing) => outgoing.end("second"));
    const checks: string[] = [];
    let isStray = false;
    const proxy = await openProxy([stray.url, member.url], {
      verify({ url }) {
        checks.push(url.text);
        return isStray && url.text === stray.url ? Promise.reject(new Error("stray")) : Promise.resolve();
      },
    });
    const get = async (): Promise<string> => (await fetch(`${proxy.url}/a`)).text();
    expect([await get(), await get(), checks]).toEqual(["first", "first", [stray.url]]);

    // The proxy only learns that its idle connection is dead when it uses it.
    isStray = true;
    stray.server.removeAllListeners("request").on("request", ({ socket }) => socket.resetAndDestroy());
    expect(await get()).toBe("second");
    expect(checks).toEqual([stray.url, stray.url, member.url]);
  });

  test("tries another member while a check hangs, but stays with a member that was only slow", async () => {
    const silent = await openMember((_incoming, outgoing) => outgoing.end("late"));
    const member = await openMember((_incoming, outgoing) => outgoing.end("got"));
    const hanging = Promise.withResolvers<void>();
    const proxy = await openProxy([silent.url, member.url], {
      verify: ({ url }) => (url.text === silent.url ? hanging.promise : Promise.resolve()),
    });
    expect(await (await fetch(`${proxy.url}/a`)).text()).toBe("got");
    hanging.resolve();
    await expect.poll(() => silent.sockets.size).toBe(0);
    expect(silent.seen).toEqual([]);
    expect(await (await fetch(`${proxy.url}/a`)).text()).toBe("late");
  });

  test("learns to wait for a member that is always slow to connect, so that it can reuse that connection", async () => {
    const distant = await openMember((_incoming, outgoing) => outgoing.end("distant"));
    const near = await openMember((_incoming, outgoing) => outgoing.end("near"));
    const checks: Promise<void>[] = [];
    const proxy = await openProxy([distant.url, near.url], {
      verify({ url }) {
        if (url.text === near.url) return Promise.resolve();
        checks.push(pause(500));
        return Promise.all(checks).then(() => undefined);
      },
    });
    const get = async (): Promise<string> => (await fetch(`${proxy.url}/a`)).text();
    expect(await get()).toBe("near");
    await Promise.all(checks);
    expect([await get(), await get(), checks.length]).toEqual(["distant", "distant", 2]);
  });

  test.each([
    ["GET", /^got$/],
    ["PUT", /no response from \S+ silent; the request may still take effect/],
  ])("answers a %s whose member it has given up on with %s", async (method, expected) => {
    const silent = await openMember(() => proxy.upstream.disconnect("silent"));
    const member = await openMember((_incoming, outgoing) => outgoing.end("got"));
    const proxy = await openProxy([silent.url, member.url]);
    expect(await (await fetch(`${proxy.url}/a`, { method })).text()).toMatch(expected);
  });

  test("fails its health check with the reason if it has no member", async () => {
    const response = await fetch(`${(await openProxy([])).url}/health?serializable=true`);
    expect([response.status, await response.json()]).toEqual([
      503,
      { health: "false", reason: "zero endpoints currently available: 100% lost; look again" },
    ]);
  });

  test("tries the next member after the read timeout", async () => {
    stopClock("setInterval", "clearInterval");
    const silent = await openMember(() => void vi.advanceTimersByTime(600));
    const member = await openMember((_incoming, outgoing) => outgoing.end("got"));
    const proxy = await openProxy([silent.url, member.url], { readTimeoutMs: 500 });
    expect(await (await fetch(`${proxy.url}/a`)).text()).toBe("got");
    expect(proxy.failed).toEqual([silent.url]);
  });

  test("relays a watch's headers before its event, and ends the watch when the client leaves", async () => {
    const ended = Promise.withResolvers<void>();
    let send: (() => void) | undefined;
    const member = await openMember((incoming, outgoing) => {
      outgoing.writeHead(200, { "X-Etcd-Index": "3" }).flushHeaders();
      incoming.socket.once("close", () => ended.resolve());
      send = () => outgoing.write("event");
    });
    const { url } = await openProxy([member.url]);
    const controller = new AbortController();
    const response = await fetch(`${url}/v2/keys/a?wait=true`, { signal: controller.signal });
    expect(response.headers.get("x-etcd-index")).toBe("3");
    send?.();
    const reader = response.body?.getReader();
    const first = (await reader?.read())?.value;
    expect(Buffer.from(first ?? []).toString()).toBe("event");
    controller.abort();
    await ended.promise;
  });

  test("aborts its response when the member's response is truncated", async () => {
    const member = await openMember((incoming, outgoing) => {
      outgoing.write("half");
      setImmediate(() => incoming.socket.destroy());
    });
    const { url } = await openProxy([member.url]);
    await expect((await fetch(`${url}/a`)).text()).rejects.toThrow(/terminated/);
  });

  test("cancels the request of a client that leaves, without marking the member as failed", async () => {
    const arrived = Promise.withResolvers<void>();
    const ended = Promise.withResolvers<void>();
    const member = await openMember((incoming) => {
      incoming.socket.once("close", () => ended.resolve());
      arrived.resolve();
    });
    const proxy = await openProxy([member.url]);
    const socket = connect(proxy.port, "127.0.0.1");
    socket.write("GET /a HTTP/1.1\r\nHost: q\r\n\r\n");
    await arrived.promise;
    socket.destroy();
    await ended.promise;
    expect(proxy.failed).toEqual([]);
  });
});

describe("the proxy, given a request body,", () => {
  const put = async (url: string, body: string): Promise<unknown[]> => {
    const response = await fetch(`${url}/v2/keys/a`, { method: "PUT", body });
    return [response.status, await response.text()];
  };
  const LARGE = Array.from({ length: 200_000 }, (_, at) => at).join();

  test.each([
    ["Content-Length", String(LARGE.length)],
    ["Transfer-Encoding", "chunked"],
  ])("streams a large one with %s", async (name, value) => {
    const member = await openMember((_incoming, outgoing) => outgoing.end("got"));
    const { url } = await openProxy([member.url]);
    const sending = request(`${url}/a`, { method: "DELETE", headers: { [name]: value }, agent: false });
    sending.write(LARGE.slice(0, 100_000));
    await once(member.server, "request");
    await once(sending.end(LARGE.slice(100_000)), "response");
    expect(member.seen[0]?.headers.join("|")).toContain(`${name}|${value}`);
    expect(member.seen[0]?.body === LARGE).toBe(true);
  });

  test("relays a response that comes before the end of a large one, and serves the connection's next request", async () => {
    const member = await openMember(() => undefined);
    member.server.removeAllListeners("request").on("request", ({ url }, outgoing) => outgoing.end(url));
    const { port } = await openProxy([member.url]);
    const socket = connect(port, "127.0.0.1").setEncoding("utf8");
    onTestFinished(() => void socket.destroy());
    let received = "";
    socket.on("data", (text: string) => (received += text));
    socket.write(`PUT /first HTTP/1.1\r\nHost: q\r\nContent-Length: ${2 * LARGE.length}\r\n\r\n${LARGE}`);
    await expect.poll(() => received).toContain("/first");
    await expect.poll(() => member.sockets.size).toBe(0);
    socket.write(`${LARGE}GET /second HTTP/1.1\r\nHost: q\r\n\r\n`);
    await expect.poll(() => received).toContain("/second");
  });

  test("answers a large one with the reason if it has no member", async () => {
    const { url } = await openProxy([]);
    expect(await put(url, LARGE)).toEqual([503, expect.stringContaining("100% lost")]);
  });

  test.each([3, 100_000])("never completes one that is cut off after %i bytes", async (bytes) => {
    const member = await openMember((_incoming, outgoing) => outgoing.end("got"));
    const proxy = await openProxy([member.url]);
    const socket = connect(proxy.port, "127.0.0.1").resume();
    socket.end(`PUT /a HTTP/1.1\r\nHost: q\r\nContent-Length: ${bytes + 1}\r\n\r\n${"a".repeat(bytes)}`);
    await once(socket, "close");
    await expect.poll(() => member.sockets.size).toBe(0);
    expect(await put(proxy.url, "xxx")).toEqual([200, "got"]);
    expect([member.seen.map(({ body }) => body), proxy.failed]).toEqual([["xxx"], []]);
  });
});

test.for([0, 1, 300, 200_000])(
  "the proxy reuses its connection after a response of %i bytes",
  async (bytes) => {
    const body = "x".repeat(bytes);
    const member = await openMember((_, outgoing) => outgoing.end(body));
    const { url } = await openProxy([member.url]);
    for (let count = 0; count < 3; count++) expect(await (await fetch(url)).text()).toBe(body);
    expect(member.sockets.size).toBe(1);
  },
);
