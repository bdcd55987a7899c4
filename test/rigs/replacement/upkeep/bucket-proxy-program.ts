/**
 * Stands in front of an S3 server, and fails in the way that a file names. SIGUSR2 makes it read that file again.
 * A request that hangs stays open when the fault ends, as it does when a firewall has forgotten the connection.
 */
import { readFileSync } from "node:fs";
import { createServer, request } from "node:http";
import { pipeline } from "node:stream";

const [listenUrl = "", upstreamUrl = "", faultFile = ""] = process.argv.slice(2);
const { hostname, port } = new URL(listenUrl);
let fault = "none";

const server = createServer({ requestTimeout: 0 }, (incoming, outgoing) => {
  if (fault === "hangs") {
    process.stdout.write("a request hangs\n");
    return;
  }
  if (fault === "500") {
    incoming
      .resume()
      .on("end", () => outgoing.writeHead(500).end("<Error><Code>InternalError</Code></Error>"));
    return;
  }
  const { method, headers, url: path } = incoming;
  const forwarded = request(upstreamUrl, { method, headers, path, agent: false }, (response) => {
    // A fault may have closed the connection while the server was working.
    if (outgoing.destroyed) response.destroy();
    else pipeline(response, outgoing.writeHead(response.statusCode ?? 502, response.headers), () => {});
  });
  forwarded.on("error", () => outgoing.destroy());
  pipeline(incoming, forwarded, () => {});
});

function applyFault(): void {
  fault = readFileSync(faultFile, "utf8");
  const confirm = (): void => void process.stdout.write(`fault: ${fault}\n`);
  if (fault === "down") server.close().closeAllConnections();
  if (fault === "down" || server.listening) confirm();
  else server.listen(Number(port), hostname, confirm);
}

process.on("SIGUSR2", applyFault);
// Nothing else keeps the process alive while the port is closed.
setInterval(() => {}, 60_000);
applyFault();
