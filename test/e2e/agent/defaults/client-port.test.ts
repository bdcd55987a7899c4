/** The client port of a machine that listens on all addresses, as it does without `--address`. */
import { expect, test } from "vitest";
import { QUORATE, requireBoth } from "#test/support/lab/binaries.ts";
import { READY } from "#test/support/lab/etcd.ts";
import { Fleet, fleetsNeed, PASSWORD } from "#test/support/lab/fleet/fleet.ts";
import { toTlsFlags } from "#test/support/lab/fleet/host.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";

const PUT = ["-d", '{"key":"a2V5"}'];
const OPEN_TO_ALL = /anybody who reaches this plain client URL/;

test.for(selectPrograms("etcd 3.5", "etcd 3.4", "quorate node"))(
  "the JSON API of %s works beside an HTTP proxy, and a plain URL gets a warning until users are enabled",
  async ([, found], context) => {
    const [lab, [kind]] = openLab(context, requireBoth(found, fleetsNeed));
    const fleet = await Fleet.open(lab, kind, 1, { hasNamespaces: true });
    const host = await fleet.provision("a");
    const proxy = ["HTTPS_PROXY=http://10.0.9.9:3128", "NO_PROXY=10.0.0.0/8"];
    const start = (...etcdFlags: string[]) => {
      const args = host
        .buildArguments({ ...host.settings, etcdFlags })
        .filter((word) => !word.startsWith("--address="));
      return lab.start("a", "env", [...proxy, QUORATE, ...args], {
        place: host,
        env: host.settings.env ?? {},
      });
    };
    const curl = (...args: string[]) =>
      lab.ok("curl", ["-s", "--http1.1", "-m", "5", ...args], { place: fleet.hub });

    const first = start();
    await first.waitForOutput(READY);
    expect(await curl(...toTlsFlags(host, "server"), ...PUT, `${host.clientUrl}/v3/kv/put`)).toContain(
      "revision",
    );
    await first.stop();
    expect(first.output).not.toMatch(/plain client URL|still need a certificate/);

    const plainUrl = `http://${host.address}:2378`;
    const listen = "--listen-client-urls=https://0.0.0.0:2379,http://0.0.0.0:2378";
    const open = start(listen, "--client-cert-auth=false", "--peer-client-cert-auth=false");
    await open.waitForOutput(/clients still need a certificate.*peers still need a certificate/s);
    await open.waitForOutput(OPEN_TO_ALL);
    await expect(curl("-k", `${host.clientUrl}/version`)).rejects.toThrow("ended with");
    await expect(curl("-k", `${host.peerUrl}/version`)).rejects.toThrow("ended with");
    expect(await curl(...PUT, `${plainUrl}/v3/kv/put`)).toContain("revision");
    await fleet.enableAuth(host);
    await open.stop();

    const closed = start(listen);
    await closed.waitForOutput(READY);
    expect(await curl(...PUT, `${plainUrl}/v3/kv/put`)).toContain("user name is empty");
    await fleet.etcdctl(host, "user", "add", `app:${PASSWORD}`);
    const login = JSON.stringify({ name: "app", password: PASSWORD });
    expect(await curl("-d", login, `${plainUrl}/v3/auth/authenticate`)).toContain("token");
    // The first status starts the agent's read, which has long been answered by the second.
    await fleet.succeed("status");
    await fleet.succeed("status");
    expect(closed.output).not.toMatch(OPEN_TO_ALL);
  },
);
