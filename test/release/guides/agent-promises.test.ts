/** Follows the README's sections after the quick start, which need a network of their own. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, type TestContext, test } from "vitest";
import { typeDocument } from "#test/support/lab/typist.ts";

const README = readFileSync(join(import.meta.dirname, "../../../README.md"), "utf8");

/** The README promises this replacement without showing it. The new machine waits for 30 seconds here, instead of five minutes. */
const DESTROY = `$ quorate serve 2> serve.log &
$ curl -s http://127.0.0.1:8087/health   # repeat until ready
OK
$ ip address add 10.0.1.13 dev lo; ip address add 10.0.1.14 dev lo
$ export QUORATE_JOIN_URL=$(quorate new --signed --size 3 2> /dev/null)
$ boot() { quorate join --name infra$1 --address 10.0.1.1$1 --backup-to $PWD/backups --replace-after 30s -- etcd-3.5 2> infra$1.log & }
$ boot 1; boot 2; boot 3
$ quorate status > /dev/null && ls backups/*.backup   # repeat until ready
backups/cluster-…
$ { kill -9 $!; wait $!; } 2> /dev/null; rm -r infra3.etcd; boot 4
$ quorate status   # repeat until ready
…
error: infra3 is unreachable (agent: connection refused; peer port: connection refused)
  fix: check the machine and the network, and start \`quorate join\` there; otherwise infra4 replaces it in …
…
$ quorate status   # repeat until ready
NAME    ADDRESS         ROLE      HEALTH   VERSION  DB SIZE  LAG
infra1  10.0.1.11:2384  … healthy …
infra2  10.0.1.12:2384  … healthy …
infra4  10.0.1.14:2384  … healthy …
…
`;

const [LOAD_SETTINGS = "", ...MISTAKE] = findInReadme(/^(\. \S+\n[^]*?)\n```/gm).split("\n");
/** The block is pasted as a whole, and has one output. */
const RESTORE = `$ {\n${MISTAKE.join("\n")}\n}\n${findInReadme(/^```text\n(…\n[^]*?)^```/gm)}`;

/** Returns the first group of the pattern's only match. */
function findInReadme(pattern: RegExp): string {
  const [match, ...others] = README.matchAll(pattern);
  if (match?.[1] === undefined || others.length > 0) throw new Error(`the README must match ${pattern} once`);
  return match[1];
}

function typeSession(context: TestContext, session: string): ReturnType<typeof typeDocument> {
  return typeDocument(context, `\`\`\`console\n${session}\`\`\`\n`);
}

test("a destroyed machine is replaced and a mistake is undone, with the output that the README shows", async (context) => {
  expect(await typeSession(context, DESTROY + RESTORE)).toBeUndefined();
});

test("the mistake can also be undone in the cluster that the README suggests for a laptop", async (context) => {
  // The README mentions a plain `npm run up` first, whose data must not be in the way.
  const earlier = "$ quorate up --size 1 --data-dir quorate-up --exec true 2> /dev/null\n";
  const start = `$ quorate up ${findInReadme(/^npm run up -- (.*)/gm)} &> up.log &
$ grep -c 'Press Ctrl-C' up.log   # repeat until ready
1
$ ${LOAD_SETTINGS}
`;
  expect(await typeSession(context, earlier + start + RESTORE)).toBeUndefined();
});

test("the service for a LAN hands out its address in URLs and in DNS", async (context) => {
  const session = `$ quorate serve ${findInReadme(/^npm start -- (.*)/gm)} 2> serve.log &
$ curl -s http://10.0.1.10:8087/health   # repeat until ready
OK
$ curl -sS --interface 10.0.1.11 'http://10.0.1.10:8087/new?size=3'
http://10.0.1.10:8087/…
$ ask() { dig +short -b 10.0.1.11 -p 8053 @10.0.1.10 "$@"; }; ask $(ask NS discovery.internal)
10.0.1.10
`;
  expect(await typeSession(context, session)).toBeUndefined();
});
