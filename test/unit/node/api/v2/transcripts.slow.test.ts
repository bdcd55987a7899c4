/**
 * Replays responses recorded from etcd 3.4. `test/e2e/node/v2/api-transcripts.test.ts` checks the recordings against a
 * real etcd.
 */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { createOneMemberNode } from "#test/support/one-member-node.ts";
import { serveApi } from "./support/serve.ts";
import { replay } from "./support/transcript.ts";

const folder = join(import.meta.dirname, "transcripts");

test.each(readdirSync(folder))("the v2 API reproduces etcd 3.4's responses in %s", async (file) => {
  const peerUrl = "http://127.0.0.1:2380";
  const clientUrl = "http://127.0.0.1:2379";
  const { node, port } = await serveApi({}, createOneMemberNode("m", peerUrl, clientUrl));
  const transcript = readFileSync(join(folder, file), "utf8");
  const place = {
    port,
    clusterId: node.clusterId.toString(16),
    memberId: node.memberId.toString(16),
    peerUrl,
    clientUrl,
  };
  expect(await replay(transcript, place)).toBe(transcript);
});
