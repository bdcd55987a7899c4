/** Draws a terminal beside a browser, as an SVG image that is animated with CSS alone, because GitHub runs no script in an image. */

const COLOR_SCHEMES = ["light", "dark"] as const;
export type ColorScheme = (typeof COLOR_SCHEMES)[number];

export interface TerminalLine {
  /** The machine on which the text was typed. Output has none. */
  readonly machine?: string;
  readonly text: string;
}

/** One step: a command with its output, and the page as it looked afterwards. */
export interface Frame {
  readonly lines: readonly TerminalLine[];
  /** Screenshots in WebP format, with the proportions of `PAGE`. */
  readonly page: Readonly<Record<ColorScheme, Buffer>>;
}

export interface Recording {
  readonly title: string;
  readonly url: string;
  readonly frames: readonly Frame[];
}

/** The browser's viewport in CSS pixels. It is just wide enough to show each member on one line. */
export const PAGE = { width: 700, height: 682 };

const TERMINAL_WIDTH = 400;
const BROWSER_WIDTH = 480;
const GAP = 12;
const BAR_HEIGHT = 30;
const WIDTH = TERMINAL_WIDTH + GAP + BROWSER_WIDTH;
const PAGE_HEIGHT = Math.round((PAGE.height * BROWSER_WIDTH) / PAGE.width);
const HEIGHT = BAR_HEIGHT + PAGE_HEIGHT;
const MARGIN = 16;
const LINE_HEIGHT = 21;
const COLUMNS = 48;
const STEP_SECONDS = 1.5;
/** The finished picture is shown first, so that a viewer who sees no animation gets the whole story. */
const FINISHED_SECONDS = 4;

/** The colours are those of the service's own pages. */
const STYLE = `
svg { --card: #fff; --bar: #eff2f1; --line: #dce1e0; --ink: #172022; --soft: #566166; --accent: #0d7068; }
.dark { display: none; }
@media (prefers-color-scheme: dark) {
  svg { --card: #171d1f; --bar: #1e2528; --line: #2e373b; --ink: #e8ecea; --soft: #a0abb0; --accent: #62d0c3; }
  .dark { display: inline; }
  .light { display: none; }
}
text { font: 12.5px ui-monospace, Menlo, Consolas, "DejaVu Sans Mono", monospace; fill: var(--soft); }
.caption { font: 12px system-ui, sans-serif; }
.machine { fill: var(--accent); }
.command { fill: var(--ink); font-weight: bold; }
.window { fill: var(--card); stroke: var(--line); }
.bar { fill: var(--bar); }
@media (prefers-reduced-motion) { g { animation: none !important; } }`;

/** Each frame is drawn over the earlier ones. The animation hides the later frames, and then reveals them one by one. */
export function drawRecording({ title, url, frames }: Recording): string {
  const seconds = FINISHED_SECONDS + (frames.length - 1) * STEP_SECONDS;
  const toPercent = (time: number): string => `${((100 * time) / seconds).toFixed(1)}%`;
  const animations = frames.slice(1).map((_, at) => {
    const shownAt = toPercent(FINISHED_SECONDS + (at + 1) * STEP_SECONDS);
    return `#frame${at + 1} { animation: reveal${at + 1} ${seconds}s step-end infinite; }
@keyframes reveal${at + 1} { ${toPercent(FINISHED_SECONDS)} { opacity: 0; } ${shownAt} { opacity: 1; } }`;
  });

  const left = TERMINAL_WIDTH + GAP;
  let y = BAR_HEIGHT;
  const groups = frames.map(({ lines, page }, at) => {
    y += LINE_HEIGHT * 0.6;
    const texts = lines.flatMap(wrapLine).map((line) => drawLine(line, (y += LINE_HEIGHT)));
    const images = COLOR_SCHEMES.map(
      (scheme) =>
        `<image class="${scheme}" x="${left + 1}" y="${BAR_HEIGHT}" width="${BROWSER_WIDTH - 2}" height="${PAGE_HEIGHT - 1}" preserveAspectRatio="none" href="data:image/webp;base64,${page[scheme].toString("base64")}"/>`,
    );
    return `<g id="frame${at}">\n${[...texts, ...images].join("\n")}\n</g>`;
  });
  if (y > HEIGHT - MARGIN) throw new Error("the commands do not fit into the terminal; record fewer lines");

  return `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${HEIGHT}" viewBox="0 0 ${WIDTH} ${HEIGHT}">
<title>${escapeXml(title)}</title>
<style>${STYLE}
${animations.join("\n")}
</style>
${drawWindow(0, TERMINAL_WIDTH, "The same URL on every machine")}
${drawWindow(left, BROWSER_WIDTH, url)}
${groups.join("\n")}
</svg>
`;
}

function drawWindow(x: number, width: number, caption: string): string {
  return `<rect class="window" x="${x + 0.5}" y="0.5" width="${width - 1}" height="${HEIGHT - 1}"/>
<rect class="bar" x="${x + 1}" y="1" width="${width - 2}" height="${BAR_HEIGHT - 1}"/>
<text class="caption" x="${x + MARGIN}" y="19">${escapeXml(caption)}</text>`;
}

function drawLine({ machine, text }: TerminalLine, y: number): string {
  const content =
    machine === undefined
      ? escapeXml(text)
      : `<tspan class="machine">${machine}$</tspan> <tspan class="command">${escapeXml(text)}</tspan>`;
  return `<text x="${MARGIN}" y="${Math.round(y)}">${content}</text>`;
}

/** Breaks long output at a space where it can. */
function wrapLine(line: TerminalLine): TerminalLine[] {
  if (line.machine !== undefined) return [line];
  const parts = line.text.match(new RegExp(`\\S.{0,${COLUMNS - 1}}(?= |$)|\\S{${COLUMNS}}`, "g")) ?? [];
  return parts.map((text) => ({ text }));
}

function escapeXml(text: string): string {
  return text.replaceAll("&", "&amp;").replaceAll("<", "&lt;");
}
