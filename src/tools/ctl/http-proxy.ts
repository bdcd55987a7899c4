/**
 * Connections through an HTTP proxy, as the environment says: `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY`, in small letters,
 * too. Source: grpc-go `internal/transport/proxy.go`, golang.org/x/net/http/httpproxy.
 */
import { BlockList, isIP, type Socket } from "node:net";
import { joinHostPort } from "../../lib/host-port.ts";
import { http } from "../../lib/node-http.ts";
import type { Environment } from "./command.ts";

const DEFAULT_PORT = 80;

/**
 * @param variable For gRPC it is always `HTTPS_PROXY`, with TLS and without.
 * @returns undefined where members are connected to directly: always for this machine itself.
 */
export function proxyFor(
  host: string,
  port: number,
  environment: Environment,
  variable: "HTTPS_PROXY" | "HTTP_PROXY" = "HTTPS_PROXY",
): URL | undefined {
  const given = environment[variable] || environment[variable.toLowerCase()] || "";
  const exceptions = environment["NO_PROXY"] || environment["no_proxy"] || "";
  if (given === "" || isLocal(host) || isExcepted(host.toLowerCase(), port, exceptions)) return undefined;
  const url = given.includes("://") ? given : `http://${given}`;
  return URL.canParse(url) ? new URL(url) : undefined;
}

/** A tunnel to there. @throws whatever the proxy, or the way to it, has against it. */
export function connectThrough(proxy: URL, host: string, port: number): Promise<Socket> {
  const target = joinHostPort(host, port);
  const login = [proxy.username, proxy.password].map(decodeURIComponent).join(":");
  return new Promise((resolve, reject) => {
    http
      .request({
        host: proxy.hostname.replace(/^\[(.*)\]$/, "$1"),
        port: Number(proxy.port) || DEFAULT_PORT,
        method: "CONNECT",
        path: target,
        headers: {
          host: target,
          ...(login !== ":" && { "proxy-authorization": `Basic ${Buffer.from(login).toString("base64")}` }),
        },
      })
      .on("connect", ({ statusCode }, socket: Socket, first) => {
        // A member may have spoken already.
        if (first.length > 0) socket.unshift(first);
        if (statusCode === 200) resolve(socket);
        else socket.destroy(new Error(`the proxy ${proxy.host} answers ${statusCode}`)).once("error", reject);
      })
      .on("error", reject)
      .end();
  });
}

function isLocal(host: string): boolean {
  return host === "localhost" || host === "::1" || (isIP(host) === 4 && host.startsWith("127."));
}

/** @param exceptions `*`, `host`, `.domain`, addresses and networks, each perhaps with a port; between commas. */
function isExcepted(host: string, port: number, exceptions: string): boolean {
  return exceptions
    .toLowerCase()
    .split(",")
    .map((each) => each.trim())
    .some((exception) => {
      const [, name = exception, onlyPort] = /^(?:\[?)(.*?)\]?:(\d+)$/.exec(exception) ?? [];
      const isAddress = isIP(exception) !== 0;
      const wanted = isAddress ? exception : name;
      if (wanted === "" || (!isAddress && onlyPort !== undefined && Number(onlyPort) !== port)) return false;
      if (wanted === "*" || wanted === host) return true;
      if (wanted.includes("/")) return isWithin(host, wanted);
      return isIP(host) === 0 && host.endsWith(`.${wanted.replace(/^\*?\./, "")}`);
    });
}

function isWithin(host: string, network: string): boolean {
  const [address = "", bits = ""] = network.split("/");
  const family = isIP(address);
  if (family === 0 || isIP(host) !== family) return false;
  const type = family === 6 ? "ipv6" : "ipv4";
  const networks = new BlockList();
  networks.addSubnet(address, Number(bits), type);
  return networks.check(host, type);
}
