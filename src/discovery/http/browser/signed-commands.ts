/** The commands on a signed token's page. None of them has a setting that could lower the cluster's protection. */

import { html } from "hono/html";
import type { TokenCluster } from "#discovery/rules/cluster.ts";
import { listCurrentMembers } from "#discovery/rules/current-members.ts";
import { listProtection } from "#discovery/rules/signed/list-protection.ts";
import { SIDES, type Side } from "#discovery-api/signed/protection.ts";
import { JOIN_URL_VARIABLE, MEMBER_ENV_FILE } from "#discovery-api/signed/secret-flags.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { copyable, type Markup } from "#net/web/components.ts";
import { type CommandContext, formatQuorateCommand, isLocalService } from "./start-commands.ts";

const URL_FLAGS: Readonly<Record<Side, readonly string[]>> = {
  peer: ["--listen-peer-urls", "--initial-advertise-peer-urls"],
  client: ["--listen-client-urls", "--advertise-client-urls"],
};
const TLS_FLAGS: Readonly<Record<Side, readonly string[]>> = {
  peer: ["--peer-cert-file", "--peer-key-file", "--peer-trusted-ca-file", "--peer-client-cert-auth"],
  client: ["--cert-file", "--key-file", "--trusted-ca-file", "--client-cert-auth"],
};

/**
 * Returns the shell assignment of the join URL, with a placeholder for the secret.
 * @param base The service's URL.
 */
export function quoteJoinVariable(base: string): string {
  const scheme = base.startsWith("https:") ? "quorate" : "quorate+http";
  return `${JOIN_URL_VARIABLE}=${quoteForShell(base.replace(/^https?:\/\//, `${scheme}://SECRET@`))}`;
}

/**
 * Renders the `quorate join` command, with the extra flags that this cluster needs.
 * @param root The relative path to the service's root.
 */
export function renderJoinCommand(cluster: TokenCluster, context: CommandContext, root: string): Markup {
  const command = `${quoteJoinVariable(context.base)} ${formatQuorateCommand(context)} join`;
  const additions = SIDES.flatMap((side) => renderAddition(cluster, side) ?? []);
  const settings =
    additions.length === 0
      ? html`<p class="hint">It runs the installed etcd with mutual TLS on every port. Without etcd, add <code>-- quorate node</code>.</p>`
      : html`<p>This cluster has its own settings. Add <code>-- etcd</code> and these flags:</p><ul>${additions}</ul>`;
  const place = isLocalService(context)
    ? html`Other machines cannot reach this service&rsquo;s address. To try a cluster on this one, run <code>quorate up --signed</code>.`
    : html`With the Debian package, put the variable in <code>${MEMBER_ENV_FILE}</code> and enable <code>quorate-member</code> instead.`;
  return html`<p class="hint">Run this on each new machine. Replace <code>SECRET</code> with the secret in the join URL that <code>quorate new</code> or <code>quorate adopt</code> printed.</p>
<div class="primary">${copyable(command, "Copy the join command")}</div>
${settings}
<p class="hint">${place} See <a href="${root}docs/cluster/production">the guide</a>.</p>`;
}

/** Says what a new machine needs besides the defaults, if anything. */
function renderAddition(cluster: TokenCluster, side: Side): Markup | undefined {
  const levels = listProtection(cluster, side);
  // If the members differ, recommend the settings of the best protected member.
  if (levels.has("derived") || listCurrentMembers(cluster).length === 0) return undefined;
  if (levels.has("own-ca"))
    return html`<li>The ${side} ports use your own CA. Issue a certificate from it, and set ${renderFlags(TLS_FLAGS[side])}.</li>`;
  if (levels.has("tls"))
    return html`<li>The ${side} ports use TLS, but <b>require no certificate</b>. Use the other members&rsquo; ${side} TLS flags.</li>`;
  if (levels.has("plain"))
    return html`<li>The ${side} traffic is <b>unencrypted</b>. Set ${renderFlags(URL_FLAGS[side])} as on the other members, with this machine&rsquo;s address.${side === "peer" ? " That turns the defaults off, so set the name and the client URLs too." : ""}</li>`;
  return html`<li>No agent has reported how the ${side} ports are protected. Use the other members&rsquo; ${side} TLS flags, if they have any.</li>`;
}

function renderFlags(flags: readonly string[]): Markup {
  return html`${flags.map((flag, at) => html`${at === 0 ? "" : ", "}<code>${flag}</code>`)}`;
}

/** Renders the commands that check and use the cluster. */
export function renderClientCommands(cluster: TokenCluster, context: CommandContext): Markup {
  const clients = listProtection(cluster, "client");
  const quorate = formatQuorateCommand(context);
  const lines = [
    `export ${quoteJoinVariable(context.base)}`,
    `${quorate} status`,
    `${quorate} ctl put greeting hello`,
  ];
  const hints = [
    listProtection(cluster, "peer").has("own-ca") &&
      html`Give <code>status</code> a peer certificate with ${renderFlags(["--peer-cacert", "--peer-cert", "--peer-key"])}. `,
    clients.has("own-ca") &&
      html`Give <code>ctl</code> a client certificate with ${renderFlags(["--cacert", "--cert", "--key"])}. `,
    clients.has("tls") && html`Give <code>ctl</code> the members&rsquo; CA with <code>--cacert</code>. `,
    clients.has("derived") &&
      html`An application gets its certificate from <code>quorate credentials</code>, and never needs the join URL. `,
  ].filter(Boolean);
  return html`<p class="hint">Check the machines, and store a key.</p>${copyable(lines.join("\n"), "Copy the client commands")}
${hints.length === 0 ? "" : html`<p class="hint">${hints}</p>`}`;
}
