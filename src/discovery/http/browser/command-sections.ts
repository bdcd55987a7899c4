/** The two sections of a token's page that offer commands: start the members, and use the cluster. */

import { html } from "hono/html";
import { hasRegistered, isSealed, type OpenCluster, type TokenCluster } from "#discovery/rules/cluster.ts";
import { listCurrentVoters } from "#discovery/rules/signed/current-members.ts";
import { FNV_OFFSET_BASIS, fnvHashText } from "#lib/bytes/fnv.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { copyable, formatMessageHtml, type Markup, type Tab, tabs } from "#net/web/components.ts";
import { listKnownMembers } from "./planned-members.ts";
import { formatCheckCommands } from "./shell-commands.ts";
import { renderClientCommands, renderJoinCommand } from "./signed-commands.ts";
import {
  type CommandContext,
  chooseNameServer,
  formatQuorateCommand,
  listStartMethods,
  type StartCommand,
} from "./start-commands.ts";

/** The maximum number of endpoints in a command. */
const ENDPOINTS_MAX = 7;

/**
 * Renders the commands that start members, or returns undefined if there are none.
 * @param root The relative path to the service's root.
 */
export function renderStartSection(
  cluster: TokenCluster,
  context: CommandContext,
  root: string,
): Markup | undefined {
  if (cluster.kind === "signed") return renderJoinCommand(cluster, context, root);
  const methods = listStartMethods(cluster, context).map(({ label, hint, guide, offers }) => {
    const id = toElementId(label);
    const link = guide && html` <a href="${root}docs/${guide[1]}">${guide[0]}</a>`;
    const programs = offers.map((offer) => buildProgramTab(`${id}-${toElementId(offer.program)}`, offer));
    return {
      id,
      label,
      content: html`<p class="hint">${hint}${link}</p>${renderPrograms(`${id}-program`, programs)}`,
    };
  });
  if (methods.length === 0) return undefined;
  const advice = renderAdvice(cluster);
  // Use tabs even for a single method, whose label is then hidden, so that a live update keeps the selected program.
  return html`${renderPlainNotice(cluster, root)}${advice}${tabs("method", "Method", methods)}`;
}

function renderPlainNotice(cluster: TokenCluster, root: string): Markup {
  const hasPeerTls = /^https:/i.test(listCurrentVoters(cluster)[0]?.peerUrls[0] ?? "");
  return html`<p class="hint" id="unencrypted">With these commands, ${hasPeerTls ? "client" : "all"} traffic is <b>unencrypted</b>, and anyone who reaches a member can read and change its keys. <a href="${root}docs/cluster/production">A production cluster</a> has mutual TLS.</p>`;
}

function renderAdvice({ members }: TokenCluster): Markup | "" {
  return members.length > 0
    ? ""
    : html`<p class="hint" id="one-method">Use the same method for all members.</p>`;
}

function buildProgramTab(id: string, { program, note, commands }: StartCommand): Tab {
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
    content: html`${command}${note && html`<p class="hint">${formatMessageHtml(note)}</p>`}`,
  };
}

/** A single program needs no tabs. */
function renderPrograms(name: string, programs: readonly Tab[]): Markup | undefined {
  return programs.length > 1 ? tabs(name, "Program", programs) : programs[0]?.content;
}

function toElementId(label: string): string {
  return label.toLowerCase().replaceAll(/[^a-z0-9]+/g, "-");
}

/** Returns the next steps once all members are known. */
export function renderUseSection(
  cluster: TokenCluster,
  context: CommandContext,
  root: string,
): Markup | undefined {
  if (!isSealed(cluster)) return undefined;
  if (cluster.kind === "signed")
    return html`${renderClientCommands(cluster, context, root)}${renderDigCommand(context)}`;
  const endpoints = listKnownMembers(cluster, context.defaultClientPort)
    .map(({ host, clientPort }) => `${host}:${clientPort}`)
    .slice(0, ENDPOINTS_MAX);
  const programs = [
    ["quorate ctl", `${formatQuorateCommand(context)} ctl`],
    ["etcdctl", "etcdctl"],
  ].map(([label = "", program = ""]) => ({
    id: `check-${toElementId(label)}`,
    label,
    content: copyable(formatCheckCommands(program, endpoints), `Copy the commands for ${label}`),
  }));
  return html`<p class="hint">Check the members’ health, and store a key. The service only knows their peer URLs, so change these endpoints if yours differ.</p>${tabs("client", "Client", programs)}
${renderDigCommand(context)}
${cluster.kind === "dns" ? "" : html`<p class="hint">${describeLateMember(cluster)} To grow the cluster, <a href="${root}docs/cluster/by-hand#add-a-member">add a member</a>.</p>`}`;
}

function renderDigCommand(context: CommandContext): Markup | "" {
  const { domain, records } = context;
  const srv = records.find(
    ({ type, name }) => type === "SRV" && name.startsWith("_etcd-server") && name.endsWith(`._tcp.${domain}`),
  );
  if (srv === undefined) return "";
  const server = chooseNameServer(context);
  const at = server && `-p ${server.port} @${quoteForShell(server.host.replaceAll(/[[\]]/g, ""))} `;
  return html`<p class="hint">Find the members in DNS.</p>${copyable(`dig +short ${at ?? ""}SRV ${quoteForShell(srv.name)}`, "Copy the dig command")}`;
}

function describeLateMember({ members }: OpenCluster): string {
  if (members.find(hasRegistered)?.protocol === "v3")
    return "Another quorate node that uses this token becomes a proxy, and is listed here if it has its own peer URL. etcd exits instead.";
  return "Another member that uses the discovery URL becomes a proxy. quorate node forwards all requests, and is listed here if it has its own peer URL. The proxy of etcd 3.5 and older only forwards the v2 API, cannot restart until you move the folder “member” out of its data directory, and is not listed if it starts after the cluster is full. etcd 3.6 exits instead.";
}
