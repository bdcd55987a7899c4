/** Draws recorded terminals as an SVG image that is animated with CSS alone, because GitHub runs no script in an image. */

/** What all terminals show from `atMs` until the next frame. */
export interface Frame {
  readonly atMs: number;
  /** All lines of each terminal so far, in the order of `Recording.terminals`. */
  readonly screens: readonly (readonly string[])[];
}

export interface Recording {
  readonly title: string;
  readonly terminals: readonly { readonly title: string; readonly rows: number }[];
  readonly frames: readonly Frame[];
  readonly durationMs: number;
  /** The index of the frame to show to a reader who has turned animations off. */
  readonly stillFrame: number;
}

export const COLUMNS = 93;
const WIDTH = 800;
const MARGIN = 18;
const LINE_HEIGHT = 18;
const TITLE_HEIGHT = 28;
const PADDING = 8;

const STYLE = `
text { font: 13px ui-monospace, Menlo, Consolas, "DejaVu Sans Mono", monospace; fill: #c9d1d0; white-space: pre; }
.paper { fill: #101416; }
.bar { fill: #2b3438; }
.title { font: 12px system-ui, sans-serif; }
.command { fill: #fff; font-weight: bold; }
.leader { fill: #62d0c3; font-weight: bold; }
.failure { fill: #f0a35e; }`;

/** quorate prints no colours here. The image adds them, to lead the eye to the lines that change. */
const HIGHLIGHTS = [
  ["command", /^\$ /],
  ["leader", /^Leader: |^\S+ +leader /],
  ["failure", /^No leader: | exited: |^\S+ +ended /],
] as const;

/** Puts the frames side by side, like a strip of film, and moves the strip by one frame at a time. */
export function drawRecording({ title, terminals, frames, durationMs, stillFrame }: Recording): string {
  let height = 0;
  const panes = terminals.map((terminal) => {
    const top = height;
    height += TITLE_HEIGHT + terminal.rows * LINE_HEIGHT + 2 * PADDING;
    return { ...terminal, top };
  });
  const bars = panes.map(
    (pane) =>
      `<rect class="bar" y="${pane.top}" width="${WIDTH}" height="${TITLE_HEIGHT}"/>` +
      `<text class="title" x="${MARGIN}" y="${pane.top + 18}">${escapeXml(pane.title)}</text>`,
  );

  // Most lines appear in many frames, so each is defined once.
  const lineIds = new Map<string, string>();
  const drawLine = (line: string, y: number): string => {
    const id = lineIds.get(line) ?? `l${lineIds.size}`;
    lineIds.set(line, id);
    return `<use href="#${id}" y="${y}"/>`;
  };
  const strip = frames.map(({ screens }, index) => {
    const lines = panes.flatMap(({ top, rows }, pane) => {
      const visible = (screens[pane] ?? []).flatMap(wrapLine).slice(-rows);
      const firstBaseline = top + TITLE_HEIGHT + PADDING + 13;
      return visible.map((line, row) => drawLine(line, firstBaseline + row * LINE_HEIGHT));
    });
    return `<g transform="translate(${index * WIDTH + MARGIN})">${lines.join("")}</g>`;
  });
  const definitions = [...lineIds].map(([line, id]) => {
    const [kind = "output"] = HIGHLIGHTS.find(([, pattern]) => pattern.test(line)) ?? [];
    return `<text id="${id}" class="${kind}" xml:space="preserve">${escapeXml(line)}</text>`;
  });

  const moveTo = (index: number): string => `transform: translateX(${-index * WIDTH}px);`;
  const steps = frames.map(
    ({ atMs }, index) => `${((100 * atMs) / durationMs).toFixed(2)}% { ${moveTo(index)} }`,
  );
  return `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${height}" viewBox="0 0 ${WIDTH} ${height}">
<title>${escapeXml(title)}</title>
<style>${STYLE}
.strip { ${moveTo(stillFrame)} animation: play ${Math.round(durationMs)}ms step-end infinite; }
@media (prefers-reduced-motion) { .strip { animation: none; } }
@keyframes play {
${steps.join("\n")}
}
</style>
<defs>
<clipPath id="window"><rect width="${WIDTH}" height="${height}" rx="8"/></clipPath>
${definitions.join("\n")}
</defs>
<g clip-path="url(#window)">
<rect class="paper" width="${WIDTH}" height="${height}"/>
${bars.join("\n")}
<g class="strip">
${strip.join("\n")}
</g>
</g>
</svg>
`;
}

function wrapLine(line: string): string[] {
  return line.match(new RegExp(`.{1,${COLUMNS}}`, "g")) ?? [""];
}

function escapeXml(text: string): string {
  return text.replaceAll("&", "&amp;").replaceAll("<", "&lt;");
}
