/** The sessions on a workstation, except for that of lan.test.ts. */
import { expect, test } from "vitest";
import { openLab } from "#test/support/lab/lab.ts";
import { findSessions } from "#test/support/lab/typed.ts";
import { LAN_PAGE, requireFittingNode } from "./type-on-server.ts";
import { typeOnWorkstation, workstationTools } from "./type-on-workstation.ts";

for (const { name, text } of findSessions("workstation").filter((each) => each.name !== LAN_PAGE)) {
  test(`${name}: its commands work in a fresh clone`, async (context) => {
    if (text.includes("npm run package")) requireFittingNode(context);
    const [lab] = openLab(context, workstationTools);
    expect(await typeOnWorkstation(lab, text)).toBeUndefined();
  });
}
