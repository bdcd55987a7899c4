/** The console's overview: the service's activity in the last day or month. */
import { html } from "hono/html";
import type { Period } from "#discovery/rules/activity.ts";
import type { Discovery } from "#discovery/service/service.ts";
import type { Markup, PageContent } from "#wire/web/page.ts";
import { banner, sentence } from "#wire/web/status.ts";
import { ActivityView, PERIOD_NAMES } from "./activity-view.ts";

/** Its links select the period with `?period=`. @throws EnvironmentError if the registry cannot be read. */
export async function overviewPage(
  discovery: Discovery,
  period: Period,
  attention: Markup | "" = "",
): Promise<PageContent> {
  const view = await ActivityView.open(discovery, period);
  const { limit, free, problem } = discovery.storage;
  const tabs = Object.entries(PERIOD_NAMES).map(
    ([it, name]) =>
      html`<a href="?period=${it}"${it === period ? html` aria-current="page"` : ""}>Last ${name}</a>`,
  );
  const series = [
    view.count("created"),
    view.count("completed"),
    view.timeToComplete(),
    view.count("refused"),
    view.count("queries"),
    view.storage(limit - free, limit),
  ];
  return {
    title: "Overview",
    main: html`<h1>Overview</h1>
${problem === undefined ? "" : banner("warning", "New tokens are refused", sentence(problem))}
${attention}
<h2>Activity</h2>
<nav class="views" aria-label="Period">${tabs}</nav>
${view.charts(series)}
${view.outages()}`,
  };
}
