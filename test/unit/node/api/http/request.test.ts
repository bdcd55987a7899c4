import { readFileSync } from "node:fs";
import { createServer as createPlainServer } from "node:http";
import { createServer, request } from "node:https";
import { type AddressInfo, connect } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { BodyLostError, IncomingRequest } from "#node/api/http/request.ts";
import { type Issued, makeAuthority } from "#test/support/certificates.ts";

const readKeyPair = ({ certFile, keyFile }: Issued): { cert: Buffer; key: Buffer } => ({
  cert: readFileSync(certFile),
  key: readFileSync(keyFile),
});

test("getCertificateNames lists the client's common name first, even when it is empty", async () => {
  const authority = makeAuthority();
  const ca = readFileSync(authority.caFile);
  const server = createServer(
    { ...readKeyPair(authority.issue("server")), ca, requestCert: true },
    (incoming, outgoing) => {
      outgoing.end(JSON.stringify(new IncomingRequest(incoming).getCertificateNames()));
    },
  );
  onTestFinished(() => void server.close());
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  const fetchNames = (client: Issued): Promise<string> =>
    new Promise((resolve, reject) => {
      const options = { host: "127.0.0.1", port, ca, agent: false, ...readKeyPair(client) };
      const clientRequest = request(options, (incoming) =>
        incoming.on("data", (text) => resolve(String(text))),
      );
      clientRequest.on("error", reject).end();
    });
  expect(await fetchNames(authority.issue("alice"))).toBe('["alice","test authority"]');
  // Like Go, use the last of several common names.
  expect(await fetchNames(authority.issue("bob+CN=root"))).toBe('["root","test authority"]');
  // This certificate has an organization, but no common name.
  expect(await fetchNames(authority.issue("/O=nobody"))).toBe('["","test authority"]');
});

test("readBody fails with BodyLostError when the client has disconnected", async () => {
  const server = createPlainServer();
  onTestFinished(() => void server.close());
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const socket = connect((server.address() as AddressInfo).port, "127.0.0.1");
  socket.write("PUT / HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n\r\nhalf");
  const outcome = new Promise((resolve) => {
    server.on("request", (incoming) => {
      incoming.once("close", () => new IncomingRequest(incoming).readBody(100, resolve, resolve));
      socket.destroy();
    });
  });
  expect(await outcome).toBeInstanceOf(BodyLostError);
});
