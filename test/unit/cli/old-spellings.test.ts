/** The settings of version 0.4 that must keep working, and the errors for its other spellings. */
import { afterEach, expect, test, vi } from "vitest";
import { EtcdCommand } from "#agent/member/settings/etcd-command.ts";
import { JOIN_FLAGS } from "#agent/member/settings/join-flags.ts";
import { readJoinCommand } from "#agent/member/settings/read-join-command.ts";
import { formatJoinUrl } from "#client/signed/join-url.ts";
import { ACCEPTED_FLAGS } from "#discovery/config/serve-flags.ts";
import { type FlagGroups, mergeFlagGroups, toVariableName } from "#lib/flags/flags.ts";
import { type Environment, findFlag, parseFlags } from "#lib/flags/parse.ts";
import { TokenKey } from "#wire/signed/token-key.ts";
import { runHere } from "./support/run-here.ts";

const KEY = new TokenKey();
const JOIN_URL = formatJoinUrl("http://127.0.0.1:1", KEY);
const WORDS: Readonly<Record<string, string>> = {
  JOIN_URL,
  OPEN_URL: `http://127.0.0.1:1/${"a".repeat(32)}`,
};

/** Never remove a name from these two lists. Each flag of `serve` also had a variable. */
const SERVE_FLAGS_04 = `
  public contact acme-directory acme-eab-kid acme-eab-hmac-key-file listen-http public-url trust-proxy
  rate-limit client-limit wait-timeout cert-file key-file client-cert-auth trusted-ca-file
  client-crl-file new-key admin-key private-metrics require-owner-key data-dir data max-size
  storage-limit token-ttl report-ttl gc-interval allow-custom-tokens store store-endpoints store-srv
  store-prefix store-cacert store-cert store-key store-user store-password-file store-password
  listen-dns dns-zone dns-allow-domain dns-caa dns-client-port dns-rate-limit dns-threads
  dns-name-server dns-name-server-address dns-secondary dns-allow-transfer log-level log-format
  registration-limit store-write-limit`;
const JOIN_VARIABLES_04 = `
  QUORATE_DISCOVERY QUORATE_SECRET_FILE QUORATE_REPLACE_AFTER QUORATE_DISCOVERY_FALLBACK
  QUORATE_JOIN_ONLY QUORATE_REJOIN QUORATE_ALLOW_LESS_PROTECTION QUORATE_AGENT_PORT
  QUORATE_LISTEN_STATUS QUORATE_WATCHDOG QUORATE_NAME_SERVER QUORATE_DRY_RUN QUORATE_ADDRESS
  QUORATE_BACKUP_TO QUORATE_BACKUP_INTERVAL QUORATE_BACKUP_KEEP QUORATE_MANAGE_SPACE ETCDCTL_CACERT
  ETCDCTL_CERT ETCDCTL_KEY ETCDCTL_USER ETCDCTL_PASSWORD ETCDCTL_INSECURE_TRANSPORT
  ETCDCTL_INSECURE_SKIP_TLS_VERIFY QUORATE_DISCOVERY_CACERT QUORATE_DISCOVERY_CERT QUORATE_DISCOVERY_KEY
  QUORATE_LOG_FORMAT`;

const split = (text: string): string[] => text.trim().split(/\s+/);
const run = (line: string) => runHere(split(line).map((word) => WORDS[word] ?? word));

afterEach(() => void vi.unstubAllEnvs());

/** Whether a command reads the variable. It then either accepts the value, or complains about it. */
function readsVariable(flags: FlagGroups, variable: string): boolean {
  try {
    return parseFlags(flags, [], { [variable]: "1" }).given.size === 1;
  } catch (error) {
    return String(error).includes(`for ${variable}:`);
  }
}

test("serve still has every flag and variable of 0.4", () => {
  const isKept = (name: string): boolean =>
    findFlag(mergeFlagGroups(ACCEPTED_FLAGS), name) !== undefined &&
    readsVariable(ACCEPTED_FLAGS, toVariableName(name, "QUORATE_"));
  expect(split(SERVE_FLAGS_04).filter((name) => !isKept(name))).toEqual([]);
});

test("join still reads every variable of 0.4", () => {
  expect(split(JOIN_VARIABLES_04).filter((name) => !readsVariable(JOIN_FLAGS, name))).toEqual([]);
});

test.for(["QUORATE_JOIN_URL", "QUORATE_DISCOVERY", "ETCD_DISCOVERY"])(
  "a join URL in %s works for join and for an operator's command",
  async (name) => {
    const environment: Environment = { [name]: JOIN_URL };
    const flags = parseFlags(JOIN_FLAGS, [], environment);
    const etcd = new EtcdCommand({ argv: ["etcd"], environment }, flags.values);
    expect(readJoinCommand(flags, etcd, environment)).toMatchObject({
      hasJoinUrl: true,
      settings: { token: { joinUrl: JOIN_URL } },
    });
    vi.stubEnv(name, JOIN_URL);
    expect(await run("status --machine 127.0.0.1:1")).toMatchObject({
      stdout: expect.stringContaining(`Page: http://127.0.0.1:1/${KEY.token}`),
      stderr: "",
    });
  },
);

test.for([
  ["token resize JOIN_URL 5", "quorate resize SIZE"],
  ["backup --now --discovery JOIN_URL", "quorate backup now"],
  ["backup -list", "quorate backup list"],
  ["backup --list --from=backups", "quorate backup list|fetch [FILE] --backup-from"],
  ["backup snapshot.db --from backups", "quorate backup list|fetch [FILE] --backup-from"],
  ["backup now --discovery JOIN_URL", "quorate backup now --join-url"],
  ["registry backup --from backups", "quorate registry backup --backup-from"],
  ["up --data-dir x --kill leader", "quorate up kill NAME"],
  ["up --destroy=infra1", "quorate up destroy NAME"],
  ["up --restore latest --backup-to backups", "quorate up --restore TIME --backup-from"],
  ["status --discovery JOIN_URL", "quorate status --join-url"],
  ["token delete --discovery JOIN_URL", "quorate token delete --join-url"],
  ["up --data x", "quorate up --data-dir"],
  ["discover --token-url OPEN_URL", "quorate discover --discovery"],
  ["discover --peer-url http://a:2380", "quorate discover --peer-urls"],
  ["token create --ca-file ca.pem", "quorate new --discovery-cacert"],
  ["new --key-file a.key --cert-file a.pem", "quorate new --discovery-cert FILE --discovery-key"],
  ["token list --key-file admin.key", "quorate token list --access-key-file"],
  ["join --discovery JOIN_URL -- true", "quorate join --join-url"],
  ["join --join-url OPEN_URL -- true", "quorate join --discovery"],
  ["ctl get a --discovery JOIN_URL", "quorate ctl --join-url"],
  ["ctl get a --join-url OPEN_URL", "quorate ctl --discovery"],
] as const)("quorate %s fails, and shows %s", async ([line, command]) => {
  const { code, stdout, stderr } = await run(line);
  // `ctl` uses etcdctl's exit code for bad arguments.
  expect({ code, stdout }).toEqual({ code: line.startsWith("ctl") ? 128 : 2, stdout: "" });
  expect(stderr).toContain(`use \`${command}`);
  expect(stderr).not.toContain(KEY.reveal());
});

test.for([
  ["ctl get a", "ETCDCTL_DISCOVERY_URL", "ETCDCTL_DISCOVERY"],
  ["new", "QUORATE_CACERT", "QUORATE_DISCOVERY_CACERT"],
  ["token list", "QUORATE_KEY", "QUORATE_DISCOVERY_KEY"],
  ["discover", "QUORATE_TOKEN_URL", "QUORATE_DISCOVERY"],
] as const)("quorate %s fails with %s, and names %s", async ([line, old, current]) => {
  vi.stubEnv(old, "x");
  expect(await run(line)).toMatchObject({ code: 2, stderr: expect.stringContaining(`use ${current},`) });
});

test.for([
  ["resize JOIN_URL 5", "put the join URL in QUORATE_JOIN_URL"],
  ["up --data-dir x kill leader", "put it before the flags"],
  ["backup list --backup-from x --machine 127.0.0.1:1", "cannot be used together"],
] as const)("quorate %s says: %s", async ([line, advice]) => {
  const { code, stderr } = await run(line);
  expect({ code, stderr }).toEqual({ code: 2, stderr: expect.stringContaining(advice) });
  expect(stderr).not.toContain(KEY.reveal());
});

test("join rejects a join URL together with a discovery URL", async () => {
  expect((await run("join --join-url JOIN_URL --discovery OPEN_URL -- true")).stderr).toContain(
    "cannot be used together",
  );
});

test("--backup-from defaults to QUORATE_BACKUP_TO, unless that switches backups off", async () => {
  vi.stubEnv("QUORATE_JOIN_URL", JOIN_URL);
  vi.stubEnv("QUORATE_BACKUP_TO", import.meta.dirname);
  for (const line of ["backup list", "backup fetch /nonexistent/a.db"])
    expect((await run(line)).stderr).toContain(`${import.meta.dirname} has no backup of this cluster`);
  expect((await run("backup list --backup-from= --machine 127.0.0.1:1")).stderr).toContain("127.0.0.1:1");
  expect((await run("backup list --machine 127.0.0.1:1")).stderr).toContain("127.0.0.1:1");
  vi.stubEnv("QUORATE_BACKUP_TO", "none");
  expect((await run("backup fetch a.db")).stderr).toContain("--backup-from is missing");
});
