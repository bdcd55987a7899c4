/** Decides once, at its start, which token an agent belongs to. */
import { readSecretFile } from "#client/signed/read-secret-file.ts";
import { hasCode } from "#lib/errors.ts";
import { readPortRecord } from "./api/port-record.ts";
import { readStateFile } from "./member/data/state-file.ts";
import type { AgentSettings } from "./member/settings/agent-settings.ts";
import { readTokenKey } from "./token/open-token.ts";

/**
 * Reads the join URL once and stores it in the settings, so that editing its file for the next start does not change a
 * running agent's key. If the URL is damaged, it names no token, so the machine stays with the token that it remembers
 * and keeps all its state.
 * @throws EnvironmentError data_dir
 */
export function pinToken(settings: AgentSettings): AgentSettings {
  const { token, member } = settings;
  try {
    const read = { ...token, joinUrl: token.joinUrl ?? readSecretFile(token.secretFile) };
    const key = readTokenKey(read);
    return { ...settings, token: { ...read, name: key.token, previousName: key.previous?.token } };
  } catch (error) {
    if (!hasCode(error, "bad_secret")) throw error;
    const state = readStateFile(member.dataDir);
    const last = state.token === undefined ? readPortRecord(member.dataDir) : state;
    // Keep the previous token too. The member runs with the certificates from its last start, which may still trust the
    // previous secret.
    return { ...settings, token: { ...token, name: last?.token ?? "", previousName: last?.previousToken } };
  }
}
