/** The part of `npm run attacks` that combines grown tokens, waiters and floods. See README.md. */
import { formatBinarySize } from "#lib/bytes/binary-size.ts";
import { runInLab } from "#test/support/lab/rig/run.ts";
import { Combinations, type Finding, prepareOtherRequests } from "./combinations.ts";
import { Site } from "./site.ts";
import { SHAPES, type ShapeName } from "./tokens.ts";

const STORES = ["sqlite", "etcd"] as const;
const SHAPE_NAMES = Object.keys(SHAPES) as ShapeName[];
const OTHER_REQUESTS = "requests that name no token";

const formatName = (store: string, part: string): string => `amplification ${store} ${part}`;

export const AMPLIFICATION_NAMES = STORES.flatMap((store) =>
  [...SHAPE_NAMES, OTHER_REQUESTS].map((part) => formatName(store, part)),
);

/** Prints a line for each finding, and returns whether none of them is a fault. */
export async function findAmplification(selected: ReadonlySet<string>, checkout?: string): Promise<boolean> {
  let faults = 0;
  const report = ({ combination, figure, isFault }: Finding): void => {
    if (isFault) faults++;
    console.log(`  ${isFault ? "FAILED" : "listed"}: ${combination}: ${figure}`);
  };
  for (const store of STORES) {
    const isSelected = (part: string): boolean => selected.has(formatName(store, part));
    const hasOthers = isSelected(OTHER_REQUESTS);
    if (!hasOthers && !SHAPE_NAMES.some(isSelected)) continue;
    const hasFinished = await runInLab({}, async (lab) => {
      const site = await Site.open(lab, { store, checkout });
      const compareOthers = hasOthers ? await prepareOtherRequests(site) : undefined;
      for (const name of hasOthers ? SHAPE_NAMES : SHAPE_NAMES.filter(isSelected)) {
        const combinations = await Combinations.grow(site, name);
        console.log(`${formatName(store, name)}, grown with ${formatBinarySize(combinations.sentBytes)}`);
        if (isSelected(name)) await combinations.checkAll(report);
        await site.compactStore();
      }
      if (hasOthers) console.log(formatName(store, OTHER_REQUESTS));
      await compareOthers?.(report);
    });
    if (!hasFinished) faults++;
  }
  return faults === 0;
}
