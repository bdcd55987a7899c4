/** The parameters of the admin API, which are also the flags of `quorate token`. Pure. */
import { boolean, choice, duration, type Flag, integer, text, withoutVariable } from "#lib/flags/flags.ts";
import { LIFETIME_MS_MAX } from "../lifetime.ts";
import { parseNetworks } from "./purge.ts";

/** The first two describe a token, and the others its running cluster. */
export const STATES = [
  "waiting",
  "complete",
  "healthy",
  "degraded",
  "silent",
  "superseded",
  "unobserved",
] as const;

export const TOKEN_FILTERS = {
  label: withoutDefault(text("only tokens with this label", "", "LABEL")),
  "created-by": withoutDefault(text("only tokens created with the key of this name", "", "NAME")),
  domain: withoutDefault(text("only the token that owns this domain", "", "DOMAIN")),
  state: withoutDefault(choice("only tokens in this state, or whose cluster is in it", STATES, "waiting")),
  refused: boolean("only tokens that rejected a member, which has not registered since"),
  "older-than": withoutDefault(
    duration("only tokens created at least this long ago", "0s", 0, LIFETIME_MS_MAX),
  ),
  "newer-than": withoutDefault(
    duration("only tokens created less than this long ago", "0s", 0, LIFETIME_MS_MAX),
  ),
};

/** These flags have no environment variables, because a stray variable must not change what a purge deletes. */
export const PURGE_FILTERS = {
  network: withoutVariable<readonly string[] | undefined>({
    ...text(
      "only tokens that these networks (separated by commas) created or filled without a key",
      "",
      "NETWORKS",
    ),
    fallback: undefined,
    parse: parseNetworks,
  }),
  label: withoutVariable(TOKEN_FILTERS.label),
  "older-than": withoutVariable(TOKEN_FILTERS["older-than"]),
  "newer-than": withoutVariable(TOKEN_FILTERS["newer-than"]),
  "silent-for": withoutVariable(
    withoutDefault(
      duration(
        "only tokens whose cluster was seen running, and has been silent this long",
        "1s",
        1000,
        LIFETIME_MS_MAX,
      ),
    ),
  ),
  "include-protected": withoutVariable(
    boolean("also delete protected tokens, and those in the middle of a bootstrap"),
  ),
};

/** The CLI and the console resolve these filters to a list of networks. */
export const NETWORK_FILTERS = {
  "larger-than": withoutVariable(
    withoutDefault(integer("only networks that hold more than this many KiB", 0, 0, 1_000_000_000)),
  ),
  "min-rejections": withoutVariable(
    withoutDefault(integer("only networks with at least this many rejections", 1, 1, 1_000_000_000)),
  ),
};

export const EXTENSION = duration("time to add to the token's lifetime", "7d", 1000, LIFETIME_MS_MAX);

/** Removes a flag's default, so that an absent flag is undefined. */
export function withoutDefault<T>(flag: Flag<T>): Flag<T | undefined> {
  return { ...flag, fallback: undefined, shown: "" };
}

/** The time at which, or about which, a page of the console has told its visitor something. */
export const TIME = withoutDefault(integer("milliseconds since 1970", 0, 0, Number.MAX_SAFE_INTEGER));
