/**
 * Replays responses recorded from etcd 3.5. `test/e2e/node/v3/gateway.test.ts` checks the recordings against a real
 * etcd.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { replay } from "#test/unit/node/api/v2/support/transcript.ts";
import { withGatewayMasks } from "./support/gateway-masks.ts";
import { serveGateway } from "./support/serve.ts";

const folder = join(import.meta.dirname, "transcripts");

/** A recorded error about a value that does not fit its field. Ours have other words, which `replay` masks. */
const GO_DECODING_ERROR =
  /Content-Length: \d+(\n.*\n\n)\{"error":"(?:json: cannot unmarshal|illegal base64|unknown value|etcdserver: given member URLs).*/g;
const MASKED_ERROR = 'Content-Length: N$1{"error":"$$SYNTAX_ERROR","code":3,"message":"$$SYNTAX_ERROR"}';

// cluster.txt needs a real cluster, so only test/e2e replays it.
test.each(["auth.txt", "json.txt", "kv.txt", "lease.txt", "../messages.txt"])(
  "the gateway reproduces etcd 3.5's responses in %s",
  async (file) => {
    const { node, port } = await serveGateway();
    const transcript = readFileSync(join(folder, file), "utf8");
    const place = withGatewayMasks({
      port,
      clusterId: String(node.clusterId),
      memberId: String(node.memberId),
      peerUrl: "http://localhost:2380",
      clientUrl: "http://localhost:2379",
    });
    expect(await replay(transcript, place)).toBe(transcript.replaceAll(GO_DECODING_ERROR, MASKED_ERROR));
  },
);
