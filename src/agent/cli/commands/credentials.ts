/** `quorate credentials`: gives an application its own certificate, so that it never needs the join URL. */

import { type LocatedCluster, listClientUrls, locateCluster } from "#agent/api/locate-cluster.ts";
import { type IssuedCredentials, issueCredentials, writeCredentials } from "#agent/tls/write-credentials.ts";
import { defineCommand, printNote, syncOutput } from "#cli/support/command.ts";
import { formatEnvironment } from "#cli/support/environment-format.ts";
import { isSecure } from "#etcd-api/peers/member.ts";
import { isExpectedError, RefusedError, UsageError } from "#lib/errors.ts";
import { boolean, choice, duration, text, withoutVariable } from "#lib/flags/flags.ts";
import { formatTime } from "#lib/time/format-time.ts";
import { AGENT_FLAGS, openAgents } from "../support/open-agents.ts";

const HELP = `quorate credentials: create a client certificate for an application

Usage: quorate credentials [--name NAME] --dir DIR [FLAGS]
       quorate credentials --name NAME --format secret [FLAGS]

Writes ca.pem, cert.pem and key.pem to DIR, and prints the ETCDCTL_ variables that a client needs to
connect. To renew the certificate, run the same command again. It never replaces files that it did
not write itself.

The command also prints the certificate's serial number, which a renewal keeps. If the TLS key leaks,
run the command with --rekey, and add the old serial number to QUORATE_REVOKED on every machine (see
\`quorate docs bootstrap/clients revoke-a-certificate\`).

With --format secret, it writes no file, and prints a Kubernetes TLS Secret with ca.crt, tls.crt and
tls.key instead. Each run then gives a new TLS key and a new serial number. The Secret's annotations
quorate/serial and quorate/expires have the serial number and the expiry.

The certificate allows everything in etcd until you enable users. From then on, it logs in as the
user NAME. If the application logs in with a password through etcd's JSON gateway, leave out --name,
because the gateway rejects certificates that have a name.

Exit codes: 0 the certificate is issued, 1 failure, 2 bad usage.
`;

const VALIDITY_MS_MAX = 3650 * 86_400_000;
/** RFC 5280 limits a common name to 64 characters. */
const NAME = /^[\w.@:/+-]{0,64}$/;
/** Kubernetes requires a DNS subdomain (RFC 1123) of at most 253 characters. */
const SECRET_NAME = /^(?!.{254})[a-z0-9](?:[a-z0-9-]*[a-z0-9])?(?:\.[a-z0-9](?:[a-z0-9-]*[a-z0-9])?)*$/;
const OPEN_TOKEN =
  "this is the URL of an open token, which has no CA; create certificates with `quorate pki`";

export const credentials = defineCommand({
  flags: {
    Certificate: {
      dir: withoutVariable(
        text("directory for the three files; required except with --format secret", "", "DIR"),
      ),
      name: withoutVariable(
        text(
          "etcd user that the certificate logs in as; repeat it when you renew the certificate",
          "",
          "NAME",
        ),
      ),
      validity: withoutVariable(
        duration("how long the certificate is valid", "365d", 60_000, VALIDITY_MS_MAX),
      ),
      rekey: withoutVariable(boolean("give the certificate a new TLS key and a new serial number")),
    },
    Output: {
      format: withoutVariable(
        choice(
          "output format: export for a shell, env for an environment file, json, or secret for Kubernetes",
          ["export", "env", "json", "secret"],
          "export",
        ),
      ),
      "secret-name": withoutVariable(
        text("name of the Kubernetes Secret; defaults to --name followed by -etcd", "", "NAME"),
      ),
      wait: withoutVariable(duration("how long to wait for a new cluster's endpoints", "10s", 0, 600_000)),
    },
    ...AGENT_FLAGS,
  },
  help: HELP,
  examples: [
    '# Let etcdctl connect from this shell\neval "$(quorate credentials --name app --dir app-tls)"',
    "# Write an environment file for a service\nquorate credentials --name app --dir /etc/app/etcd --validity 90d --format env > /etc/app/etcd.env",
    "# Put a certificate in the Kubernetes Secret app-etcd\nkubectl exec etcd-0 -- quorate credentials --name app --format secret | kubectl apply --server-side -f -",
  ],
  async run(values, _args, { given }) {
    const { dir, format, validity: validityMs, rekey } = values;
    const secretName = values.secretName || `${values.name}-etcd`;
    if (format === "secret") checkSecretFlags(dir, secretName);
    else if (values.secretName !== "") throw new UsageError("--secret-name needs --format secret");
    else if (dir === "")
      throw new UsageError("--dir is missing: set it to a directory for the application's files");
    if (!NAME.test(values.name))
      throw new UsageError("--name must have at most 64 letters, digits or characters from _.@:/+-");
    const { signal } = new AbortController();
    const agents = await openAgents(values, signal, OPEN_TOKEN);
    const token = agents.usesService ? agents.token : undefined;
    const cluster = await locateCluster({
      token,
      agents,
      signal,
      waitMs: values.wait,
      note: printNote,
      isCurrent: ({ protections }) => Promise.resolve(protections.length > 0),
    }).catch(warnOfUnknownMembers);
    if (cluster !== undefined) checkProtection(cluster);

    if (format === "secret") {
      const issued = await issueCredentials(agents.token.key, values.name, validityMs);
      printNote(
        `the certificate's serial number is ${issued.serial}; renew it before ${formatTime(issued.notAfter.getTime())}`,
      );
      process.stdout.write(formatSecret(secretName, issued));
      syncOutput();
      return 0;
    }
    const name = given.has("name") ? values.name : undefined;
    const written = await writeCredentials(agents.token.key, { dir, name, validityMs, rekey });
    const variables = {
      ...(cluster && { ETCDCTL_ENDPOINTS: listClientUrls(cluster).join(",") }),
      ETCDCTL_CACERT: written.caFile,
      ETCDCTL_CERT: written.certFile,
      ETCDCTL_KEY: written.keyFile,
    };
    const holder = written.name === "" ? "without a name" : `for ${written.name}`;
    printNote(
      `wrote a certificate ${holder} to ${dir}; renew it before ${formatTime(written.notAfter.getTime())}`,
    );
    printNote(`its serial number is ${written.serial}; save that, in case you need to revoke it`);
    if (written.replacedSerial !== undefined)
      printNote(
        `the old certificate stays valid; to revoke it, add ${written.replacedSerial} to QUORATE_REVOKED on every machine, and run \`quorate restart\``,
      );
    process.stdout.write(formatEnvironment(variables, format));
    syncOutput();
    return 0;
  },
});

function checkSecretFlags(dir: string, secretName: string): void {
  if (dir !== "") throw new UsageError("--format secret writes no files, so leave out --dir");
  if (!SECRET_NAME.test(secretName))
    throw new UsageError(`${JSON.stringify(secretName)} cannot name a Kubernetes Secret`, {
      advice: "set --secret-name to a name of lower-case letters, digits and hyphens, such as app-etcd",
    });
}

/** Returns a manifest without a namespace. Its keys are those of cert-manager, which many charts expect. */
function formatSecret(name: string, { ca, cert, key, serial, notAfter }: IssuedCredentials): string {
  return `apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  name: "${name}"
  annotations:
    quorate/serial: "${serial}"
    quorate/expires: "${formatTime(notAfter.getTime())}"
data:
  ca.crt: ${btoa(ca)}
  tls.crt: ${btoa(cert)}
  tls.key: ${btoa(key)}
`;
}

/**
 * Turns a failure to find the cluster into a warning. The certificate only needs the secret, so an outage must not
 * prevent a renewal.
 */
function warnOfUnknownMembers(error: unknown): undefined {
  if (!isExpectedError(error)) throw error;
  printNote(`warning: ETCDCTL_ENDPOINTS is left out, because the members are unknown: ${error.message}`);
  return undefined;
}

/** Warns if some members may not accept the certificate. @throws RefusedError not_supported if none would. */
function checkProtection(cluster: LocatedCluster): void {
  const urls = listClientUrls(cluster);
  if (urls.length > 0 && !urls.some(isSecure))
    throw new RefusedError(
      "not_supported",
      "the cluster serves its clients in plain text, so they need no certificate",
      {
        advice: `connect to ${urls.join(",")}, or see \`quorate docs bootstrap/tls\` to encrypt the cluster`,
      },
    );
  if (cluster.protections.length === 0)
    printNote(
      "warning: no agent has reported yet which CA the members use; if they have their own, they will reject this certificate",
    );
  // A member with a second, plain port is rated as plain, which says nothing about the CA of its TLS port.
  const levels = cluster.protections.map((protection) => (protection.remote ?? protection).client);
  const others = levels.filter((level) => level !== "derived" && level !== "plain");
  if (others.length === 0) return;
  if (others.length === cluster.protections.length)
    throw new RefusedError(
      "not_supported",
      "the cluster has its own certificates for clients, which do not come from the join URL",
      {
        advice: "get the application's certificate from your own CA, for example with `quorate pki client`",
      },
    );
  printNote(
    "warning: some members do not use certificates from the join URL, so the application cannot connect to them",
  );
}
