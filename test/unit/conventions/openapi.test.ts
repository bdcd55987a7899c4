/** `/openapi.json` is valid and covers every route. test/unit/discovery/http/openapi.slow.test.ts compares it with real responses. */
import { Validator } from "@seriousme/openapi-schema-validator";
import { expect, test } from "vitest";
import { FORMS, OPERATIONS, PAGES } from "#scripts/reference/openapi/operations.ts";
import { openHarness } from "../discovery/http/harness.ts";

const operations = Object.values(OPERATIONS).flat();

test("every route is in scripts/reference/openapi/operations.ts, as an operation or in PAGES", async () => {
  const { routes } = (await openHarness()).app;
  const described = [
    ...operations.flatMap(({ methods, path, route = path }) =>
      [...methods, "ALL"].map((method) => `${method} ${route}`),
    ),
    ...Object.keys(PAGES).flatMap((path) => [`GET ${path}`, `ALL ${path}`]),
    ...FORMS.map((path) => `POST ${path}`),
  ];
  const real = routes.map(({ method, path }) => `${method} ${path}`);
  expect(real.filter((route) => !described.includes(route))).toEqual([]);
});

test("every operation and page in scripts/reference/openapi/operations.ts has a route", async () => {
  const { routes } = (await openHarness()).app;
  const missing = operations
    .flatMap(({ methods, path, route = path }) => methods.map((method) => `${method} ${route}`))
    .filter((route) => !routes.some(({ method, path }) => `${method} ${path}` === route));
  expect(missing).toEqual([]);
  expect(Object.keys(PAGES).filter((page) => !routes.some(({ path }) => path === page))).toEqual([]);
});

test("a route for all methods serves none that is missing from /openapi.json", async () => {
  const { app, createToken } = await openHarness();
  const token = (await createToken()).slice(1);
  const served: string[] = [];
  for (const [route, described] of Map.groupBy(operations, (it) => it.route ?? it.path))
    for (const method of ["GET", "PUT", "POST", "PATCH", "DELETE"]) {
      if (described.some(({ methods }) => methods.includes(method))) continue;
      const { status } = await app.request(route.replace(/\*|:token[^/]+/, token), { method });
      if (status !== 405) served.push(`${method} ${route}`);
    }
  expect(served).toEqual([]);
});

test("a validator accepts /openapi.json, which names the service's own URL", async () => {
  const { app } = await openHarness({ publicUrl: "https://example.com/discovery" });
  const text = await (await app.request("/openapi.json")).text();
  const document = JSON.parse(text) as Record<string, unknown>;
  expect(document["servers"]).toEqual([{ url: "https://example.com/discovery" }]);
  expect(await new Validator().validate(document)).toEqual({ valid: true });
  const ids = text.match(/"operationId":"\w+"/g) ?? [];
  expect(new Set(ids).size).toBe(operations.flatMap(({ methods }) => methods).length);
});
