/** Installs, runs and removes the .deb and the archive. */
import { servers } from "#test/support/lab/server.ts";
import { findSessions } from "#test/support/lab/typed.ts";
import { INSTALL_PAGE, typeOnServer } from "./type-on-server.ts";

const sessions = findSessions("server").filter(({ name }) => name.startsWith(INSTALL_PAGE));
typeOnServer(sessions, servers);
