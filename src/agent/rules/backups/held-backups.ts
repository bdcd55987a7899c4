/** The backups that retention must spare, because a restore needs them. Pure. */
import type { AgentState, HeldBackup } from "../agent-state.ts";

/** An operator has this long to repeat a restore that has failed. */
const HELD_MS = 7 * 86_400_000;

/** Beyond this number of held backups, the earliest is released. One restore holds two. */
const HELD_MAX = 16;

/**
 * Protects a backup from retention, because a restore that has not succeeded needs it. Does nothing if there is no
 * backup name, as in a recovery from a member's data.
 */
export function holdBackup(
  state: AgentState,
  { backup: name, generation }: { readonly backup?: string | undefined; readonly generation: number },
  now: number,
): AgentState {
  const held = listHeldBackups(state, now);
  if (name === undefined || held.some((each) => each.name === name && each.generation >= generation))
    return state;
  const others = held.filter((each) => each.name !== name);
  return { ...state, heldBackups: [...others, { name, generation, since: now }].slice(-HELD_MAX) };
}

export function listHeldBackups(
  { heldBackups = [], lineage }: AgentState,
  now: number,
): readonly HeldBackup[] {
  return heldBackups.filter(
    ({ generation, since }) => generation > (lineage?.generation ?? 0) && now < since + HELD_MS,
  );
}
