/** The pages with the service's charts: empty, and after a busy month. */
import { storeBusyMonth } from "./busy-month.ts";
import { startService } from "./service.ts";
import { unfold, type Visitor } from "./tour.ts";

export async function tourActivity({ open, take }: Visitor): Promise<void> {
  let service = await startService();
  try {
    let page = await open(service.url);
    await page.getByRole("link", { name: "Status" }).click();
    await page.getByText("All systems operational").waitFor();
    await take("status-empty");

    service = await service.restart(storeBusyMonth);
    page = await open(`${service.url}/status`);
    await take("status-month");
    await unfold(page);
    await take("status-table");
  } finally {
    await service.close();
  }
}
