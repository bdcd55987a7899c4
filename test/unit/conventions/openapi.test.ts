/** `/openapi.json` is valid and covers every route. test/unit/discovery/http/openapi.slow.test.ts compares it with real responses. */
import { Validator } from "@seriousme/openapi-schema-validator";
import { expect, test } from "vitest";
import { OPERATIONS, PAGES } from "#scripts/reference/openapi/operations.ts";
import { openHarness } from "../discovery/http/harness.ts";

const operations = Object.values(OPERATIONS).flat();

const PAGE_FORM = "POST /{token}/members";
const FORM_RESULT = "GET /{token}/members";

/** These routes only reject a request, serve a page's form, or list etcd's hidden directory. */
const UNDESCRIBED = [
  PAGE_FORM,
  "PUT /{token}",
  "GET /{token}/_config",
  ...["PUT", "DELETE"].flatMap((method) => [`${method} /{token}/_config`, `${method} /{token}/_config/size`]),
];

test("the routes are exactly the operations and pages in scripts/reference/openapi/operations.ts", async () => {
  const { routes } = (await openHarness()).app;
  const described = [
    ...operations.flatMap(({ methods, path }) =>
      methods.map((method) => `${method} ${path.replace(/\{path\}.*/, "*")}`),
    ),
    ...Object.keys(PAGES).map((path) => `GET ${path}`),
  ];
  const real = routes
    .map(({ method, path }) => `${method} ${path.replaceAll(/\/:(\w+)[^/]*/g, "/{$1}")}`)
    .map((route) => route.replace("ALL /admin/*", "GET /admin/*"))
    .filter((route) => !route.startsWith("ALL "));
  expect(new Set(real)).toEqual(new Set([...described, FORM_RESULT, ...UNDESCRIBED]));
});

test("a route for all methods serves none that is missing from /openapi.json", async () => {
  const { app, createToken } = await openHarness();
  const token = (await createToken()).slice(1);
  // Otherwise, the path of its member `a` would be that of an unknown custom token.
  await app.request("/v2/keys/a/_config/size?value=3", { method: "PUT" });
  const served: string[] = [];
  for (const [path, described] of Map.groupBy(operations, (it) => it.path))
    for (const method of ["GET", "PUT", "POST", "PATCH", "DELETE"]) {
      if (described.some(({ methods }) => methods.includes(method))) continue;
      const { status } = await app.request(path.replace("{token}", token).replaceAll(/\{\w+\}/g, "a"), {
        method,
      });
      const isReadOnly = UNDESCRIBED.includes(`${method} ${path.replace("v2/keys/{path}", "{token}")}`);
      if (status !== (isReadOnly ? 403 : 405)) served.push(`${method} ${path}`);
    }
  expect(served).toEqual([PAGE_FORM]);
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
