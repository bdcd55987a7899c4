/** Doctor does not let a signed token's service choose where a request goes. */
import { expect, test } from "vitest";
import { querySignedToken } from "#cli/doctor/collect/token.ts";
import type { HttpResponse } from "#net/client/http-client.ts";
import type { HttpRequest } from "#net/client/outside-client.ts";

test("doctor follows no redirect from a signed token's service", async () => {
  const token = "a".repeat(48);
  const body = '{"registrations":[]}';
  const modes: HttpRequest["redirect"][] = [];
  const request = (_url: URL, { redirect }: HttpRequest): Promise<HttpResponse> => {
    modes.push(redirect);
    return Promise.resolve({ status: 200, headers: {}, body, bytes: Buffer.from(body) });
  };
  await querySignedToken({ url: new URL(`http://service/${token}`), http: { request } }, token);
  expect(modes).toEqual(["manual", "manual", "manual"]);
});
