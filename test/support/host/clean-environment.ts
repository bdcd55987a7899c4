/**
 * Keeps a developer's own settings away from the tests. `vitest.config.ts` does this before any worker starts, because
 * Node reads some variables only once. The time zone and the locale stay, because quorate must work with any of them.
 */

const PROXY = /^(?:https?|all|no|grpc|npm_config(?:_https?|_no)?)_?proxy$/i;

const SETTINGS = [
  // These could point a test's programs at a real cluster or bucket.
  /^(?:ETCD|ETCDCTL|QUORATE|AWS|RCLONE)_/,
  // A proxy cannot reach the servers that the tests start.
  PROXY,
  /^NODE_(?:USE_ENV_PROXY|TLS_REJECT_UNAUTHORIZED)$/,
  // These change what programs print. `setup.ts` deletes NO_COLOR later, so that vitest still obeys it.
  /^(?:FORCE_COLOR|COLORTERM|TERM|COLUMNS|LINES|NODE_DISABLE_COLORS|NODE_NO_WARNINGS)$/,
  // A CI runner that is a systemd service passes these on.
  /^(?:NOTIFY_SOCKET|WATCHDOG_USEC|WATCHDOG_PID|INVOCATION_ID|JOURNAL_STREAM|CREDENTIALS_DIRECTORY)$/,
  // Git sets these for a hook, and a test's git commands would then change the developer's repository.
  /^GIT_(?:DIR|WORK_TREE|INDEX_FILE)$/,
];

/** These name programs for the tests, so they get the prefix `TEST_` instead of being lost. */
const PROGRAMS = ["ETCD_35_PATCHED", "ETCD_36", "ETCD_37"];

/** Tests split command lines at spaces, and create Unix sockets, whose whole path is limited to 103 bytes on macOS. */
const USABLE_TMPDIR = /^\/[\w./-]{1,59}$/;

export function cleanEnvironment(environment: NodeJS.ProcessEnv): void {
  for (const [name, value] of Object.entries(environment)) {
    if (PROGRAMS.includes(name)) environment[`TEST_${name}`] = value;
    if (SETTINGS.some((pattern) => pattern.test(name))) delete environment[name];
  }
  environment["NODE_ENV"] = "test";
  if (!USABLE_TMPDIR.test(environment["TMPDIR"] ?? "")) environment["TMPDIR"] = "/tmp";
}

export function getProxyVariables(environment: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(environment).filter(([name]) => PROXY.test(name)));
}
