import type { Destination } from "./destination.ts";
import { DirectoryDestination } from "./directory-destination.ts";

/** Contacts nothing. @param location A directory. */
export function openDestination(location: string): Promise<Destination> {
  return Promise.resolve(new DirectoryDestination(location));
}
