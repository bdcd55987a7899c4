import type { Destination } from "./destination.ts";
import { DirectoryDestination } from "./directory-destination.ts";

/**
 * Opens a destination without contacting it. The S3 library is large, so it is only loaded for a bucket.
 * @param location A directory or `s3://BUCKET/PREFIX`, as `destinationFlag` accepts it.
 * @param signal Aborts the requests to a bucket.
 */
export async function openDestination(
  location: string,
  signal: AbortSignal = new AbortController().signal,
): Promise<Destination> {
  if (!location.startsWith("s3://")) return new DirectoryDestination(location);
  const { S3Destination } = await import("./s3/s3-destination.ts");
  return new S3Destination(location, signal);
}
