/** A download sets the proxy of its whole process. */
import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { download } from "#scripts/package/download.ts";
import { serveHttp } from "#test/unit/cli/support/command.ts";

const TIMEOUT_MS = 30_000;

async function serve(listener: RequestListener): Promise<string> {
  const { url, close } = await serveHttp(listener);
  onTestFinished(close);
  return url;
}

/** Sets HTTPS_PROXY to a new proxy, and returns the targets that it has been asked for. */
async function useProxy(answer: (socket: Socket) => void): Promise<readonly (string | undefined)[]> {
  const tunnels: (string | undefined)[] = [];
  const proxy = createServer().on("connect", ({ url }, socket: Socket) => {
    tunnels.push(url);
    onTestFinished(() => void socket.destroy());
    answer(socket);
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => {
    proxy.close();
    vi.unstubAllEnvs();
  });
  for (const name of ["https_proxy", "no_proxy", "NO_PROXY"]) vi.stubEnv(name, undefined);
  vi.stubEnv("HTTPS_PROXY", `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`);
  return tunnels;
}

test("a download follows a redirect, but not a loop", async () => {
  const url = await serve(({ url: path }, response) => {
    if (path === "/file") response.end("the content");
    else response.writeHead(302, { location: path === "/loop" ? "/loop" : "/file" }).end();
  });
  expect(String(await download(`${url}/moved`, TIMEOUT_MS))).toBe("the content");
  await expect(download(`${url}/loop`, TIMEOUT_MS)).rejects.toThrow("redirect count exceeded");
});

test("a download that is cut off fails", async () => {
  const url = await serve((_request, response) =>
    response.writeHead(200, { "content-length": 100 }).write("a part", () => response.destroy()),
  );
  await expect(download(url, TIMEOUT_MS)).rejects.toThrow(`cannot download ${url}`);
});

test("a download gives up once it stalls", async () => {
  const url = await serve((_request, response) => response.write(Buffer.alloc(1e6)));
  await expect(download(url, 200)).rejects.toThrow(/received only \d+ bytes in 0.2 s/);
});

test("a download goes through the proxy in HTTPS_PROXY", async () => {
  const tunnels = await useProxy((socket) => socket.end("HTTP/1.1 403 Forbidden\r\n\r\n"));
  await expect(download("https://127.0.0.1:2/file", TIMEOUT_MS)).rejects.toThrow(/cannot download .*403/);
  expect(tunnels).toEqual(["127.0.0.1:2"]);
});

test("a download gives up if the proxy stays silent", async () => {
  await useProxy(() => {});
  await expect(download("https://127.0.0.1:2/file", 200)).rejects.toThrow("received only 0 bytes");
});
