/** Keeps the settings of a real cluster away from a local one, so that a drill cannot write to production. Pure. */
import type { Environment } from "#lib/flags/parse.ts";

/** These name another cluster, its machines or its backups, or configure its agents. */
const OTHER_CLUSTER = [
  "ETCD_DISCOVERY",
  "ETCDCTL_DISCOVERY",
  // etcdctl prefers SRV records to its endpoints.
  "ETCDCTL_DISCOVERY_SRV",
  "QUORATE_ADDRESS",
  "QUORATE_AGENT_PORT",
  "QUORATE_ALLOW_LESS_PROTECTION",
  "QUORATE_BACKUP_INTERVAL",
  "QUORATE_BACKUP_KEEP",
  "QUORATE_BACKUP_PIECE_INTERVAL",
  "QUORATE_BACKUP_TO",
  "QUORATE_DATA_DIR",
  "QUORATE_DISCOVERY",
  "QUORATE_DISCOVERY_CACERT",
  "QUORATE_DISCOVERY_CERT",
  "QUORATE_DISCOVERY_FALLBACK",
  "QUORATE_DISCOVERY_KEY",
  "QUORATE_ENDPOINTS",
  "QUORATE_EXIT_TO_RESTART",
  "QUORATE_FROM_CLUSTER",
  "QUORATE_JOIN_ONLY",
  "QUORATE_LISTEN_STATUS",
  "QUORATE_MACHINE",
  "QUORATE_MAINTENANCE_WINDOW",
  "QUORATE_MANAGE_SPACE",
  "QUORATE_NAME_SERVER",
  "QUORATE_PEER_CACERT",
  "QUORATE_PEER_CERT",
  "QUORATE_PEER_KEY",
  "QUORATE_PREVIOUS_JOIN_URL",
  "QUORATE_PROXY_LEND_CERT",
  "QUORATE_REJOIN",
  "QUORATE_REPLACE_AFTER",
  "QUORATE_REVOKED",
  "QUORATE_SECRET_FILE",
  "QUORATE_TLS_SAN",
  "QUORATE_WATCHDOG",
];

/** The changes to the environment of a user's command. An undefined value removes the variable. */
export const HIDDEN_VARIABLES: Environment = {
  ...Object.fromEntries(OTHER_CLUSTER.map((name) => [name, undefined])),
  // Set it to empty. If it were unset, commands would read the join URL from the package's member.env.
  QUORATE_JOIN_URL: "",
};

/**
 * Returns the changes to the environment of a restore drill's command. A drill is started with production's settings,
 * so all but the harmless ones are removed.
 */
export function hideSettings(environment: Environment): Environment {
  const setting = /^(?:AWS_|RCLONE_|ETCD_|ETCDCTL_(?!API$|\w+_TIMEOUT$)|QUORATE_)/;
  const names = Object.keys(environment).filter((name) => setting.test(name));
  return Object.fromEntries(names.map((name) => [name, undefined]));
}

/** The options with which Yarn loads Plug'n'Play. It quotes a path that has spaces. */
const PLUG_AND_PLAY = /--(?:require|experimental-loader|import) (?:"[^"]*\.pnp\.[\w.]+"|\S*\.pnp\.[\w.]+)/g;

/** Returns the part of NODE_OPTIONS without which a program that Yarn has installed cannot find its dependencies. */
export function keepPlugAndPlay(environment: Environment): Environment {
  const options = environment["NODE_OPTIONS"]?.match(PLUG_AND_PLAY);
  return options ? { NODE_OPTIONS: options.join(" ") } : {};
}

/**
 * Returns the environment for the cluster's own processes. They inherit no settings at all, and no variables that are
 * meant for this process alone.
 */
export function dropSettings(environment: Environment): Environment {
  const foreign = /^(?:AWS_|RCLONE_|ETCD_|ETCDCTL_|QUORATE_|NODE_OPTIONS$|NOTIFY_SOCKET$)/;
  return Object.fromEntries(Object.entries(environment).filter(([name]) => !foreign.test(name)));
}
