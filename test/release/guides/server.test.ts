/** The sessions on a server, except for those of install.test.ts and lan.test.ts. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { servers } from "#test/support/lab/server.ts";
import { findSessions } from "#test/support/lab/typed.ts";
import { INSTALL_PAGE, LAN_PAGE, typeOnServer } from "./type-on-server.ts";

const sessions = findSessions("server").filter(
  ({ name }) => !name.startsWith(INSTALL_PAGE) && !name.startsWith(LAN_PAGE),
);
const scripts = [
  "member-unit.md",
  "service-containers.md",
  "service-failover.md",
  "service-keys.md",
  "service-public.md",
  "service-upgrade-archive.md",
  "service-upgrade-deb.md",
  "sync-unit.md",
  "upgrade-dns-cluster.md",
].map((name) => ({
  name,
  text: readFileSync(join(import.meta.dirname, name), "utf8"),
}));
typeOnServer([...sessions, ...scripts], servers);
