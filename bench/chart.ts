/** Draws a subject's comparisons as an SVG chart of ratios, which follows the reader's light or dark theme. */
import { html } from "hono/html";
import { type Comparison, computeRatio, formatNumber } from "./report.ts";

const WIDTH = 760;
const MARGIN = 16;
const HEAD_HEIGHT = 76;
const ROW_HEIGHT = 40;
/** The axis is logarithmic, so that half as fast and twice as fast look equally far from 1x. */
const AXIS = { center: 600, stepWidth: 32, ticks: [0.125, 0.25, 0.5, 1, 2, 4, 8] };
const BAR_WIDTH_MAX = 3 * AXIS.stepWidth;

export const STYLE = `
svg { --paper: #f9faf9; --ink: #172022; --soft: #566166; --line: #dde2e1; --ahead: #0d7068; --behind: #b4530a; }
@media (prefers-color-scheme: dark) {
  svg { --paper: #101416; --ink: #e8ecea; --soft: #a0abb0; --line: #2b3438; --ahead: #62d0c3; --behind: #f0a35e; }
}
text { font: 13px system-ui, sans-serif; fill: var(--ink); }
line { stroke: var(--line); }
.paper { fill: var(--paper); }
.heading { font-size: 15px; font-weight: 600; }
.note { font-size: 12px; fill: var(--soft); }
.even { stroke: var(--soft); }
.ahead { fill: var(--ahead); }
.behind { fill: var(--behind); }`;

interface Bar {
  readonly title: string;
  readonly figures: string;
  readonly ratio: number;
}

/**
 * Draws one bar for each competitor in each comparison, whether or not quorate is ahead.
 * @param conditions One line that says when and how the figures were measured.
 */
export function drawChart(heading: string, conditions: string, comparisons: readonly Comparison[]): string {
  const bars = comparisons.flatMap(toBars);
  const height = HEAD_HEIGHT + bars.length * ROW_HEIGHT + MARGIN / 2;
  const ticks = AXIS.ticks.map((ratio) => {
    const x = ratioToX(ratio);
    const label = ratio < 1 ? `1/${1 / ratio}` : `${ratio}x`;
    return html`<line class="${ratio === 1 ? "even" : ""}" x1="${x}" x2="${x}" y1="${HEAD_HEIGHT - 4}" y2="${height - 8}"/>
<text class="note" x="${x}" y="${HEAD_HEIGHT - 10}" text-anchor="middle">${label}</text>
`;
  });
  const svg = html`<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${height}" viewBox="0 0 ${WIDTH} ${height}">
<title>${heading}</title>
<style>${STYLE}</style>
<rect class="paper" width="${WIDTH}" height="${height}" rx="8"/>
<text class="heading" x="${MARGIN}" y="26">${heading}</text>
<text class="note" x="${MARGIN}" y="44">${conditions}</text>
<text class="note" x="${WIDTH - MARGIN}" y="26" text-anchor="end">above 1x, quorate is better</text>
${ticks}${bars.map(drawBar)}</svg>
`;
  // oxlint-disable-next-line no-base-to-string -- `html` returns a promise only if it is given one.
  return String(svg);
}

function toBars({ title, unit, better, lines: [ours, ...others] }: Comparison): Bar[] {
  if (ours === undefined) return [];
  const formatFigure = (value: number): string =>
    `${formatNumber(value)}${unit.startsWith("/") ? "" : " "}${unit}`;
  return others.map(({ server, sample }) => ({
    title,
    figures: `${formatFigure(ours.sample.median)} against ${formatFigure(sample.median)} of ${server}`,
    ratio: computeRatio(ours.sample.median, sample.median, better),
  }));
}

function drawBar({ title, figures, ratio }: Bar, row: number) {
  const y = HEAD_HEIGHT + row * ROW_HEIGHT;
  const end = ratioToX(ratio);
  const isAhead = ratio >= 1;
  const label = Number.isFinite(ratio) ? `${ratio.toFixed(ratio < 10 ? 2 : 0)}x` : "";
  const labelX = isAhead ? end + 6 : AXIS.center + 6;
  return html`<text x="${MARGIN}" y="${y + 14}">${title}</text>
<text class="note" x="${MARGIN}" y="${y + 30}">${figures}</text>
<rect class="${isAhead ? "ahead" : "behind"}" x="${Math.min(end, AXIS.center)}" y="${y + 19}" width="${Math.abs(end - AXIS.center)}" height="13"/>
<text x="${labelX}" y="${y + 30}">${label}</text>
`;
}

/** A ratio beyond the axis is drawn at its end. Two zeros, such as no elections on either side, are even. */
function ratioToX(ratio: number): number {
  const offset = Math.log2(ratio) * AXIS.stepWidth || 0;
  return Math.round(AXIS.center + Math.max(-BAR_WIDTH_MAX, Math.min(offset, BAR_WIDTH_MAX)));
}
