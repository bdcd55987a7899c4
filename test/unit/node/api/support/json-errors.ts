const SYNTAX_ERROR =
  /"(?:invalid JSON: |invalid character '|unexpected EOF|unexpected end of JSON input)(?:[^"\\]|\\.)*"/g;

/** Masks the wording of JSON syntax errors in a response body, because ours differs from Go's. */
export function maskJsonSyntaxErrors(body: string): string {
  return body.replaceAll(SYNTAX_ERROR, '"$$SYNTAX_ERROR"');
}
