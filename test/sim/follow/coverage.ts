/** What the runs count, so that no checker passes because it has had nothing to check. */

/** The only reasons for which a checker may let a problem pass. README.md explains each of them. */
export const UNDECIDABLE = [
  "nobody looks",
  "nothing can be stored",
  "hidden list",
  "hidden member",
  "hidden client port",
  "hidden stranger",
  "looks dead",
  "unresolved name",
  "other network",
  "unlisted member",
  "moved unseen",
  "lone founder",
  "restore elsewhere",
  "restore without a trace",
  "restore after another token",
  "twin",
  "first sight",
  "rebuild without Status",
] as const;
export type Undecidable = (typeof UNDECIDABLE)[number];

export const REACHED_STATES = [
  "healthy",
  "degraded",
  "silent",
  "superseded",
  "unobserved",
  "pages for a lost majority",
  "requests served",
  "cached records that were outdated",
  "strangers at a published address",
  "failures of a published member",
  "names that had to last through a change",
  "clusters with both schemes",
  "clusters with two ports",
  "restores followed",
  "rebuilds followed",
  "confirmations by the owner",
  "syncs by the owner",
  "writes to a full registry",
] as const;

export const FOLLOW_STATES = [...REACHED_STATES, ...UNDECIDABLE.map((it) => `undecidable: ${it}` as const)];
export type FollowState = (typeof FOLLOW_STATES)[number];
