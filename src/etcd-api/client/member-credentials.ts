/** The credentials for the member API, and the rules for where they may be sent. */

import { isSecure } from "#etcd-api/peers/member.ts";
import { UsageError } from "#lib/errors.ts";
import { boolean, type Flag, type FlagValues, text } from "#lib/flags/flags.ts";
import { openTlsFiles } from "#net/pki/client-tls.ts";
import type { ClientTls } from "#net/pki/tls.ts";
import type { ConnectionOptions } from "./member-connection.ts";
import { getMemberTlsFiles, MEMBER_TLS_FLAGS } from "./member-tls-flags.ts";

/** The flags for the member API. They read etcdctl's variables, so that one environment serves both programs. */
export const ACCESS_FLAGS = {
  cacert: etcdctl(MEMBER_TLS_FLAGS.cacert),
  cert: etcdctl(MEMBER_TLS_FLAGS.cert),
  key: etcdctl(MEMBER_TLS_FLAGS.key),
  user: etcdctl(text("user with the root role, if authentication is enabled", "", "NAME[:PASSWORD]")),
  password: etcdctl(text("password for --user", "", "PASSWORD")),
  "insecure-transport": etcdctl(
    boolean("send the password even if the members' identity cannot be verified with a CA"),
  ),
  "insecure-skip-tls-verify": etcdctl(boolean("do not verify the certificates of client URLs")),
};

function etcdctl<T>(flag: Flag<T>): Flag<T> {
  return { ...flag, variablePrefix: "ETCDCTL_" };
}

export type MemberCredentials = FlagValues<typeof ACCESS_FLAGS>;

/** The access of a command that does not run on a member's machine, and so has no peer certificate. */
export interface OperatorAccess extends Pick<ConnectionOptions, "user"> {
  readonly tls: ClientTls;
  /** Whether the credentials may be sent to this URL. */
  readonly allowsClient: (url: string) => boolean;
}

/** Opens the TLS files and parses the user. @throws UsageError, or EnvironmentError for an unusable file. */
export function openClientAccess(credentials: MemberCredentials): Pick<OperatorAccess, "user" | "tls"> {
  const files = getMemberTlsFiles(credentials);
  return { user: parseUser(credentials), tls: openTlsFiles(files, credentials.insecureSkipTlsVerify) };
}

/**
 * Like `openClientAccess`, but also makes sure that a password only goes to verified members, unless
 * `--insecure-transport` is set.
 * @param verifiesPeers Whether the client URLs come from members that a peer CA has verified.
 * @throws the errors of `openClientAccess`.
 */
export function openOperatorAccess(credentials: MemberCredentials, verifiesPeers = false): OperatorAccess {
  const { cacert, insecureSkipTlsVerify, insecureTransport } = credentials;
  const { user, tls } = openClientAccess(credentials);
  const verifiesClients = cacert !== "" && !insecureSkipTlsVerify;
  const needsClientTls = user !== undefined && !verifiesPeers && !insecureTransport;
  if (needsClientTls && !verifiesClients) {
    throw new UsageError(
      `the password of ${JSON.stringify(user.name)} would go to any machine that has a member's address`,
      {
        advice:
          "verify the members with --cacert (ETCDCTL_CACERT), or accept that with --insecure-transport (ETCDCTL_INSECURE_TRANSPORT=true)",
      },
    );
  }
  return { user, tls, allowsClient: (url) => !needsClientTls || isSecure(url) };
}

function parseUser({ user, password }: MemberCredentials): ConnectionOptions["user"] {
  if (user === "") return undefined;
  if (password !== "") return { name: user, password };
  const [name = "", ...rest] = user.split(":");
  if (rest.length > 0) return { name, password: rest.join(":") };
  throw new UsageError(`user ${JSON.stringify(user)} has no password`, { advice: "set ETCDCTL_PASSWORD" });
}
