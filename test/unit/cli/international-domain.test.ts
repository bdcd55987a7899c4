/** A command that rejects an international domain name says how to write it. */
import { expect, test } from "vitest";
import { runHere } from "./support/run-here.ts";

test.each(["serve --public", "serve --dns-zone", "pki peer --name a --hosts", "doctor"])(
  "`quorate %s` names the xn-- form of an international domain",
  async (line) => {
    const { code, stderr } = await runHere([...line.split(" "), "bücher.example.com"]);
    expect(code).toBe(2);
    expect(stderr).toContain("in its ASCII form: xn--bcher-kva.example.com");
  },
);
