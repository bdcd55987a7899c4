import { expect, test } from "vitest";
import { wantedBy } from "#wire/web/accept.ts";

test.for([
  ["text/html,application/xhtml+xml,application/xml;q=0.9,image/webp,*/*;q=0.8", "page"],
  ["text/event-stream", "events"],
  [undefined, "data"],
  ["*/*", "data"],
  ["", "data"],
  ["application/json, text/plain, */*", "data"],
  ["application/json, text/html;q=0.9", "data"],
  ["text/html;q=0.4, application/json;q=0.5", "data"],
  ["text/html;q=0", "data"],
  ["TEXT/HTML", "data"],
  [`text/html${",a/b".repeat(1000)}`, "data"],
] as const)("the header Accept: %s selects %s", ([accept, wanted]) => {
  expect(wantedBy(accept)).toBe(wanted);
});
