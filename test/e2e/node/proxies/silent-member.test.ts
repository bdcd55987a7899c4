/** A member that accepts connections, but never answers, must not hold up requests that another member can serve. */
import { expect, test } from "vitest";
import { must } from "#lib/assert.ts";
import { etcd35 } from "#test/support/lab/binaries.ts";
import { etcdctl, waitUntilHealthy } from "#test/support/lab/etcd.ts";
import { callGateway } from "#test/support/lab/gateway.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { Site } from "./site.ts";

/** The proxy leaves a member within 15 seconds. The rest is for a busy machine. */
const DELAY_MS_MAX = 25_000;

interface Status {
  readonly header: { readonly member_id: string };
  readonly leader: string;
}

/** Stops a member with SIGSTOP. It hands over the leadership first, so that an election delays nothing. */
async function freeze(site: Site, clientUrl: string | undefined): Promise<() => void> {
  const member = must(
    site.members.find((each) => each.clientUrl === clientUrl),
    () => `${clientUrl} is no member`,
  );
  const other = must(
    site.members.find((each) => each !== member),
    () => "no other member",
  );
  const { header, leader } = await callGateway<Status>(other, "maintenance/status");
  const own = await callGateway<Status>(member, "maintenance/status");
  if (leader === own.header.member_id)
    await callGateway(member, "maintenance/transfer-leadership", { targetID: header.member_id });
  member.program.kill("SIGSTOP");
  return () => member.program.kill("SIGCONT");
}

test.concurrent.for(["http", "https"] as const)(
  "requests on new and kept connections get past a stopped member, with %s peers",
  async (scheme, context) => {
    const [lab, etcd] = openLab(context, etcd35);
    const site = await Site.open(lab, etcd, scheme);
    const proxy = site.addProxy("static");
    await proxy.start();
    const { writer } = proxy;

    /** Each case stops the member that the proxy is using. */
    const expectPrompt = async (what: string, request: () => Promise<unknown>): Promise<void> => {
      const [preferred] = await proxy.listEndpoints();
      const thaw = await freeze(site, preferred);
      const startedAt = performance.now();
      // A request that is stuck ends when its member wakes up.
      const timer = setTimeout(thaw, DELAY_MS_MAX);
      await request();
      const tookMs = Math.round(performance.now() - startedAt);
      clearTimeout(timer);
      thaw();
      console.info(`${what} took ${tookMs} ms`);
      context.expect.soft(tookMs, what).toBeLessThan(DELAY_MS_MAX);
      await waitUntilHealthy(site.members);
      await context.expect.poll(() => proxy.listEndpoints()).toHaveLength(3);
    };

    await expectPrompt("a write on a new gRPC connection", () =>
      etcdctl(lab, etcd, [writer.url], "3", "put", "key", "value"),
    );
    const write = async (): Promise<number> =>
      (await writer.request("/v2/keys/key", "PUT", "value=1")).status;
    await expectPrompt("a write on a new HTTP connection", async () => expect(await write()).toBe(201));

    // This leaves an idle connection. The proxy cannot repeat the next write, because the member may still carry it out.
    await write();
    await expectPrompt("a write on a kept HTTP connection, and its repetition", async () =>
      expect([await write(), await write()]).toEqual([502, 200]),
    );

    // etcdctl renews a lease after a third of its TTL.
    const [, lease = ""] = (await site.etcdctl("lease", "grant", "15")).split(" ");
    const holder = lab.start("holder", etcd.etcdctl, [
      `--endpoints=${writer.url}`,
      "lease",
      "keep-alive",
      lease,
    ]);
    await holder.waitForOutput(/keepalived/);
    await expectPrompt("a renewal on a kept gRPC connection", () =>
      holder.waitForOutput(/keepalived/, holder.mark()),
    );
  },
);
