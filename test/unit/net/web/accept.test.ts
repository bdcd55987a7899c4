import { expect, test } from "vitest";
import { negotiateResponseKind } from "#net/web/accept.ts";

test.for([
  ["text/html,application/xhtml+xml,application/xml;q=0.9,image/webp,*/*;q=0.8", "page"],
  // Lynx and w3m.
  ["text/html, text/plain, text/sgml, text/css, application/xhtml+xml, */*;q=0.01", "page"],
  ["text/html, text/*;q=0.5, image/*, application/*", "page"],
  ["text/html", "page"],
  // Java's HttpURLConnection, in two generations.
  ["text/html, image/gif, image/jpeg, *; q=.2, */*; q=.2", "data"],
  ["text/html, image/gif, image/jpeg, */*; q=0.2", "data"],
  // Spring's RestTemplate, R's httr and jQuery.
  ["text/plain, application/json, application/*+json, */*", "data"],
  ["application/json, text/xml, application/xml, */*", "data"],
  ["text/html, */*; q=0.01", "data"],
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
  expect(negotiateResponseKind(accept)).toBe(wanted);
});
