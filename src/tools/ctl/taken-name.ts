/** etcd's member API does not take a name, so etcd cannot refuse a duplicate. The new member would fail to start. */
import { formatId } from "#wire/proto/member-id.ts";
import { ExitCode, Failure } from "./exit.ts";

/** @throws Failure */
export function refuseTakenName(
  name: string,
  members: readonly { readonly id: bigint; readonly name: string }[],
): void {
  const holder = members.find((member) => member.name === name && name !== "");
  if (holder === undefined) return;
  const id = formatId(holder.id);
  throw new Failure(
    ExitCode.error,
    `member ${id} is already named ${JSON.stringify(name)}; choose another name, or first run 'member remove ${id}'`,
  );
}
