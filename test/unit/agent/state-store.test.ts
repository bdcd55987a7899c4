import { describe, expect, it } from "vitest";
import { EnvironmentError } from "#lib/errors.ts";
import { openStore } from "./open-store.ts";
import { makeState } from "./rules/builders.ts";

const NEXT = makeState({ attemptedGeneration: 2 });

function failToWrite(): never {
  throw new EnvironmentError("disk_error", "no space left");
}

describe("the state store", () => {
  it.for(["update", "remember"] as const)(
    "writes and publishes in %s, unless nothing has changed",
    (method) => {
      const { store, writeState } = openStore();
      store[method]((state) => ({ ...state }));
      store[method](() => NEXT);
      store[method]((state) => ({ ...state }));
      expect(store.current).toEqual(NEXT);
      expect(writeState.mock.calls).toEqual([[NEXT]]);
      expect(store.onChange).toHaveBeenCalledTimes(1);
    },
  );

  it("does not publish a promise that it could not store, and overwrites what may have reached the disk", () => {
    const { store, writeState } = openStore();
    writeState.mockImplementationOnce(failToWrite);
    expect(() => store.update(() => NEXT)).toThrow("no space left");
    expect(store.onChange).not.toHaveBeenCalled();
    store.update((state) => state);
    expect(writeState.mock.calls).toEqual([[NEXT], [makeState()]]);
  });

  it("writes nothing in the background until the disk responds, and takes only one of Node's threads", async () => {
    const { store, writeState, awaitResponse, respond } = openStore();
    store.rememberInBackground(() => NEXT);
    store.rememberInBackground((state) => ({ ...state }));
    store.remember((state) => ({ ...state }));
    expect(store.current).toEqual(NEXT);
    expect(writeState).not.toHaveBeenCalled();
    expect(awaitResponse).toHaveBeenCalledTimes(1);
    respond();
    await expect.poll(() => writeState.mock.calls).toEqual([[NEXT]]);
  });

  it("keeps what it has learnt on a full disk, warns once, and stores it later", () => {
    const { store, writeState, warn } = openStore();
    writeState.mockImplementation(failToWrite);
    store.remember(() => NEXT);
    store.remember((state) => state);
    expect(store.current).toEqual(NEXT);
    expect(warn).toHaveBeenCalledTimes(1);
    writeState.mockReset();
    store.remember((state) => state);
    expect(writeState.mock.calls).toEqual([[NEXT]]);
  });

  it("does not mistake a bug for a full disk", () => {
    const { store, writeState } = openStore();
    writeState.mockImplementation(() => {
      throw new TypeError("a bug");
    });
    expect(() => store.remember(() => NEXT)).toThrow("a bug");
  });
});
