/** A tour shows every page and state in turn. The accessibility tests and `node scripts/screenshots.ts` take the same tours. */
import type { Page } from "playwright-core";

export interface Visitor {
  /** Opens the first page of a server. */
  readonly open: (url: string) => Promise<Page>;
  /** Examines the page that was opened last, in its current state. */
  readonly take: (name: string) => Promise<void>;
}

export async function unfold(page: Page): Promise<void> {
  for (const summary of await page.locator("details:not([open]) > summary").elementHandles())
    await summary.click();
}
