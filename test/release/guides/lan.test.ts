/** The LAN guide from its first step: a fresh clone builds the .deb, and a server without Node installs that file. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { requireBoth } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { servers } from "#test/support/lab/server.ts";
import { findSessions } from "#test/support/lab/typed.ts";
import { LAN_PAGE, requireFittingNode, typeOnNewServer } from "./type-on-server.ts";
import { typeOnWorkstation, workstationTools } from "./type-on-workstation.ts";

function readSession(site: "workstation" | "server"): string {
  const texts = findSessions(site).flatMap(({ name, text }) => (name.startsWith(LAN_PAGE) ? text : []));
  expect(texts).toHaveLength(1);
  return texts.join("");
}

test(`${LAN_PAGE}: a server runs the .deb that a fresh clone has built`, async (context) => {
  requireFittingNode(context);
  const [lab, [cgroup]] = openLab(context, requireBoth(servers, workstationTools));
  expect(await typeOnWorkstation(lab, readSession("workstation"))).toBeUndefined();
  expect(
    await typeOnNewServer(lab, cgroup, join(lab.dir, "quorate/release"), readSession("server")),
  ).toBeUndefined();
});
