/** The seed of generated test inputs. It is fixed, so that a commit passes or fails with the same inputs every time. */
export const SEED = Number(process.env["TEST_SEED"] ?? 1);

if (!Number.isSafeInteger(SEED))
  throw new Error(`TEST_SEED must be a whole number, not ${JSON.stringify(process.env["TEST_SEED"])}`);
