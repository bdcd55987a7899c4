import type { Socket } from "node:net";
import { expect, test } from "vitest";
import { ClientIdentity } from "#etcd-api/server/http2/client-identity.ts";

test.each([
  ["one common name", "bob", true, "bob"],
  ["the last of several common names, as in etcd", ["root", "bob"], true, "bob"],
  ["no common name", undefined, true, undefined],
  ["an unverified certificate", "root", false, undefined],
])("the client identity is derived from %s", (_name, CN, authorized, expected) => {
  const socket = {
    authorized,
    getPeerX509Certificate: () => undefined,
    getPeerCertificate: () => ({ subject: { CN } }),
  };
  expect(new ClientIdentity(socket as unknown as Socket).commonName).toBe(expected);
});
