/** The parts of a token's page that offer commands: start the members, use the cluster, and query DNS. */

import { html } from "hono/html";
import { isComplete, type TokenCluster } from "#discovery/rules/cluster.ts";
import { listClientTargets } from "#discovery/rules/dns/client-targets.ts";
import { toPublishedCluster } from "#discovery/rules/dns/dns-records.ts";
import { isInOwnDomain } from "#discovery/rules/dns/dns-token.ts";
import { formatEndpoint, parseEndpoints } from "#discovery/rules/dns/endpoint.ts";
import {
  type ClientEntry,
  listClientEntries,
  toClientEntry,
} from "#discovery/rules/follow/client-entries.ts";
import { listMembers } from "#discovery/rules/follow/condition.ts";
import type { Followed } from "#discovery/rules/follow/known-members.ts";
import { FNV_OFFSET_BASIS, fnvHashText } from "#lib/bytes/fnv.ts";
import { isLocalHost } from "#lib/local-host.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { copyable, formatMessageHtml, type Markup, type Tab, tabs } from "#net/web/components.ts";
import {
  formatPlannedClientUrl,
  getClientScheme,
  getPeerScheme,
  listKnownMembers,
  planProxy,
} from "./planned-members.ts";
import { formatCheckCommands, formatProxyCommand } from "./shell-commands.ts";
import {
  type CommandContext,
  chooseNameServer,
  formatQuorateCommand,
  listPublishedHosts,
  type StartCommand,
  type StartMethod,
} from "./start-commands.ts";

export const DNS_IS_OFF = html`This service does not serve DNS. Its operator can turn that on with <code>--listen-dns</code>.`;

/**
 * Renders the commands that start members, or returns undefined if there are none.
 * @param root The relative path to the service's root.
 */
export function renderStartSection(
  cluster: TokenCluster,
  offered: readonly StartMethod[],
  root: string,
): Markup | undefined {
  const methods = offered.map(({ label, hint, guide, offers }) => {
    const id = toElementId(label);
    const link = guide && html` <a href="${root}docs/${guide[1]}">${guide[0]}</a>`;
    const advice = html`<p class="hint">${formatMessageHtml(hint)}${link}</p>`;
    const programs = offers.map((offer) =>
      buildProgramTab(`${id}-${toElementId(offer.program)}`, offer, advice),
    );
    return { id, label, content: tabs(`${id}-program`, "Program", programs) };
  });
  if (methods.length === 0) return undefined;
  // Use tabs even for a single method, whose label is then hidden, so that a live update keeps the selected program.
  return html`${renderTlsNotices(cluster, root)}${tabs("method", "Run on", methods)}`;
}

/** Says which traffic the commands leave unencrypted, and that they need certificates for the rest. */
function renderTlsNotices(cluster: TokenCluster, root: string): Markup {
  const plain = Object.entries({ peer: getPeerScheme(cluster), client: getClientScheme(cluster) })
    .filter(([, scheme]) => scheme === "http")
    .map(([side]) => side);
  const certificates = html`<p class="hint" id="certificates">These commands need <a href="${root}docs/bootstrap/tls#create-certificates">certificates</a> that are valid for each host name and address in them. Change the file names to match yours.</p>`;
  if (plain.length === 0) return certificates;
  const isAllPlain = plain.length === 2;
  return html`<p class="hint" id="unencrypted">With these commands, ${isAllPlain ? "all" : plain} traffic is <b>unencrypted</b>, and anyone who reaches a member can read and change its keys. <a href="${root}docs/cluster/production">A production cluster</a> has mutual TLS.</p>${isAllPlain ? "" : certificates}`;
}

function buildProgramTab(id: string, { program, note, commands }: StartCommand, advice: Markup): Tab {
  const members = commands.map(({ name, text }) => ({
    // The ID must stay the same while other members register, and a name can have any characters.
    id: `${id}-${fnvHashText(name ?? "", FNV_OFFSET_BASIS).toString(16)}`,
    label: name ?? "",
    content: copyable(text, `Copy the command for ${name ?? program}`),
  }));
  const command = members[0]?.label === "" ? members[0].content : tabs(`${id}-member`, "Member", members);
  return {
    id,
    label: program,
    content: html`${command}${advice}${note && html`<p class="hint">${formatMessageHtml(note)}</p>`}`,
  };
}

function toElementId(label: string): string {
  return label.toLowerCase().replaceAll(/[^a-z0-9]+/g, "-");
}

/** Renders the command for a further machine. @param flags They lead the proxy to the cluster. */
export function renderProxySection(
  cluster: Followed,
  context: CommandContext,
  flags: readonly string[],
  root: string,
): Markup | undefined {
  if (cluster.observation?.state === "superseded") return undefined;
  const proxy = planProxy(cluster, listKnownMembers(cluster, context.defaultClientPort));
  const command = formatProxyCommand(`${formatQuorateCommand(context)} node`, flags, proxy, cluster.token);
  const usesTls = getPeerScheme(cluster) === "https" || getClientScheme(cluster) === "https";
  const certificates = html` It needs <a href="${root}docs/bootstrap/proxy#use-tls">its own certificates</a>.`;
  return html`<p>A proxy gives a machine&rsquo;s applications a local address for the cluster. It stores no data and does not vote.${usesTls ? certificates : ""}</p>
${copyable(command, "Copy the command for a proxy")}`;
}

/** Returns the next steps once all members are known. */
export function renderUseSection(cluster: Followed, context: CommandContext): Markup | undefined {
  if (!isComplete(cluster)) return undefined;
  const isSeen = cluster.observation?.seenAt !== undefined;
  const urls = isSeen
    ? listSeenClientUrls(cluster, listClientEntries(cluster)?.clients)
    : guessClientUrls(cluster, context);
  // These commands write a key, so they must not lead to another cluster.
  if (urls.length === 0 || cluster.observation?.state === "superseded") return undefined;
  // A health check that left out the missing voters would pass although the cluster is degraded.
  const missing = listMembers(cluster)
    .filter(({ isVoter, condition }) => isVoter && ["unstarted", "down", "failing"].includes(condition))
    .map((member) => toClientEntry(cluster, member));
  const checked = [
    ...new Set([...urls, ...missing.flatMap((entry) => listSeenClientUrls(cluster, [entry]))]),
  ];
  const caveat = isSeen
    ? ""
    : " The service only knows their peer URLs, so change these endpoints if yours differ.";
  const programs = [
    ["quorate ctl", `${formatQuorateCommand(context)} ctl`],
    ["etcdctl", "etcdctl"],
  ].map(([label = "", program = ""]) => ({
    id: `check-${toElementId(label)}`,
    label,
    content: copyable(formatCheckCommands(program, checked, urls), `Copy the commands for ${label}`),
  }));
  return html`<p class="hint">Check the members’ health, and store a key.${caveat}</p>${tabs("client", "Client", programs)}`;
}

/**
 * Returns a URL for each of the given members. Certificates are made for the URL that a member advertises, so
 * that wins, unless it only works on the member's own machine, or needs the token's DNS names without TLS.
 */
function listSeenClientUrls(
  cluster: Followed,
  clients: readonly ClientEntry[] | undefined,
): readonly string[] {
  return listClientTargets({ ...toPublishedCluster(cluster), clients }, undefined).flatMap(
    ({ id, endpoints }) => {
      const member = cluster.observation?.members.find((each) => each.id === id);
      const advertised = parseEndpoints(member?.clientUrls ?? []).filter(
        (url) =>
          !isLocalHost(url.host) &&
          (url.scheme === "https" || !isInOwnDomain(cluster, url.host.toLowerCase())),
      );
      const best =
        advertised.find(({ port }) => port === endpoints[0]?.port) ?? advertised[0] ?? endpoints[0];
      return best === undefined ? [] : formatEndpoint(best);
    },
  );
}

function guessClientUrls(cluster: Followed, context: CommandContext): readonly string[] {
  // The certificates of a cluster that booted from DNS usually have its members' names, and not their addresses.
  const usesNames = cluster.kind === "dns" && getClientScheme(cluster) === "https";
  const hosts = usesNames ? listPublishedHosts(cluster, context.domain) : undefined;
  const strangers = listMembers(cluster).filter(({ condition }) => condition === "stranger");
  return listKnownMembers(cluster, context.defaultClientPort)
    .filter(({ name }) => !strangers.some((it) => it.name === name))
    .map((member) => formatPlannedClientUrl({ ...member, host: hosts?.get(member.name) ?? member.host }));
}

export function renderDigCommand(context: CommandContext): Markup | "" {
  const { domain, records } = context;
  const srv = records.find(
    ({ type, name }) => type === "SRV" && name.startsWith("_etcd-server") && name.endsWith(`._tcp.${domain}`),
  );
  if (srv === undefined) return "";
  const server = chooseNameServer(context);
  const quotedServer = server
    ? `-p ${server.port} @${quoteForShell(server.host.replaceAll(/[[\]]/g, ""))} `
    : "";
  return html`<p>Find the members in DNS.</p>${copyable(`dig +short ${quotedServer}SRV ${quoteForShell(srv.name)}`, "Copy the dig command")}`;
}
