/**
 * `npm run attacks` must flood every route. The floods of DNS types and of a node's v3 methods are generated. These
 * tests check that none of the others is missing.
 */
import { RegExpRouter } from "hono/router/reg-exp-router";
import { SmartRouter } from "hono/router/smart-router";
import { expect, test, vi } from "vitest";
import { Ui, type UiOptions } from "#node/api/ui/ui.ts";
import type { V2Access } from "#node/api/ui/v2-keys.ts";
import { FLOODS } from "#test/rigs/attacks/catalog.ts";
import type { Flood } from "#test/rigs/attacks/floods/flood.ts";
import { openApi } from "#test/unit/node/api/v3/support/open.ts";
import { openHarness } from "../discovery/http/harness.ts";
import { serveApi } from "../node/api/v2/support/serve.ts";
import { projectFiles, read } from "./support/files.ts";

const listFloodedRoutes = (target: Flood["target"], isPeer = false): string[] =>
  Object.values(FLOODS)
    .filter((flood) => flood.target === target && (flood.port === "peerPort") === isPeer)
    .map(({ route }) => route);

/**
 * Returns the routes of `table` that no flood covers.
 * @param table Pairs of method and path, as hono's routers take them.
 */
function findRoutesWithoutFlood(
  table: readonly (readonly [string, string, ...unknown[]])[],
  routes: readonly string[],
): string[] {
  expect(table).not.toEqual([]);
  return table
    .map(([method, path]) => `${method} ${path}`)
    .filter((route) => {
      const pattern = route
        .replace("ALL", "\\w+")
        .replace(/:\w+(?:\{[^/]+\})?/g, "[^/]+")
        .replace("/*", "(/.*)?");
      return !routes.some((flooded) => new RegExp(`^${pattern}(\\?|$)`).test(flooded));
    });
}

/** Returns the first group of each match in a folder's code. */
function findMatches(folder: string, pattern: RegExp): string[] {
  const files = projectFiles.filter((file) => file.startsWith(folder) && file.endsWith(".ts"));
  const names = files.flatMap((file) => [...read(file).matchAll(pattern)].map(([, name = ""]) => name));
  expect(names).not.toEqual([]);
  return names;
}

test("every HTTP route and gRPC method of the service has a flood in service-floods.ts", async () => {
  const { app, grpcMethods } = await openHarness();
  const routes = listFloodedRoutes("filled-service");
  const table = app.routes.map(({ method, path }) => [method, path] as const);
  expect(findRoutesWithoutFlood(table, routes)).toEqual([]);
  expect([...grpcMethods.keys()].filter((path) => !routes.includes(path))).toEqual([]);
});

test("every query parameter that selects a handler of the service has a flood in service-floods.ts", () => {
  const queries = listFloodedRoutes("filled-service").map(
    (route) => new URLSearchParams(route.split("?")[1]),
  );
  const names = findMatches("src/discovery/http/", /(?:parameters|getQueryParameters\(c\))\.has\("(\w+)"\)/g);
  names.push(...findMatches("src/discovery/http/", /(\w+): defineSwitch/g));
  expect(names.filter((name) => !queries.some((query) => query.has(name)))).toEqual([]);
});

test("every route of a node's HTTP API and pages has a flood in node-floods.ts", async () => {
  const api = vi.spyOn(RegExpRouter.prototype, "add");
  await serveApi({ enableV2: true });
  expect(findRoutesWithoutFlood(api.mock.calls, listFloodedRoutes("filled-node"))).toEqual([]);
  const pages = vi.spyOn(SmartRouter.prototype, "add");
  new Ui({ v3: openApi().node } as unknown as UiOptions, {} as V2Access).close();
  expect(findRoutesWithoutFlood(pages.mock.calls, listFloodedRoutes("filled-node"))).toEqual([]);
});

test("every path of a node's peer port has a flood in node-floods.ts", () => {
  const paths = listFloodedRoutes("filled-node", true).map((route) => route.slice(route.indexOf("/")));
  const named = findMatches("src/node/peer/", /"(\/[a-z][\w/-]*)"/g);
  expect(named.filter((name) => !paths.some((path) => path.startsWith(name)))).toEqual([]);
});
