import { expect, test } from "vitest";
import { createRenewalSerial, createSerial, listSerialsUpTo } from "#net/pki/serial-number.ts";

test("a serial number is positive, has a fixed length, and identifies its predecessors", () => {
  const first = createSerial().toString("hex").toUpperCase();
  expect(first).toMatch(/^[4-7][0-9A-F]{23}0{8}$/);
  const second = createRenewalSerial(first).toString("hex").toUpperCase();
  const third = createRenewalSerial(second).toString("hex").toUpperCase();
  expect(listSerialsUpTo(third)).toEqual([first, second, third]);
  expect(listSerialsUpTo(first)).toEqual([first]);
});

test("a serial number from another program has no predecessors", () => {
  for (const foreign of ["01", "1000", "7FFFFFFFFFFFFFFFFFFFFFFFFFFFFFFF", "4D".repeat(20)]) {
    expect(listSerialsUpTo(foreign)).toEqual([foreign]);
    expect(createRenewalSerial(foreign).toString("hex")).toMatch(/0{8}$/);
  }
});
