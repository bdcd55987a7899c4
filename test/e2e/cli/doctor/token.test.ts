/** Doctor compares tokens with real clusters. */

import { expect, test } from "vitest";
import type { Finding } from "#cli/doctor/finding.ts";
import { requireJoinUrl, toPageUrl } from "#discovery-api/client/signed/join-url.ts";
import { etcd34, etcd35, findProgram, QUORATE } from "#test/support/lab/binaries.ts";
import { Cluster } from "#test/support/lab/cluster.ts";
import {
  etcdctl,
  READY,
  startAgain,
  startMember,
  startSingleMember,
  waitForClusterVersion,
  waitUntilReady,
} from "#test/support/lab/etcd.ts";
import { eventually, observe } from "#test/support/lab/eventually.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { shareAcrossTests } from "#test/support/lab/shared.ts";
import { getFreePort } from "#test/support/ports.ts";
import {
  buildMemberCommand,
  createFolderWith,
  examine,
  getFreeUrl,
  listCodes,
} from "#test/unit/cli/doctor/support.ts";
import { containing, runDoctor, shiftClock } from "./examine.ts";

const sharedService = shareAcrossTests((lab) => Quorate.start(lab));
const examineToken = async (...args: Parameters<typeof examine>): Promise<readonly Finding[]> =>
  (await examine(...args)).filter(({ code }) => /^(?:token|founding|secret|join)_(?!warning)/.test(code));

test("doctor reports that an open token that does not follow still lists a replaced founder, and sends that founder no password", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const url = await (await sharedService(lab)).newToken("size=2&follow=false");
  const flags = ["--strict-reconfig-check=false", "--election-timeout=1500", "--heartbeat-interval=150"];
  const cluster = await Cluster.found(lab, [etcd, etcd], { bootstrap: ["--discovery", url], flags });
  expect(await examineToken([url])).toEqual([]);
  const kept = await cluster.leader();
  const gone = cluster.members.find((member) => member !== kept) ?? kept;
  const added = await cluster.add(etcd);
  await cluster.remove(gone);
  expect(await examineToken([url])).toMatchObject([
    {
      code: "token_outdated",
      what: `the token differs from its cluster: ${gone.name} (${gone.id}) is no longer a member; ${added.name} (${added.id}) was added`,
      fix: containing("`quorate token sync URL --endpoints"),
    },
  ]);

  const newcomer = {
    name: "new",
    dataDir: `${lab.dir}/new`,
    peerUrl: await getFreeUrl(),
    clientUrl: await getFreeUrl(),
  };
  const join = ["quorate", "join", `--discovery=${url}`, "--user=root:secret", "--insecure-transport", "--"];
  expect(await examineToken([], [...join, ...buildMemberCommand(newcomer)])).toMatchObject([
    { code: "token_full", fix: containing("quorate adopt") },
    { code: "token_outdated" },
  ]);
  for (const { clientUrl } of cluster.members)
    expect(await (await fetch(`${clientUrl}/metrics`)).text()).toMatch(
      /^grpc_server_started_total\{grpc_method="Authenticate".* 0$/m,
    );
});

test("doctor reports each difference between a signed token and its cluster, and the fix removes it", async (context) => {
  const [lab, etcd] = openLab(context, etcd34);
  const server = (await sharedService(lab)).url;
  const first = await startSingleMember(lab, etcd, "a");
  const adopt = (...flags: string[]): Promise<string> =>
    lab.ok(QUORATE, ["adopt", `--endpoints=${first.clientUrl}`, ...flags]);
  const url = /^quorate\+http:\S+/m.exec(await adopt(`--server=${server}`))?.[0] ?? "";
  const bare = toPageUrl(url);
  expect([await examine([url]), await examine([bare])]).toEqual([[], []]);

  const flags = ["--strict-reconfig-check=false"];
  const renamed = await startAgain(lab, etcd, { ...first, name: "b" }, { flags });
  await renamed.program.waitForOutput(READY);
  const ctl = (...args: string[]): Promise<string> => etcdctl(lab, etcd, [first.clientUrl], "3", ...args);
  await ctl("member", "add", "c", "--learner", `--peer-urls=${await getFreeUrl()}`);
  expect(await examineToken([bare])).toMatchObject([
    {
      code: "token_outdated",
      severity: "error",
      what: expect.stringMatching(/a is now named b; learner .* was added$/) as string,
    },
    { code: "token_learner" },
  ]);
  await adopt(`--join-url=${url}`);
  expect(listCodes(await examineToken([url]))).toEqual(["token_learner"]);

  const list = [`--initial-cluster=b=${first.peerUrl}`, "--initial-cluster-token=restored"];
  await (
    await startAgain(lab, etcd, renamed, { flags: list, dataDir: `${lab.dir}/other` })
  ).program.waitForOutput(READY);
  expect(await examineToken([url])).toMatchObject([
    { code: "token_other_cluster", fix: containing("--yes") },
  ]);
  await adopt(`--join-url=${url}`, "--yes");
  await lab.ok(QUORATE, ["resize", "3", "--join-url", url]);
  const vacancies = (await examine([url])).filter(({ code }) => code === "vacancy");
  expect(vacancies).toMatchObject([{ fix: containing("on 2 more machines") }]);

  await lab.ok(QUORATE, ["token", "delete", url]);
  expect(listCodes(await examine([url]))).toEqual(["token_deleted"]);
});

test("doctor follows a unit with --secret-file from the founding to the first report, and never prints the secret", async (context) => {
  const [lab, plain] = openLab(context, etcd35);
  const server = `--server=${(await sharedService(lab)).url}`;
  const url =
    /^quorate\+http:\S+/m.exec(await lab.ok(QUORATE, ["new", "--signed", "--size=1", server]))?.[0] ?? "";
  const { url: bare, key } = requireJoinUrl(url);
  const secret = key.reveal();
  expect(await runDoctor(lab, [url], { env: shiftClock(lab, 3_600_000) })).toEqual({
    token_clock: containing("60 minutes ahead of"),
    token_incomplete: "the cluster is waiting for 1 founder",
  });

  const file = `${createFolderWith({ secret: url })}/secret`;
  const join = ["join", `--secret-file=${file}`, `--agent-port=${await getFreePort()}`, "--"];
  const etcd = { ...plain, etcd: QUORATE, command: [...join, plain.etcd] };
  const member = await startMember(lab, etcd, { name: "a", flags: [] });
  await waitUntilReady([member]);
  await waitForClusterVersion(member.clientUrl);
  const writeUnit = (words: readonly string[]): string[] => [
    `${createFolderWith({ "a.service": `[Service]\nExecStart=${words.join(" ")}\n` })}/a.service`,
  ];
  const unit = writeUnit(["quorate", ...join, ...buildMemberCommand(member)]);
  await eventually(
    "the member has reported",
    async () => observe(await examine([url])).length === 0 || undefined,
  );
  expect(await examine(unit)).toEqual([]);
  for (const target of [[url], [`--join-url=${url}`], [`--secret-file=${file}`], unit])
    expect((await lab.run(QUORATE, ["doctor", ...target])).output).toContain("agents: a answered");

  const spare = buildMemberCommand({
    name: "b",
    dataDir: `${lab.dir}/b`,
    peerUrl: await getFreeUrl(),
    clientUrl: await getFreeUrl(),
  });
  const cases: [string[], string][] = [
    [["quorate", ...join, ...spare], "token_full"],
    [["quorate", ...join, "quorate", "node", ...spare.slice(1)], "token_full"],
    [["quorate", "node", ...spare.slice(1), `--discovery=${url}`], "token_needs_join"],
    [["quorate", "join", `--join-url=${bare}`, "--", ...spare], "token_secret"],
    [["quorate", "join", `--join-url=${url}x`, "--", ...spare], "token_secret"],
    [["quorate", "join", "--secret-file=%d/secret", "--", ...spare], "secret_not_visible"],
    [["quorate", "join", url, "--", ...spare], "flags_refused"],
    [[...spare, `--discovery=${url}`], "token_needs_join"],
  ];
  for (const [words, code] of cases) {
    const findings = await examine(writeUnit(words));
    expect([words, listCodes(findings)]).toEqual([words, [code]]);
    expect(JSON.stringify(findings)).not.toContain(secret);
  }
});

test("each form of doctor names gRPC if nginx only passes HTTP/1 to the service", async (context) => {
  const [lab, nginx] = openLab(context, findProgram("nginx"));
  const service = await sharedService(lab);
  const front = await getFreeUrl();
  const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(
    (name) => `${name}_temp_path ${lab.dir};`,
  );
  const folder = createFolderWith({
    "nginx.conf": `daemon off; master_process off; pid @DIR@/nginx.pid; error_log stderr notice; events {}
http { access_log off; ${temporary.join(" ")} server { listen ${new URL(front).host}; location / { proxy_pass ${service.url}; } } }`,
  });
  await lab
    .start("nginx", nginx, ["-e", "stderr", "-c", `${folder}/nginx.conf`])
    .waitForOutput(/using the "epoll"/);
  const token = new URL(await service.newToken()).pathname.slice(1);
  const member = {
    name: "a",
    dataDir: `${lab.dir}/a`,
    peerUrl: await getFreeUrl(),
    clientUrl: await getFreeUrl(),
  };
  const findGrpc = async (...args: Parameters<typeof examine>): Promise<Finding | undefined> =>
    (await examine(...args)).find(({ code }) => code === "service_no_grpc");

  const diagnosis = await findGrpc([front]);
  expect(diagnosis?.severity).toBe("warning");
  const command = buildMemberCommand(member, `--discovery-token=${token}`, `--discovery-endpoints=${front}`);
  expect(await findGrpc([], command)).toEqual({ ...diagnosis, severity: "error" });
  expect(await findGrpc([`${front}/${token}`])).toEqual(diagnosis);
  // Members with --discovery need no gRPC, and the service itself serves it.
  expect(await findGrpc([], buildMemberCommand(member, `--discovery=${front}/${token}`))).toBeUndefined();
  expect(await findGrpc([`${service.url}/${token}`])).toBeUndefined();
});
