/** A story stores data with one release, and knows how a later release opens that data. */
import type { Answers, Fixture } from "../fixture.ts";
import type { Site } from "../site.ts";

/** Copies the files as they are now. The fixture may gain answers until the story ends. */
export type Keep = (kind: string, files: readonly string[], fixture: Fixture) => Promise<void>;

export interface Story<F extends Fixture = never> {
  /** Stores data, and keeps one fixture of each kind in `open`. */
  record(site: Site, keep: Keep): Promise<void>;
  /** For each kind: opens the files, which are in the site's folder, and asks the questions that `record` has asked. */
  readonly open: Readonly<Record<string, (site: Site, fixture: F) => Promise<Answers>>>;
}
