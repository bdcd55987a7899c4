/** Finds the settings and versions that should be equal on all machines, but are not. Pure. */

import { createFinding, describeMachines, type Finding, findCauses } from "#discovery-api/health/finding.ts";
import { EnvironmentError } from "#lib/errors.ts";
import type { MachineStatus } from "../machine-status.ts";

type Machine = Pick<MachineStatus, "name" | "data" | "member" | "programVersion" | "settings" | "version">;
type Configured = Pick<MachineStatus, "settings">;

const REVOKED = "--revoked";
const DEFAULT = "the default";

/** Returns one finding for each difference. It includes the spares, because any of them may become a member. */
export function compareSettings(all: readonly Machine[]): readonly Finding[] {
  const machines = all.filter(({ data }) => data?.state !== "left");
  const names = listNames(machines).filter((name) => name !== REVOKED);
  return [...compareRevoked(machines), ...names.flatMap((name) => compareSetting(name, machines))];
}

/** Says what a restart has changed, in phrases such as `etcd is now 3.5.30`. */
export function describeChanges(before: Machine, after: Machine): readonly string[] {
  return listNames([before, after]).flatMap((name) => {
    const old = getValue(name, before);
    const value = getValue(name, after);
    return old === undefined || value === undefined || old === value ? [] : `${name} is now ${value}`;
  });
}

/** Returns the version of a machine's etcd. A node has none of its own, because it comes with quorate. */
export function getEtcdVersion({ member, programVersion }: Machine): string | undefined {
  return programVersion?.isNode ? undefined : (member?.version ?? programVersion?.own);
}

function listNames(machines: readonly Machine[]): readonly string[] {
  const flags = new Set(machines.flatMap(({ settings }) => Object.keys(settings)));
  return ["quorate", "etcd", ...[...flags].toSorted()];
}

/** Returns undefined if the version of etcd is unknown. */
function getValue(name: string, machine: Machine): string | undefined {
  if (name === "quorate") return machine.version;
  if (name === "etcd") return getEtcdVersion(machine);
  return machine.settings[name] ?? DEFAULT;
}

function compareSetting(name: string, machines: readonly Machine[]): readonly Finding[] {
  const known = machines.filter((machine) => getValue(name, machine) !== undefined);
  const groups = [...Map.groupBy(known, (machine) => getValue(name, machine))]
    .map(([value, holders]) => ({ value, names: holders.map((holder) => holder.name) }))
    .toSorted((a, b) => b.names.length - a.names.length);
  if (groups.length <= 1) return [];
  const values = groups.map(({ value, names }) => describeMachines(names, `has ${value}`)).join("; ");
  const others = groups.slice(1).flatMap(({ names }) => names);
  const isFlag = name.startsWith("--");
  const subject = isFlag ? name : `their version of ${name}`;
  const change = isFlag ? "set the same value" : "install the same version";
  return [
    createFinding(
      isFlag ? "settings_differ" : "versions_differ",
      `the machines differ in ${subject}: ${values}`,
      `${change} on every machine and in the template for new ones, and run \`quorate restart\``,
      others,
    ),
  ];
}

/** One machine that accepts a revoked certificate is enough to make the revocation useless. */
function compareRevoked(machines: readonly Machine[]): readonly Finding[] {
  return findCauses(machines, (machine) => {
    const missing = listMissingSerials(machine, machines);
    if (missing.length === 0) return undefined;
    return {
      code: "revoked_differs",
      predicate: `does not reject the certificates that other machines have revoked: ${missing.join(",")}`,
      advice:
        "add them to QUORATE_REVOKED there and in the template for new machines, and run `quorate restart`",
    };
  });
}

/**
 * Checks that a newcomer rejects every certificate that a voter has revoked. The newcomer waits instead of exiting, so
 * that `quorate restart` can still give it new settings.
 * @throws EnvironmentError less_protection
 */
export function checkRevoked(newcomer: Configured, voters: readonly Configured[]): void {
  const missing = listMissingSerials(newcomer, voters);
  if (missing.length === 0) return;
  throw new EnvironmentError(
    "less_protection",
    `this machine would accept certificates that the cluster has revoked: ${missing.join(",")}`,
    {
      advice:
        "add them to QUORATE_REVOKED on this machine and in the template for new ones, and restart its agent",
    },
  );
}

function listMissingSerials(machine: Configured, others: readonly Configured[]): readonly string[] {
  const listSerials = ({ settings }: Configured): readonly string[] => settings[REVOKED]?.split(",") ?? [];
  const own = new Set(listSerials(machine));
  return [...new Set(others.flatMap(listSerials))].filter((serial) => !own.has(serial));
}
