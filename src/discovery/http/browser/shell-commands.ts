/**
 * The text of the commands on a token's page, for sh, bash and zsh. Every word that a client chose is quoted here.
 * A command with several steps runs in a subshell, so that it leaves nothing behind in the user's shell. Pure.
 */
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { formatPlannedClientUrl, formatPlannedPeerUrl, type PlannedMember } from "./planned-members.ts";

/** Finds `bin/quorate` in a clone, unless quorate is installed. */
const CLONE_PATH = "PATH=$PATH:bin";

/** curl saves the response's headers here, because the owner key is among them. */
export const HEADERS_FILE = "token-headers.txt";

/** Joins the lines of one command with backslashes. */
function joinContinuationLines(flags: readonly string[], indent = "  "): string {
  return flags.join(` \\\n${indent}`);
}

/** Returns the words that run quorate. A user who reaches the service on loopback may have only a clone. */
export function formatQuorateCommand(isLocal: boolean): string {
  return isLocal ? `${CLONE_PATH} quorate` : "quorate";
}

/**
 * Returns a script that runs members until Ctrl-C, with their logs on the terminal and their data in a temporary
 * directory. The member's command comes first and the clean-up last, because people read the script before they paste
 * it.
 */
export function formatLocalStartScript(
  program: string,
  flags: readonly string[],
  members: readonly PlannedMember[],
): string {
  const start = [
    `${program} --data-dir "$DATA/$1" --name "$2"`,
    ...flags,
    '--listen-peer-urls "$3" --initial-advertise-peer-urls "$3"',
    '--listen-client-urls "$4" --advertise-client-urls "$4" &',
  ];
  // The data directory is named by a number, because a member's name could contain a path.
  const lines = members.map((member, at) =>
    [
      `  start ${at + 1}`,
      ...[member.name ?? "", formatPlannedPeerUrl(member), formatPlannedClientUrl(member)].map(quoteForShell),
    ].join(" "),
  );
  return `(
  start() {
    ${joinContinuationLines(start, "      ")}
  }
  DATA=$(mktemp -d)
${lines.join("\n")}
  trap 'trap "" TERM; kill 0; wait; rm -rf "$DATA"' INT
  wait; rm -rf "$DATA"
)`;
}

/**
 * Returns the command that runs one member on its own machine. A member without a name uses the machine's host name and
 * first address.
 */
export function formatStartCommand(
  program: string,
  flags: readonly string[],
  member: PlannedMember,
  advertisedHost: string,
): string {
  const { name, scheme, host, clientPort } = member;
  // etcd does not listen on a host name.
  const isAddress = name === undefined || host.startsWith("[") || /^[\d.]+$/.test(host);
  const listen = { ...member, host: isAddress ? host : "0.0.0.0" };
  const advertised = { ...member, host: advertisedHost };
  const loopback = isAddress && host !== "127.0.0.1" ? `,http://127.0.0.1:${clientPort}` : "";
  const quoteWord = (text: string): string => (name === undefined ? text : quoteForShell(text));
  const command = joinContinuationLines([
    `${program} --name ${quoteWord(name ?? "$(hostname)")}`,
    ...flags,
    `--initial-advertise-peer-urls ${quoteWord(formatPlannedPeerUrl(advertised))}`,
    `--listen-peer-urls ${quoteWord(formatPlannedPeerUrl(listen))}`,
    `--advertise-client-urls ${quoteWord(formatPlannedClientUrl(advertised))}`,
    `--listen-client-urls ${quoteWord(formatPlannedClientUrl(listen) + loopback)}`,
    ...(scheme === "https"
      ? [
          "--peer-cert-file peer.pem --peer-key-file peer.key",
          "--peer-client-cert-auth --peer-trusted-ca-file ca.pem",
        ]
      : []),
  ]);
  return name === undefined ? `IP=$(hostname -I | cut -d' ' -f1)\n${command}` : command;
}

/** Returns the command that creates a token with declared members. */
export function formatDeclareCommand(
  service: {
    readonly base: string;
    readonly needsKey?: boolean | undefined;
    readonly isProtected?: boolean | undefined;
  },
  members: readonly PlannedMember[],
): string {
  const key = service.needsKey ? '-H "Authorization: Bearer $KEY" ' : "";
  const headers = service.isProtected ? `-D ${HEADERS_FILE} ` : "";
  const command = joinContinuationLines([
    `curl ${key}${headers}${quoteForShell(`${service.base}/new`)} -d size=${members.length}`,
    ...members.map(
      (member) => `-d ${quoteForShell(`member=${member.name}=${formatPlannedPeerUrl(member)}`)}`,
    ),
  ]);
  return service.isProtected ? `(umask 077; ${command})` : command;
}

/**
 * Returns commands that check a cluster and store a key. They set the endpoints through the environment, because
 * etcdctl rejects `--endpoints` in a shell that has already exported the variable.
 */
export function formatCheckCommands(program: string, endpoints: readonly string[]): string {
  return `(
  export ETCDCTL_ENDPOINTS=${quoteForShell(endpoints.join(","))}
  ${program} endpoint health
  ${program} put greeting hello
)`;
}
