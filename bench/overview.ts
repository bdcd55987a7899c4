/** Draws the README's chart: a few comparisons, each as two bars and a verdict in words. */
import { html } from "hono/html";
import { must } from "#lib/assert.ts";
import { STYLE } from "./chart.ts";
import { type Comparison, computeRatio, formatNumber } from "./report.ts";

const WIDTH = 800;
const MARGIN = 24;
const HEADING_HEIGHT = 50;
const ROW_HEIGHT = 58;
const FOOTER_HEIGHT = 48;
const BAR = { left: 222, widthMax: 190, height: 18 };

const OVERVIEW_STYLE = `
text { font-size: 15px; }
.heading { font-size: 19px; }
.label { font-size: 17px; }
.note { font-size: 14px; }
.verdict { font-size: 19px; font-weight: 700; }
.rival { fill: var(--soft); opacity: 0.45; }`;

export interface OverviewRow {
  /** The name of the measured task. `detail` describes the load. */
  readonly label: string;
  readonly detail: string;
  /** The name of the comparison's second server, as a reader knows it. */
  readonly rival: string;
  /** The words after the factor, if quorate wins and if it loses. */
  readonly verdicts: readonly [won: string, lost: string];
  readonly comparison: Comparison;
}

export interface OverviewSection {
  readonly heading: string;
  readonly rows: readonly OverviewRow[];
}

/** @param conditions One line that says when and how the figures were measured. */
export function drawOverview(sections: readonly OverviewSection[], conditions: string): string {
  const parts = [];
  let y = 0;
  for (const { heading, rows } of sections) {
    parts.push(html`<text class="heading" x="${MARGIN}" y="${y + 36}">${heading}</text>\n`);
    y += HEADING_HEIGHT;
    for (const row of rows) {
      parts.push(drawRow(row, y));
      y += ROW_HEIGHT;
    }
  }
  const height = y + FOOTER_HEIGHT;
  const svg = html`<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${height}" viewBox="0 0 ${WIDTH} ${height}">
<title>quorate compared with similar programs</title>
<style>${STYLE}${OVERVIEW_STYLE}</style>
<rect class="paper" width="${WIDTH}" height="${height}" rx="8"/>
${parts}<text class="note" x="${MARGIN}" y="${y + 28}">${conditions}</text>
</svg>
`;
  // oxlint-disable-next-line no-base-to-string -- `html` returns a promise only if it is given one.
  return String(svg);
}

function drawRow({ label, detail, rival, verdicts: [won, lost], comparison }: OverviewRow, y: number) {
  const { title, unit, better, lines } = comparison;
  const ours = must(lines[0], () => `"${title}" has no result`).sample.median;
  const theirs = must(lines[1], () => `"${title}" has no rival`).sample.median;
  const ratio = computeRatio(ours, theirs, better);
  const side = ratio >= 1 ? "ahead" : "behind";
  // The factor is never below 1, because "0.3x" beside "memory" would read as less memory.
  const verdict = ratio >= 1 ? `${ratio.toFixed(1)}× ${won}` : `${(1 / ratio).toFixed(1)}× ${lost}`;

  const drawBar = (name: string, value: number, kind: string, top: number) => {
    const width = Math.round((BAR.widthMax * value) / Math.max(ours, theirs));
    const figure = `${formatNumber(value)}${unit.endsWith("/s") ? "/s" : ` ${unit}`}`;
    return html`<rect class="${kind}" x="${BAR.left}" y="${top}" width="${width}" height="${BAR.height}" rx="2"/>
<text x="${BAR.left + width + 8}" y="${top + 14}">${name} ${figure}</text>`;
  };
  return html`<line x1="${MARGIN}" x2="${WIDTH - MARGIN}" y1="${y}" y2="${y}"/>
<text class="label" x="${MARGIN}" y="${y + 25}">${label}</text>
<text class="note" x="${MARGIN}" y="${y + 45}">${detail}</text>
${drawBar("quorate", ours, side, y + 9)}
${drawBar(rival, theirs, "rival", y + 31)}
<text class="verdict ${side}" x="${WIDTH - MARGIN}" y="${y + 36}" text-anchor="end">${verdict}</text>
`;
}
