/** etcd's member API does not take a name, so etcd cannot refuse a duplicate. The new member would fail to start. */
import { ExitCode, Failure } from "./exit.ts";

/** @throws Failure */
export function refuseTakenName(
  name: string,
  members: readonly { readonly id: string; readonly name: string }[],
): void {
  const holder = members.find((member) => member.name === name && name !== "");
  if (holder === undefined) return;
  throw new Failure(
    ExitCode.error,
    `member ${holder.id} is already named ${JSON.stringify(name)}; choose another name, or first run 'member remove ${holder.id}'`,
  );
}
