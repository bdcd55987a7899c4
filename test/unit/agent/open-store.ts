import { vi } from "vitest";
import type { Machine } from "#agent/machine.ts";
import type { AgentState } from "#agent/rules/agent-state.ts";
import { StateStore } from "#agent/state/agent-context.ts";
import { makeState } from "./rules/builders.ts";

/** A store whose disk, log and listener are spies. */
export function openStore(stored: Partial<AgentState> = {}) {
  const writeState = vi.fn<(state: AgentState) => void>();
  const warn = vi.fn<() => void>();
  const response = Promise.withResolvers<void>();
  const awaitResponse = vi.fn<() => Promise<void>>(() => response.promise);
  const machine = {
    disk: { readState: () => makeState(stored), writeState, awaitResponse },
    logger: { warn },
  };
  const store = new StateStore(machine as unknown as Machine);
  store.onChange = vi.fn<() => void>();
  return { store, writeState, warn, awaitResponse, respond: response.resolve };
}
