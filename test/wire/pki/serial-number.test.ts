import { expect, test } from "vitest";
import { newSerial, nextSerial, serialsUpTo } from "#wire/pki/serial-number.ts";

test("a serial number is positive, has a fixed length, and identifies its predecessors", () => {
  const first = newSerial().toString("hex").toUpperCase();
  expect(first).toMatch(/^[4-7][0-9A-F]{23}0{8}$/);
  const second = nextSerial(first).toString("hex").toUpperCase();
  const third = nextSerial(second).toString("hex").toUpperCase();
  expect(serialsUpTo(third)).toEqual([first, second, third]);
  expect(serialsUpTo(first)).toEqual([first]);
});

test("a serial number from another program has no predecessors", () => {
  for (const foreign of ["01", "1000", "7FFFFFFFFFFFFFFFFFFFFFFFFFFFFFFF", "4D".repeat(20)]) {
    expect(serialsUpTo(foreign)).toEqual([foreign]);
    expect(nextSerial(foreign).toString("hex")).toMatch(/0{8}$/);
  }
});
