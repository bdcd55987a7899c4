/** Rewords the service's log for a terminal, and turns its ready line into a banner. */

import { describeRoles } from "#discovery-api/messages/describe-roles.ts";
import type { LogFields } from "#lib/log/log-entry.ts";
import { MSG } from "#lib/log/log-messages.ts";
import { formatFieldValue, type Phrase, quoteIfNeeded, type Wording } from "#lib/log/pretty-line.ts";
import { alignColumns } from "#lib/terminal/align-columns.ts";
import type { SignInLink } from "./access/sign-in-link.ts";
import type { ServeOptions } from "./config/serve-flags.ts";
import { buildFirstCommand } from "./first-command.ts";
import type { RefusalEvent, TokenEvent } from "./service/event-log.ts";

/**
 * Returns the wording of the service's log for a terminal.
 * @param link The sign-in link. It is passed here instead of being logged, so that its code never appears in a log
 * field.
 */
export function createServiceWording(options: ServeOptions, link?: SignInLink): Wording {
  let listening = "";
  return (msg, { token, ...others }) => {
    // The log's `token` field holds only a hash. Rename it, because a newcomer would mistake it for the token.
    const fields: LogFields = { "token-hash": token, ...others };
    const { name, id: _id, protocol: _protocol, role, registered, size, ...rest } = fields;
    const count = `${formatFieldValue(registered)} of ${formatFieldValue(size)}`;
    switch (msg) {
      // The banner has both.
      case MSG.servingDns:
      case MSG.adminKeyGenerated:
        return "hidden";
      case "report refused" satisfies RefusalEvent:
        // Members that start together report at the same moment, and the slower ones simply repeat their reports.
        return fields["code"] === "report_stale" ? "hidden" : { text: msg, fields };
      case MSG.serviceReady:
        listening = formatFieldValue(fields["listen-http"]).split(",")[0] ?? "";
        return buildBanner(options, fields, listening, link);
      case MSG.signedIn:
        if (link === undefined) return { text: msg, fields };
        return {
          text: `A browser has signed in to the console. Each link works once, so here is the next:\n\n  ${listening}${link.path}\n`,
          isBanner: true,
        };
      case MSG.delegateDns: {
        const records = formatFieldValue(fields["records"]).replaceAll(",", "\n  ");
        const note = fields["note"] === undefined ? "" : `\n${formatFieldValue(fields["note"])}\n`;
        return {
          text: `Delegate DNS with these records in the parent zone:\n\n  ${records}\n${note}`,
          isBanner: true,
        };
      }
      case "member registered" satisfies TokenEvent: {
        const total =
          role === "proxy" ? describeRoles(Number(size), Number(registered) - Number(size)) : count;
        return {
          text: `${formatFieldValue(role)} ${quoteIfNeeded(formatFieldValue(name))} registered (${total})`,
          fields: rest,
        };
      }
      case "token complete" satisfies TokenEvent:
        return {
          text: `token complete (${count}); the cluster can form, and extra members can become proxies`,
          fields: rest,
        };
      default:
        return { text: msg, fields };
    }
  };
}

function buildBanner(options: ServeOptions, fields: LogFields, listening: string, link?: SignInLink): Phrase {
  const list = (name: string): string => formatFieldValue(fields[name]).replaceAll(",", ", ");
  const { url, command, isWildcard } = buildFirstCommand(options, listening);
  const { publicUrl, listenDns, etcd, data, access } = options;
  const keyFile = fields["admin-key-file"] === undefined ? "" : formatFieldValue(fields["admin-key-file"]);
  const rows = [
    [
      "HTTP",
      publicUrl === undefined ? list("listen-http") : `${publicUrl} (listening on ${list("listen-http")})`,
    ],
    ["DNS", listenDns.length === 0 ? "off" : `${list("listen-dns")}, zone ${list("dns-zones")}`],
    ["Data", etcd === undefined ? data : formatFieldValue(fields["registry"])],
    ["Console", link === undefined ? describeConsole(options, url, keyFile) : listening + link.path],
    ...(link === undefined || keyFile === "" ? [] : [["Key", `${keyFile}, for \`quorate token\``]]),
    ["Docs", `${url}/docs/`],
  ];
  const lines = [
    `quorate ${formatFieldValue(fields["version"])} is ready to serve discovery requests. Press Ctrl-C to stop.`,
    "",
    ...alignColumns(rows).map((row) => `  ${row}`),
    "",
    `Create a discovery token${access.newKeyFile === undefined ? "" : `, with a KEY from ${access.newKeyFile}`}:`,
    "",
    `  ${command}`,
    "",
    ...(isWildcard
      ? ["For members on other machines, replace 127.0.0.1 with this machine's address.", ""]
      : []),
  ];
  return { text: lines.join("\n"), isBanner: true };
}

/** Says how to reach the console without a sign-in link. */
function describeConsole({ access }: ServeOptions, url: string, keyFile: string): string {
  if (keyFile === "") return `off; ${url}/admin shows how to turn it on with --admin-key`;
  return `${url}/admin, with ${access.generatesAdminKey ? "the" : "a"} key in ${keyFile}`;
}
