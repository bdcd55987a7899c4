/** The form of the tokens that `/new` creates. Pure. */

/** 32 lower-case hex digits, or 40 as in the examples of etcd's documentation. */
export const MINTED_TOKEN = /^(?:[0-9a-f]{32}|[0-9a-f]{40})$/;
