/** The definition of a majority (Raft paper §5.2). Pure. */

/** Returns how many of these voters are a majority. Without any voters that is 1, so nobody has a majority. */
export function getQuorum(voters: number): number {
  return Math.floor(voters / 2) + 1;
}

/** Whether `count` is more than half of `voters`. */
export function isMajority(count: number, voters: number): boolean {
  return count >= getQuorum(voters);
}
