/**
 * Replays transcripts: requests with the complete responses that etcd gave, which our API must reproduce. Each runs on a
 * new single-member cluster, from top to bottom.
 *
 *     # A comment.
 *     > PUT /v2/keys/foo value=bar
 *     201 Created
 *     Content-Type: application/json
 *     …
 *
 *     {"action":"set",…}
 *
 * A request's body is a form unless a line `| Name: value` below it says otherwise; `\n` in it is a line end. The client
 * disconnects after N lines if there is a line `| Lines: N`. `$TOKEN` is the last auth token that was issued.
 */
import { request } from "node:http";
import { maskJsonSyntaxErrors } from "#test/unit/node/api/support/json-errors.ts";

export interface TranscriptTarget {
  readonly port: number;
  /** These values are shown as `$CLUSTER`, `$MEMBER`, `$PEER` and `$CLIENT`. */
  readonly clusterId: string;
  readonly memberId: string;
  readonly peerUrl: string;
  readonly clientUrl: string;
  /** Patterns for other values that vary between runs, with their replacements. */
  readonly masks?: readonly (readonly [RegExp, string])[];
}

interface TranscriptRequest {
  readonly method: string;
  readonly target: string;
  readonly headers: readonly (readonly [string, string])[];
  readonly body: string | undefined;
  /** The client disconnects after this many lines. */
  readonly lines: number;
}

/**
 * Headers that are omitted from transcripts, because they are either the same in every response or different in every
 * run.
 */
const LEFT_OUT = [
  "access-control-allow-headers",
  "access-control-allow-methods",
  "access-control-allow-origin",
  "date",
];

/** Sends a transcript's requests, and returns the transcript with the actual responses. */
export async function replay(transcript: string, server: TranscriptTarget): Promise<string> {
  const lines: string[] = [];
  const tokens: string[] = [];
  const given = transcript.split("\n");
  for (let at = 0; at < given.length; at++) {
    const line = given[at] ?? "";
    if (line.startsWith("#")) lines.push(line);
    if (!line.startsWith("> ")) continue;
    const extra: string[] = [];
    while (given[at + 1]?.startsWith("| ") === true) extra.push(given[++at] ?? "");
    const step = parse(line, extra, server, tokens.at(-1) ?? "");
    lines.push(line, ...extra, await sendRequest(step, server, tokens), "");
  }
  return `${lines.join("\n").trimEnd()}\n`;
}

function parse(
  line: string,
  extra: readonly string[],
  server: TranscriptTarget,
  token: string,
): TranscriptRequest {
  const filled = line.replaceAll("$MEMBER", server.memberId).replaceAll("\\n", "\n");
  const [, method = "", target = "", body] = /^> (\S+) (\S+)(?: (.*))?$/s.exec(filled) ?? [];
  const headers = extra.map((each): [string, string] => {
    const [, name = "", value = ""] = /^\| ([^:]+): ?(.*)$/.exec(each) ?? [];
    return [name, value.replaceAll("$TOKEN", token)];
  });
  const lines = Number(headers.find(([name]) => name === "Lines")?.[1] ?? Number.POSITIVE_INFINITY);
  if (body !== undefined && !headers.some(([name]) => name === "Content-Type")) {
    headers.push(["Content-Type", "application/x-www-form-urlencoded"]);
  }
  return { method, target, headers, body: body === '""' ? "" : body, lines };
}

/**
 * Sends one request, and returns its response as text.
 * @param tokens The auth tokens issued so far. Any token in this response is appended.
 */
function sendRequest(step: TranscriptRequest, server: TranscriptTarget, tokens: string[]): Promise<string> {
  return new Promise((resolve, reject) => {
    const outgoing = request(
      {
        port: server.port,
        host: "127.0.0.1",
        method: step.method,
        path: step.target,
        headers: {
          ...Object.fromEntries(step.headers),
          ...(step.body === undefined ? {} : { "Content-Length": Buffer.byteLength(step.body) }),
        },
        agent: false,
      },
      (incoming) => {
        let text = "";
        incoming.setEncoding("utf8");
        incoming.on("data", (chunk: string) => {
          text += chunk;
          if (text.split("\n").length <= step.lines) return;
          incoming.removeAllListeners();
          incoming.on("error", () => undefined);
          done();
          incoming.destroy();
        });
        incoming.on("error", reject);
        const done = (): void => {
          const headers: string[] = [];
          for (let at = 0; at < incoming.rawHeaders.length; at += 2) {
            const [name = "", value = ""] = incoming.rawHeaders.slice(at, at + 2);
            if (!LEFT_OUT.includes(name.toLowerCase()) && !(name === "Connection" && value === "close"))
              headers.push(`${name}: ${name.startsWith("X-Raft") ? "N" : value}`);
          }
          const head = [`${incoming.statusCode} ${incoming.statusMessage}`, ...headers.toSorted()].join("\n");
          const [, token] = /"token":"([^"]+)"/.exec(text) ?? [];
          if (token !== undefined) tokens.push(token);
          const shown = maskResponse(token === undefined ? text : text.replaceAll(token, "$TOKEN"), server);
          const length = shown === text ? head : head.replace(/^Content-Length: .*$/m, "Content-Length: N");
          resolve(maskResponse(shown === "" ? head : `${length}\n\n${shown.replace(/\n$/, "")}`, server));
        };
        incoming.on("end", done);
      },
    );
    outgoing.on("error", reject);
    outgoing.end(step.body);
  });
}

function maskResponse(
  text: string,
  { clusterId, memberId, peerUrl, clientUrl, masks = [] }: TranscriptTarget,
): string {
  return masks
    .reduce((rest, [pattern, shown]) => rest.replaceAll(pattern, shown), maskJsonSyntaxErrors(text))
    .replaceAll(clusterId, "$CLUSTER")
    .replaceAll(memberId, "$MEMBER")
    .replaceAll(peerUrl, "$PEER")
    .replaceAll(clientUrl, "$CLIENT");
}
