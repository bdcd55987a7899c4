import { describe, expect, test } from "vitest";
import { resolveSrvCluster, type SrvRequest } from "#discovery-api/client/srv.ts";
import { RefusedError } from "#lib/errors.ts";
import { RetryingResolver } from "#net/client/retrying-resolver.ts";
import { createRecordingLogger, fakeResolver } from "#test/unit/node/bootstrap/support.ts";

const HTTP = "_etcd-server._tcp.d.test";
const HTTPS = "_etcd-server-ssl._tcp.d.test";
const HOSTS = {
  "a.d.test": ["192.0.2.1"],
  "b.d.test": ["192.0.2.2"],
  "c.d.test": ["192.0.2.3", "2001:db8::3"],
  "alias-of-a": ["192.0.2.1"],
};

async function find(services: Record<string, string[]>, request: Partial<SrvRequest> = {}) {
  const names = fakeResolver(services, HOSTS);
  const { logger, lines } = createRecordingLogger();
  const addresses = new RetryingResolver(names, logger, new AbortController().signal, 0);
  const cluster = await resolveSrvCluster(
    {
      domain: "d.test",
      suffix: "",
      name: "me",
      advertisePeerUrls: ["http://a.d.test:2380"],
      token: "t",
      role: "member",
      ...request,
    },
    { names, addresses, logger },
  );
  return { text: cluster.text, lines };
}

const THREE = ["c.d.test.:2380", "a.d.test.:2380", "b.d.test.:2380"];

test("SRV bootstrap works with only _etcd-server records, unlike etcd 3.4", async () => {
  const { text, lines } = await find({ [HTTP]: THREE });
  expect(text).toBe("0=http://b.d.test:2380,1=http://c.d.test:2380,me=http://a.d.test:2380");
  expect(lines.filter(({ msg }) => msg.startsWith("get cluster for"))).toMatchObject([
    { msg: "get cluster for etcd-server-ssl SRV", error: expect.stringContaining("no such host") as string },
    { msg: "get cluster for etcd-server SRV", "service-name": "etcd-server" },
  ]);
});

test("SRV bootstrap works with only _etcd-server-ssl records", async () => {
  const { text } = await find({ [HTTPS]: THREE }, { advertisePeerUrls: ["https://a.d.test:2380"] });
  expect(text).toBe("0=https://b.d.test:2380,1=https://c.d.test:2380,me=https://a.d.test:2380");
});

test("SRV bootstrap appends the configured suffix to the service name", async () => {
  const services = { "_etcd-server-blue._tcp.d.test": ["a.d.test:1", "b.d.test:1"] };
  const { text } = await find(services, { suffix: "blue", advertisePeerUrls: ["http://a.d.test:1"] });
  expect(text).toBe("0=http://b.d.test:1,me=http://a.d.test:1");
});

test("SRV bootstrap finds the member's own record by address, not by host name", async () => {
  const { text } = await find({ [HTTP]: THREE }, { advertisePeerUrls: ["http://alias-of-a:2380"] });
  expect(text).toContain("me=http://a.d.test:2380");
  const six = await find({ [HTTP]: THREE }, { advertisePeerUrls: ["http://[2001:db8::3]:2380"] });
  expect(six.text).toContain("me=http://c.d.test:2380");
});

test("SRV bootstrap keeps IP targets as written and puts IPv6 addresses in brackets", async () => {
  const { text } = await find(
    { [HTTP]: ["192.0.2.1:1", "2001:db8::9:1"] },
    { advertisePeerUrls: ["http://a.d.test:1"] },
  );
  expect(text).toBe("0=http://[2001:db8::9]:1,me=http://192.0.2.1:1");
});

test("SRV bootstrap groups the member's own URLs and ignores duplicate records", async () => {
  const services = { [HTTP]: ["a.d.test:1", "a.d.test:2", "b.d.test:1", "b.d.test:1"] };
  const { text } = await find(services, { advertisePeerUrls: ["http://a.d.test:1", "http://a.d.test:2"] });
  expect(text).toBe("0=http://b.d.test:1,me=http://a.d.test:1,me=http://a.d.test:2");
});

test("SRV bootstrap does not reuse the member's numeric name for a peer", async () => {
  const { text } = await find({ [HTTP]: THREE }, { name: "0" });
  expect(text).toBe("0=http://a.d.test:2380,1=http://b.d.test:2380,2=http://c.d.test:2380");
});

test("SRV bootstrap does not require a record for a proxy", async () => {
  const { text } = await find({ [HTTP]: ["b.d.test:1"] }, { role: "proxy" });
  expect(text).toBe("0=http://b.d.test:1");
});

describe("SRV bootstrap fails", () => {
  test("when there are no records", async () => {
    await expect(find({})).rejects.toThrow(
      "error setting up initial cluster: error querying DNS SRV records for _etcd-server-ssl lookup " +
        `${HTTPS}: no such host; error querying DNS SRV records for _etcd-server lookup ${HTTP}: no such host`,
    );
  });

  test("when no record matches the member", async () => {
    await expect(find({ [HTTP]: ["b.d.test:2380"] })).rejects.toThrow(
      'error setting up initial cluster: cannot find local etcd member "me" in SRV records; they have http://b.d.test:2380',
    );
    await expect(find({ [HTTP]: THREE }, { advertisePeerUrls: ["http://a.d.test:2381"] })).rejects.toThrow(
      'cannot find local etcd member "me" in SRV records',
    );
  });

  test.for(["http://a.d.test:2381", "http://gone.d.test:2380"])(
    "with the steps to join, when DNS does not list %s",
    async (url) => {
      await expect(find({ [HTTP]: THREE }, { advertisePeerUrls: [url] })).rejects.toThrow(
        /etcdctl member add.*DNS token.*--initial-cluster-state=existing/,
      );
    },
  );

  test("when the member's record has the other scheme", async () => {
    const found = find({ [HTTPS]: ["a.d.test:2380"] });
    await expect(found).rejects.toThrow(
      "bootstrap at https://a.d.test:2380 from DNS for etcd-server-ssl has scheme mismatch with expected peer http://a.d.test:2380",
    );
  });

  test("when both _etcd-server and _etcd-server-ssl have records", async () => {
    await expect(find({ [HTTP]: THREE, [HTTPS]: ["b.d.test:2380"] })).rejects.toThrow(
      /both _etcd-server-ssl and _etcd-server have records for d\.test .*remove one of the two record sets/,
    );
  });

  test("when the member's advertised host does not resolve", async () => {
    const found = find({ [HTTP]: THREE }, { advertisePeerUrls: ["http://gone.d.test:2380"] });
    await expect(found).rejects.toThrow(RefusedError);
    await expect(found).rejects.toThrow(
      /lookup gone\.d\.test: no such host; publish an address for this host of --initial-advertise-peer-urls/,
    );
  });

  test("when a target does not resolve, instead of forming a smaller cluster", async () => {
    await expect(find({ [HTTP]: [...THREE, "gone.d.test:2380"] })).rejects.toThrow(
      /lookup gone\.d\.test: no such host; every SRV target must resolve/,
    );
  });
});

test.for(["a/b.d.test", "a,b=c.d.test"])("SRV bootstrap rejects the target %s", async (target) => {
  await expect(find({ [HTTP]: ["a.d.test:2380", `${target}:2380`] })).rejects.toThrow(
    `the target "${target}" is not a host name; remove its record`,
  );
});
