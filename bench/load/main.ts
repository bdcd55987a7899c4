/**
 * The v3 load generator: `node bench/load/main.ts JSON`. Prints its result as JSON, or exits with 1 if a call fails.
 */
import { EnvironmentError } from "#lib/errors.ts";
import { compact, fill, keepAlive, type Load, type Method, type Result, unary, watch } from "./work.ts";

export type Work = Method | "watch" | "keepAlive" | "fill" | "compact";

const WORK: Readonly<Record<Work, (load: Load) => Promise<Result>>> = {
  put: (load) => unary("put", load),
  range: (load) => unary("range", load),
  serializable: (load) => unary("serializable", load),
  txn: (load) => unary("txn", load),
  watch,
  keepAlive,
  fill,
  compact,
};

try {
  const { work, ...load } = JSON.parse(process.argv[2] ?? "") as Load & { readonly work: Work };
  process.stdout.write(JSON.stringify(await WORK[work](load)));
  process.exit(0);
} catch (error) {
  if (!(error instanceof EnvironmentError)) throw error;
  process.stderr.write(`${error.message}\n`);
  process.exit(1);
}
