/** Checks `--name` before it becomes part of a member list, `NAME=URL,NAME=URL`, which has no escapes. Pure. */
import { UsageError } from "#lib/errors.ts";

const PROBLEMS = [
  [/,/, "a comma, which separates the members in etcd's member list"],
  [/=/, `"=", which separates a name from its URL in etcd's member list`],
  [/\p{C}/u, "a control or invisible character"],
] as const;

/** Throws UsageError if the name is empty or would break the list. Spaces are allowed, as in etcd. */
export function checkMemberName(name: string): void {
  if (name === "") throw new UsageError("--name is missing: give this member a unique name");
  const [, problem] = PROBLEMS.find(([pattern]) => pattern.test(name)) ?? [];
  if (problem !== undefined)
    throw new UsageError(`--name ${JSON.stringify(name)} contains ${problem}`, {
      advice: "choose a name such as infra1",
    });
}
