/** Checks what the README promises about the agent without showing it. */
import { expect, type TestContext, test } from "vitest";
import { typeDocument } from "#test/support/lab/typist.ts";

/** The new machine waits for 30 seconds here, instead of five minutes. */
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

/** Deletes a key by mistake, and brings it back while the cluster keeps serving. */
const RESTORE = `$ {
bin/quorate ctl put /app/greeting hello && bin/quorate backup now
sleep 1; BEFORE=$(date -u +%FT%TZ); sleep 1
bin/quorate ctl del --prefix /app/
bin/quorate restore --prefix /app/ --time "$BEFORE" --yes && bin/quorate ctl get --prefix /app/
}
…
Done: restored 1 key.
/app/greeting
hello
`;

function typeSession(context: TestContext, session: string): ReturnType<typeof typeDocument> {
  return typeDocument(context, `\`\`\`console\n${session}\`\`\`\n`);
}

test("a destroyed machine is replaced, and a mistake is undone from the backups", async (context) => {
  expect(await typeSession(context, DESTROY + RESTORE)).toBeUndefined();
});

test("the mistake can also be undone in a local cluster", async (context) => {
  const start = `$ quorate up --signed --rm --data-dir signed -- --backup-to "$PWD/signed/backups" &> up.log &
$ grep -c 'Press Ctrl-C' up.log   # repeat until ready
1
$ . signed/signed/env.sh
`;
  expect(await typeSession(context, start + RESTORE)).toBeUndefined();
});
