/** The flag `--log-format` of `serve`, `node` and `join`. Pure. */
import { choice } from "../flags/flags.ts";

/** `json` and `console` are etcd's. */
export const LOG_FORMATS = ["auto", "pretty", "json", "console"] as const;
export type LogFormat = (typeof LOG_FORMATS)[number];

export const LOG_FORMAT_FLAG = choice(
  "log format; auto is pretty on a terminal and json elsewhere, and console is etcd's tab-separated format",
  LOG_FORMATS,
  "auto",
);
