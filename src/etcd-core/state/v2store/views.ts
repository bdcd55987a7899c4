/** Turns the nodes of the v2 tree into the nodes of a response. Pure. Times are nanoseconds since 1970. */
import { StepMeter, type Steps, sortInSteps } from "#lib/limits/steps.ts";
import type { NodeView, OpenListing } from "./event.ts";
import { compareAsBytes, getBaseName } from "./path.ts";
import { isHiddenName, type TreeNode } from "./tree-node.ts";

const SECOND = 1_000_000_000n;

/** Converts a tree node to a response node. @param nodes The children to list, which the caller may fill in later. */
export function toNodeView(node: TreeNode, now: bigint, nodes: readonly NodeView[] | undefined): NodeView {
  const { path, value, children, expiration, modifiedIndex, createdIndex } = node;
  return {
    key: path,
    value: children === undefined ? value : undefined,
    dir: children !== undefined,
    expiration,
    ttl: expiration === undefined ? 0 : getSecondsLeft(expiration, now),
    nodes,
    modifiedIndex,
    createdIndex,
  };
}

/** Returns the seconds until `expiration`, rounded up. The result is negative if it has passed. */
function getSecondsLeft(expiration: bigint, now: bigint): number {
  const left = expiration - now;
  return Number(left / SECOND) + (left % SECOND > 0n ? 1 : 0);
}

/**
 * Starts a listing that fills `views` in steps. Only each directory's list of nodes is copied now. Nodes never change,
 * so those copies are a consistent snapshot, which the steps can then sort and convert.
 */
export function openListing(
  top: TreeNode,
  recursive: boolean,
  sorted: boolean,
  now: bigint,
  views: NodeView[],
): OpenListing {
  const lists = new Map<TreeNode, TreeNode[]>([[top, []]]);
  let count = 0;
  // The loop also visits the directories that it adds. Recursion could overflow the call stack.
  for (const directory of lists.keys()) {
    const nodes = [...(directory.children?.entries.values() ?? [])];
    lists.set(directory, nodes);
    count += nodes.length;
    if (recursive)
      for (const node of nodes) if (node.children !== undefined && !isHidden(node)) lists.set(node, []);
  }
  function* fill(): Steps<void> {
    const meter = new StepMeter();
    const open = [{ directory: top, into: views }];
    for (let next = open.pop(); next !== undefined; next = open.pop()) {
      const nodes = lists.get(next.directory) ?? [];
      const { length } = next.directory.path;
      const byPath = (a: TreeNode, b: TreeNode): number => compareAsBytes(a.path, b.path, length);
      for (const node of sorted ? yield* sortInSteps(nodes, byPath, meter) : nodes) {
        if (meter.shouldYield()) yield;
        if (isHidden(node)) continue;
        const into = recursive && node.children !== undefined ? [] : undefined;
        next.into.push(toNodeView(node, now, into));
        if (into !== undefined) open.push({ directory: node, into });
      }
    }
  }
  return { count, rest: fill() };
}

const isHidden = ({ path }: TreeNode): boolean => isHiddenName(getBaseName(path));
