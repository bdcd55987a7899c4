/** A machine without client authentication never joins members that all have it, unless its flag allows that. */
import type { Host } from "../host.ts";

export function checkProtectionKept(host: Host): void {
  const { world, name, protection, admittedTo } = host;
  if (protection.client === "derived" || protection.allowsLess) return;
  const others = [...(admittedTo?.hosts ?? [])].filter((each) => each !== host);
  const wasOpen = others.some((each) => each.protection.client !== "derived" && !each.protection.allowsLess);
  world.check(wasOpen, "protection-is-kept", `${name} joins without client authentication`);
}
