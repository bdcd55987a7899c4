/**
 * Checks the JSON gateway's transcripts against a real etcd 3.5 and a quorate node. `TEST_REWRITE_EXPECTATIONS=true` records etcd's
 * responses.
 *
 * etcd is released with grpc-gateway 1.16. Debian builds it with version 2, whose responses are converted to the older
 * format.
 */

import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { type EtcdBinaries, etcd35, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { startSingleMember } from "#test/support/lab/etcd.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { shouldRewriteExpectations } from "#test/support/rewrite-expectations.ts";
import { replay } from "#test/unit/node/api/v2/support/transcript.ts";
import { withGatewayMasks } from "#test/unit/node/api/v3/gateway/support/gateway-masks.ts";

const folder = join(import.meta.dirname, "../../../unit/node/api/v3/gateway/transcripts");

async function recordResponses(lab: Lab, binaries: EtcdBinaries, transcript: string): Promise<string> {
  const { clientUrl, peerUrl, clientPort } = await startSingleMember(lab, binaries, "m");
  const response = await fetch(`${clientUrl}/v3/cluster/member/list`, { method: "POST" });
  const { header } = (await response.json()) as { header: { cluster_id: string; member_id: string } };
  const ids = { clusterId: header.cluster_id, memberId: header.member_id };
  return replay(transcript, withGatewayMasks({ ...ids, port: clientPort, peerUrl, clientUrl }));
}

const STRING = String.raw`"(?:[^"\\]|\\.)*"`;
const BLANK = new RegExp(`(${STRING})|, `, "g");
/** The patch release of etcd 3.5 is replaced by ours in the transcripts. */
const RELEASE = /"version":"3\.5\.\d\d"/g;
const ERROR = new RegExp(`^(\\{"error":)?\\{"code":(\\d+),"message":(${STRING})\\}\\}?$`);

function toReleasedFormat(transcript: string): string {
  const lines = transcript.split("\n").filter((line) => !line.startsWith("Www-Authenticate: "));
  let status = "";
  let lengthAt: number | undefined;
  for (const [at, line] of lines.entries()) {
    if (/^\d{3} /.test(line)) {
      status = line;
      lengthAt = undefined;
    }
    if (/^Content-Length: \d/.test(line)) lengthAt = at;
    if (!line.startsWith("{")) continue;
    const compact = line.replaceAll(BLANK, (_all, text?: string) =>
      text === undefined
        ? ","
        : text.replaceAll(/[<>&\u2028]/g, (c) => `\\u${c.charCodeAt(0).toString(16).padStart(4, "0")}`),
    );
    const released = compact.replace(
      ERROR,
      (_all, stream: string | undefined, code: string, text: string) => {
        if (stream === undefined) return `{"error":${text},"code":${code},"message":${text}}`;
        const [, number, name] = /^(\d+) (.*)/.exec(status) ?? [];
        return `{"error":{"grpc_code":${code},"http_code":${number},"message":${text},"http_status":"${name}"}}`;
      },
    );
    lines[at] = released;
    if (lengthAt !== undefined) lines[lengthAt] = `Content-Length: ${Buffer.byteLength(released)}`;
  }
  return lines.join("\n").replaceAll(RELEASE, '"version":"3.5.16"');
}

test.for(readdirSync(folder))("etcd 3.5's gateway and a node's respond as in %s", async (name, context) => {
  const [lab, [etcd, quorate]] = openLab(context, requireBoth(etcd35, quorateNode));
  const file = join(folder, name);
  const [said = "", ours] = await Promise.all(
    [etcd, quorate].map((binaries) => recordResponses(lab, binaries, readFileSync(file, "utf8"))),
  );
  const theirs = toReleasedFormat(said);
  if (shouldRewriteExpectations()) writeFileSync(file, theirs);
  const expected = readFileSync(file, "utf8");
  expect(theirs).toBe(expected);
  expect(ours).toBe(expected);
});
