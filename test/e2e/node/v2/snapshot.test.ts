/** etcd starts and runs on a v2 snapshot that we saved. */
import { globSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { decodeSnapFile, encodeSnapFile } from "#etcd-core/snap/snap-file.ts";
import { TreeStore } from "#etcd-core/state/v2store/tree-store.ts";
import { etcdctl, READY, startAgain, startMember } from "#test/support/lab/etcd.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";
import { getFreePort } from "#test/support/ports.ts";

test.for(selectPrograms("etcd 3.4", "etcd 3.5"))(
  "%s starts from a snapshot that we saved",
  async ([, found], context) => {
    const [lab, etcd] = openLab(context, found);
    const peerPort = await getFreePort();
    const flags = ["--snapshot-count", "5", "--initial-cluster", `alone=http://127.0.0.1:${peerPort}`];
    const member = await startMember(lab, etcd, { name: "alone", peerPort, flags });
    await member.program.waitForOutput(READY);
    const url = [member.clientUrl];
    const folder = join(member.dataDir, "member/snap");
    for (let n = 0; globSync("*.snap", { cwd: folder }).length === 0; n += 1) {
      await etcdctl(lab, etcd, url, "2", "set", "/written", `${n}`);
    }
    await member.program.stop();

    const [name = ""] = globSync("*.snap", { cwd: folder });
    const file = join(folder, name);
    const snapshot = decodeSnapFile(readFileSync(file));
    const store = new TreeStore();
    store.recover(snapshot.data);
    const now = BigInt(Date.now()) * 1_000_000n;
    const ttl = { expiration: now + 3_600_000_000_000n, refresh: false };
    store.set("/1/ours/dir", true, "", ttl, now);
    store.set("/1/ours/dir/key", false, "<ours> \u2028 😀", { expiration: undefined, refresh: false }, now);
    writeFileSync(file, Buffer.concat(encodeSnapFile({ ...snapshot, data: store.save() })));

    const again = await startAgain(lab, etcd, member, { flags });
    await again.program.waitForOutput(READY);
    const answer = await fetch(`${again.clientUrl}/v2/keys/ours?recursive=true`);
    const body: unknown = await answer.json();
    expect(body).toMatchObject({
      node: {
        nodes: [
          { key: "/ours/dir", ttl: expect.any(Number) as number, nodes: [{ value: "<ours> \u2028 😀" }] },
        ],
      },
    });
    const event = await fetch(
      `${again.clientUrl}/v2/keys/ours?wait=true&recursive=true&waitIndex=${store.index - 1}`,
    );
    expect(await event.json()).toMatchObject({ action: "set", node: { key: "/ours/dir", dir: true } });
    await etcdctl(lab, etcd, url, "2", "set", "/ours/dir/key", "theirs");
    expect(await etcdctl(lab, etcd, url, "2", "get", "/ours/dir/key")).toBe("theirs");
  },
);
