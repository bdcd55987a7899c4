/** How the flags of `quorate up` become a cluster's options. Opening the cluster fails, which ends the command. */
import { resolve } from "node:path";
import { beforeEach, expect, type MockInstance, test, vi } from "vitest";
import { formatJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { RefusedError } from "#lib/errors.ts";
import { DEFAULT_FOLDER } from "#local-cluster/control-socket.ts";
import { LocalCluster, type LocalClusterOptions } from "#local-cluster/local-cluster.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { runHere } from "../support/run-here.ts";

const RESTORE = "--restore=latest --backup-from=backups";

let open: MockInstance<typeof LocalCluster.open>;
beforeEach(() => {
  open = vi.spyOn(LocalCluster, "open").mockRejectedValue(new RefusedError("flags", "starts a cluster"));
  // The command never removes its listeners, because it expects the process to end.
  vi.spyOn(process, "on").mockReturnThis();
  vi.spyOn(process.stdout, "on").mockReturnThis();
  const directory = process.cwd();
  process.chdir(createTemporaryFolder());
  return () => {
    process.chdir(directory);
    vi.restoreAllMocks();
  };
});

async function getClusterOptions(flags: string): Promise<LocalClusterOptions> {
  vi.stubEnv("QUORATE_JOIN_URL", formatJoinUrl("http://127.0.0.1:1", new TokenKey()));
  const { stderr } = await runHere(["up", ...flags.split(" ")]);
  const options = open.mock.lastCall?.[0];
  if (options === undefined) throw new Error(stderr);
  return options;
}

test.for([
  ["--size=1", DEFAULT_FOLDER],
  ["--data-dir=kept --exec=true", "kept"],
  ["--data-dir=kept --json", "kept"],
] as const)("`quorate up %s` keeps its data in %s", async ([flags, path]) => {
  const { folder } = await getClusterOptions(flags);
  expect([resolve(folder.path), folder.removed]).toEqual([resolve(path), []]);
});

test.for(["--rm", "--exec=true", "--json", RESTORE])(
  "`quorate up %s` uses a temporary directory",
  async (flags) => {
    const { folder } = await getClusterOptions(flags);
    expect(folder.path).toContain("quorate-up-");
    expect(folder.removed).toEqual([folder.path]);
  },
);

test("`quorate up --rm` deletes the cluster's files from a --data-dir, but not the directory", async () => {
  const { folder } = await getClusterOptions("--rm --data-dir=mine");
  expect(folder.removed).toContain("mine/infra1");
  expect(folder.removed).not.toContain("mine");
});

test.for<[string, object]>([
  [
    "--size=5 --dns --etcd=my-etcd --port=4000 -- --debug",
    { size: 5, extra: 1, dns: true, etcd: "my-etcd", port: 4000, flags: ["--debug"] },
  ],
  ["--json", { extra: 0, access: undefined }],
  ["--json --extra=2", { extra: 2 }],
  ["--signed", { signed: true, extra: 0, access: expect.anything() }],
  [RESTORE, { isRestored: true, size: 1, extra: 0 }],
  [
    `${RESTORE} --size=3 -- --debug`,
    { size: 3, flags: expect.arrayContaining(["--client-cert-auth", "--peer-client-cert-auth", "--debug"]) },
  ],
])("`quorate up %s` opens the cluster that its flags describe", async ([flags, options]) => {
  expect(await getClusterOptions(flags)).toMatchObject(options);
});

test.for([
  ["--exec=", "--exec must not be empty"],
  ["--exec --", "--exec must not be empty"],
  ["--exec=\t", "--exec needs a command"],
  ["--exec=true --json", "--exec and --json cannot be used together"],
  ["--data-dir=", "--data-dir must not be empty"],
  ["--signed --dns", "--signed and --dns cannot be used together"],
  ["--signed --extra=1", "--signed and --extra cannot be used together"],
  [`${RESTORE} --signed`, "--restore and --signed cannot be used together"],
  [`${RESTORE} --dns`, "--restore and --dns cannot be used together"],
  [`${RESTORE} --extra=1`, "--restore and --extra cannot be used together"],
  [`${RESTORE} --data-dir=kept`, "set TMPDIR"],
  ["--restore=yesterday --backup-from=backups", 'invalid --restore "yesterday"'],
  ["--restore=latest", "--restore needs --backup-from"],
  ["--revision=7", "--restore needs --backup-from"],
  ["--signed --backup-from=backups", "--backup-from needs --restore"],
] as const)("`quorate up %s` is rejected", async ([flags, message]) => {
  expect(await runHere(["up", ...flags.split(" ")])).toMatchObject({
    code: 2,
    stderr: expect.stringContaining(message),
  });
});
