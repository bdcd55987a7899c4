/**
 * Whether tests replace their recorded expectations with what they see, and then pass. The name is long, so that nobody
 * has the variable set by chance.
 */
export function shouldRewriteExpectations(): boolean {
  return process.env["TEST_REWRITE_EXPECTATIONS"] === "true";
}
