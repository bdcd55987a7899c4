/** Checks that changes survive a power cut once they are acknowledged, and that an earlier cut leaves no part of them. */
import { crashAtEveryStep, type Storage } from "../crash-at-every-step.ts";

/**
 * A file system may write names and contents in any order, so each test runs with both extremes:
 * - `everything` that was not synced is lost. This finds a missing sync of a folder.
 * - Only unsynced `contents` are lost, while every new name is already on the disk. This finds a file that gets its name
 *   before it is synced.
 */
export const LOSSES = ["everything", "contents"] as const;
export type Loss = (typeof LOSSES)[number];

export interface PowerCutDisk {
  /** An empty folder. */
  readonly folder: string;
  /** Makes the folder durable as it is now. Each copy of the storage is a folder with what a later cut has left. */
  openStorage(): Promise<Storage<string>>;
}

export interface Change<State> {
  /** The change counts as acknowledged when this has returned. */
  readonly make: () => unknown;
  readonly after: State;
  /** The states that a cut may also leave, if the change is not atomic. */
  readonly between?: readonly State[];
}

export interface DurableWork<State> {
  readonly before: State;
  readonly changes: readonly Change<State>[];
  /** Starts again from what a cut has left, and reads the state. It is called only after all changes have been made. */
  readonly restart: (copy: string) => State | Promise<State>;
}

/** Makes the changes, and cuts the power after each of their file operations and after each acknowledgement. */
export async function expectDurable<State>(disk: PowerCutDisk, work: DurableWork<State>): Promise<void> {
  let allowed: readonly State[] = [work.before];
  await crashAtEveryStep({
    storage: await disk.openStorage(),
    model: () => allowed,
    async run(step) {
      for (const [at, { make, after, between = [] }] of work.changes.entries()) {
        allowed = [...allowed, ...between, after];
        await make();
        allowed = [after];
        // The end is checked in any case.
        if (at < work.changes.length - 1) await step(`change ${at + 1} was acknowledged`);
      }
    },
    crashed: { "a restart": work.restart },
  });
}
