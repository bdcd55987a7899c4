/** A rejected registration on a token's page, and the command that removes the registration in its way. */

import { html } from "hono/html";
import {
  isComplete,
  type RefusedRegistration,
  type TokenCluster,
  type TokenMember,
} from "#discovery/rules/cluster.ts";
import { formatProblem } from "#lib/errors.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { truncate } from "#lib/truncate.ts";
import { copyable, formatMessageHtml, type Markup } from "#net/web/components.ts";
import type { CommandContext } from "./start-commands.ts";
import { renderTimeAgo } from "./time-text.ts";

/** The stored advice has a placeholder for the token's URL, which the page replaces with a command that can be pasted. */
export function renderOpenRefusal(
  view: CommandContext & { readonly cluster: TokenCluster; readonly now: number },
  refusal: RefusedRegistration,
  lengthMax: number,
): Markup {
  const holder = listRemovable(view.cluster).find(({ id }) =>
    refusal.advice?.includes(`DISCOVERY_URL/${id}\``),
  );
  if (holder === undefined) {
    const isRemoved = refusal.advice?.includes("DISCOVERY_URL/") === true && !isComplete(view.cluster);
    const advice = isRemoved
      ? "that registration has been removed since, so start this member again"
      : refusal.advice;
    return renderRefusal({ ...refusal, advice }, view.now, lengthMax);
  }
  const advice = refusal.advice?.replace(/`curl [^`]*`/, "the command below");
  return renderRefusal({ ...refusal, advice }, view.now, lengthMax, renderRemovalCommand(view, holder));
}

export function renderRefusal(
  { name, address, time, reason, advice }: RefusedRegistration,
  now: number,
  lengthMax: number,
  command?: Markup,
): Markup {
  return html`<li><span class="hint"><b>${name || "Unnamed member"}</b> from ${address}, ${renderTimeAgo(time, now)}</span><br>${formatMessageHtml(truncate(formatProblem({ problem: reason, advice }), lengthMax))}${command}</li>`;
}

export function listRemovable(cluster: TokenCluster): readonly TokenMember[] {
  return cluster.kind === "open" && !isComplete(cluster) ? cluster.members : [];
}

export function renderRemovalCommand(
  { discoveryUrl, isProtected }: CommandContext,
  { id, name }: TokenMember,
): Markup {
  // The members' spelling of the URL may have a query or a trailing slash.
  const url = `${discoveryUrl.replace(/\/?(?:\?.*)?$/, "")}/${id}`;
  return copyable(
    `curl -X DELETE ${isProtected ? '-H "Authorization: Bearer $OWNER_KEY" ' : ""}${quoteForShell(url)}`,
    `Copy the command that removes ${name}`,
  );
}
