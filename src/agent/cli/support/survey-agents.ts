/**
 * Queries a cluster's machines, for the commands that must find all of them even while the secret is being replaced.
 */

import { findMachines, type MachineHints, readHints } from "#agent/api/find-machines.ts";
import { describeSecret, type SecretStatus } from "#agent/rules/machine-status.ts";
import type { MachineSurvey } from "#agent/rules/machine-survey.ts";
import type { SignedTokenCalls } from "#agent/token/token-reader.ts";
import type { Agents } from "./open-agents.ts";

export type SurveyAccess = Omit<Agents, "token" | "openTls"> & { readonly token: SignedTokenCalls };
type AllHints = MachineHints & { readonly secrets: readonly SecretStatus[] };

/**
 * Reads the hints of the current token and of the previous one. The previous token only adds machines to ask, such as a
 * spare that does not have the new secret yet.
 */
export async function readAllHints({ token, previousToken, usesService }: SurveyAccess): Promise<AllHints> {
  const tokens = previousToken === undefined ? [token] : [token, previousToken];
  const hints = usesService ? await Promise.all(tokens.map(readHints)) : [];
  return {
    ...hints[0],
    contacts: hints.flatMap(({ contacts }) => contacts),
    secrets: tokens.map(({ key }, at) => describeSecret(key.token, hints[at]?.report)),
  };
}

/** Finds and queries all machines. @throws only the signal's reason. */
export async function surveyAgents(
  agents: SurveyAccess,
  signal: AbortSignal,
): Promise<{ survey: MachineSurvey; hints: AllHints }> {
  const hints = await readAllHints(agents);
  const survey = await findMachines({ ...agents, contacts: hints.contacts, date: Date.now, signal });
  return { survey, hints };
}
