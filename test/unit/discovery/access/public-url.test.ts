import { expect, test } from "vitest";
import { ClientAddresses, type HttpOrigin } from "#discovery/access/client-address.ts";
import { PublicUrls } from "#discovery/access/public-url.ts";
import { fakeConnection } from "../http/harness.ts";

const FALLBACK = "http://fallback";
const PROXY = "10.9.0.1";

const open = (publicUrl?: string) => new PublicUrls(publicUrl, new ClientAddresses([PROXY]), FALLBACK);
const viaProxy = (headers: Record<string, string>, url = "http://inner/new"): HttpOrigin => ({
  req: { url },
  env: fakeConnection(PROXY, headers),
});

test.for([
  ["HTTP://Host.Example.:80//", "http://host.example"],
  ["https://host:443", "https://host"],
  ["https://host:80", "https://host:80"],
  ["http://host:443", "http://host:443"],
  ["http://[::1]:001", "http://[::1]:1"],
  ["http://host:65535", "http://host:65535"],
  ["http://host:65536", FALLBACK],
  ["http://host:0", FALLBACK],
  ["http://host/path", FALLBACK],
  ["http://a$(id)", FALLBACK],
  ["x-http://host", FALLBACK],
  [undefined, FALLBACK],
] as const)("a call to %s gets discovery URLs below %s", ([origin, base]) => {
  expect(open().getCallBaseUrl({ origin } as { origin: string })).toBe(base);
  expect(open("https://public").getCallBaseUrl({ origin } as { origin: string })).toBe("https://public");
});

test("each request gets the base URL of its own scheme and host", () => {
  const urls = open();
  const requests = [
    { req: { url: "https://secure:1/new" }, env: undefined },
    viaProxy({ host: "given" }),
    viaProxy({ "x-forwarded-host": " outer , next", "x-forwarded-proto": "HTTPS, http" }),
    viaProxy({ "x-forwarded-host": "", "x-forwarded-proto": "http" }, "https://inner/new"),
    viaProxy({ "x-forwarded-proto": "ftp" }),
  ];
  expect(requests.map((each) => urls.getBaseUrl(each))).toEqual([
    "https://secure:1",
    "http://given",
    "https://outer",
    "http://inner",
    "http://inner",
  ]);
});

test("a member may have used either scheme or --public-url, with or without a slash, up to 512 characters", () => {
  const request = viaProxy({ host: "h" });
  expect(open("https://p").listCandidates(request, "/t", "?q")).toEqual(
    ["http://h", "https://h", "https://p"].flatMap((base) => [`${base}/t?q`, `${base}/t/?q`]),
  );
  expect(open().listCandidates(request, "/t", "")).toHaveLength(4);
  expect(
    open()
      .listCandidates(request, "/".padEnd(504, "t"), "")
      .map(({ length }) => length),
  ).toEqual([512]);
});
