/** The core's logger. Pure. It has no fatal level: a violated invariant throws, so execution cannot continue. */

/** Texts are functions, so that a discarded line need not be formatted. */
export interface RaftLogger {
  debug(text: () => string): void;
  info(text: () => string): void;
  warn(text: () => string): void;
  error(text: () => string): void;
}
