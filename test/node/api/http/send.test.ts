import { once } from "node:events";
import { createServer } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { sendResponse } from "#node/api/http/send.ts";

test("Node's private `_header` still bypasses writeHead and sends the same bytes", async () => {
  const writeHeadCalls: number[] = [];
  const server = createServer((incoming, outgoing) => {
    const writeHead = vi.spyOn(outgoing, "writeHead");
    const hasTrustedHeaders = incoming.url === "/fast";
    sendResponse(outgoing, { status: 201, headers: ["A", "b"], body: "é.", hasTrustedHeaders }, ["C", "d"]);
    writeHeadCalls.push(writeHead.mock.calls.length);
  });
  onTestFinished(() => void server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");

  const socket = connect((server.address() as AddressInfo).port, "127.0.0.1").setEncoding("utf8");
  socket.write("GET /fast HTTP/1.1\r\nHost: x\r\n\r\nGET /slow HTTP/1.1\r\nHost: x\r\n\r\n");
  let received = "";
  for await (const chunk of socket) {
    received += String(chunk);
    if (received.split("é.").length === 3) break;
  }
  const [fast, slow] = received.replaceAll(/Date: .* GMT/g, "Date").split("é.");
  expect(writeHeadCalls).toEqual([0, 1]);
  expect(fast).toBe(slow);
});
