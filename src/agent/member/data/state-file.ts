/** Keeps an agent's state in `state.json`. */

import { readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as v from "valibot";
import { AGENT_STATE, type AgentState, EMPTY_STATE } from "#agent/rules/agent-state.ts";
import { getAgentFolder } from "#etcd-core/data-dir/data-paths.ts";
import { withDiskErrors } from "#etcd-core/data-dir/disk-errors.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { replaceFileSync } from "#lib/files/write-file.ts";
import { parseJsonObject } from "#lib/json-object.ts";

const FILE = "state.json";

/**
 * Reads the state, which is empty if the file is missing. A damaged file is an error, because it may have said that
 * this member was replaced and must not start.
 * @throws EnvironmentError data_dir
 */
export function readStateFile(dataDir: string): AgentState {
  const path = join(getAgentFolder(dataDir), FILE);
  return withDiskErrors("read the agent's state", () => {
    if (statSync(path, { throwIfNoEntry: false }) === undefined) return EMPTY_STATE;
    const parsed = v.safeParse(AGENT_STATE, parseJsonObject(readFileSync(path, "utf8")));
    if (parsed.success) return parsed.output;
    const field = v.getDotPath(parsed.issues[0]);
    const reason = field === null ? "it is not a JSON object" : `${field} is invalid`;
    throw new EnvironmentError("data_dir", `the agent's state in ${path} is damaged: ${reason}`, {
      advice:
        "check with `quorate status` that no recovery is under way, then move that file away and start again; " +
        "the member's data is not affected",
    });
  });
}

/** Writes the state durably and atomically. @throws EnvironmentError data_dir */
export function writeStateFile(dataDir: string, state: AgentState): void {
  const folder = getAgentFolder(dataDir);
  const text = `${JSON.stringify(state, undefined, 2)}\n`;
  withDiskErrors("store the agent's state", () => {
    makeDirectory(folder);
    replaceFileSync(join(folder, FILE), (file) => writeFileSync(file, text), { mode: 0o600 });
  });
}
