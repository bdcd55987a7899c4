const WIDTH = 30;

/** Returns a bar such as `[#####.....] 50%`. */
export function formatProgressBar(done: number, all: number): string {
  const part = all === 0 ? 1 : Math.min(1, done / all);
  const full = Math.round(part * WIDTH);
  return `[${"#".repeat(full)}${".".repeat(WIDTH - full)}] ${Math.floor(part * 100)}%`;
}
