import type { Destination } from "./destination.ts";
import { DirectoryDestination } from "./directory-destination.ts";

/**
 * Contacts nothing. Only a bucket loads the S3 library, which is large.
 * @param location A directory or `s3://BUCKET/PREFIX`, as `destinationFlag` accepts it.
 * @param signal Ends the requests to a bucket.
 */
export async function openDestination(
  location: string,
  signal: AbortSignal = new AbortController().signal,
): Promise<Destination> {
  if (!location.startsWith("s3://")) return new DirectoryDestination(location);
  const { S3Destination } = await import("./s3-destination.ts");
  return new S3Destination(location, signal);
}
