/** Runs the commands in the documents about the service and its tools. Each must print the output that is shown. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { TYPED } from "./support/typed.ts";
import { typeDocument } from "./support/typist.ts";

/** This README section needs a terminal, so `up.test.ts` covers it. */
const FIRST_MINUTE = /^## The first minute\n[^]*?(?=^## )/m;

test.concurrent.for(TYPED.documents)("%s: its commands print what it says", async (file, context) => {
  const text = readFileSync(join(import.meta.dirname, "../..", file), "utf8");
  expect(await typeDocument(context, text.replace(FIRST_MINUTE, ""))).toBeUndefined();
});
